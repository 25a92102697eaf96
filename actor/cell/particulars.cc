#include "actor/cell/particulars.h"

#include <algorithm>
#include <array>

namespace troupe::internal {

SpinLock& Particulars::mutex() const {
  struct alignas(64) Padded {
    SpinLock mutex;
  };
  static std::array<Padded, 64> mutexes;
  // Cells lie one after the other, some hundred bytes apart, so their addresses must be mixed.
  return mutexes[reinterpret_cast<uintptr_t>(this) * 0x9E3779B97F4A7C15u >> 58].mutex;
}

Particulars::Particulars(std::unique_ptr<const SpawnOptions> options) {
  if (options == nullptr) return;
  auto told = std::make_unique<Told>();
  told->options = std::move(options);
  told_.store(reinterpret_cast<uintptr_t>(told.release()), std::memory_order_relaxed);
}

Particulars::~Particulars() { delete Get(); }

Particulars::Told& Particulars::told() {
  if (Get() == nullptr) {
    const uintptr_t left = told_.load(std::memory_order_relaxed);
    told_.store(reinterpret_cast<uintptr_t>(new Told()) | left, std::memory_order_release);
  }
  return *Get();
}

ActorKind& Particulars::KindOr(ActorKind& type) const {
  return Get() != nullptr && Get()->kind != nullptr ? *Get()->kind : type;
}

bool Particulars::AddName(const std::string& name, ActorKind& type) {
  SpinLockHeld lock(mutex());
  if (has_left()) return false;
  told().names.push_back(name);
  ShowUnderFirstName(type);
  return true;
}

void Particulars::RemoveName(const std::string& name, ActorKind& type) {
  SpinLockHeld lock(mutex());
  if (Get() == nullptr) return;
  std::erase(Get()->names, name);
  ShowUnderFirstName(type);
}

void Particulars::ShowUnderFirstName(ActorKind& type) {
  std::unique_ptr<ActorKind>& kind = Get()->kind;
  if (kind != nullptr && (Get()->names.empty() || kind->name() != Get()->names.front())) {
    // The counts under the old name go into the sums of the type.
    type.Absorb(*kind);
    kind.reset();
  }
  if (kind == nullptr && !Get()->names.empty()) kind = std::make_unique<ActorKind>(Get()->names.front());
}

void Particulars::KeepLastFailure(const absl::Status& failure) {
  SpinLockHeld lock(mutex());
  told().last_failure = std::string(failure.message());
}

void Particulars::CountRestart() {
  SpinLockHeld lock(mutex());
  ++told().restarts;
}

void Particulars::CountDeadLetter(DeadLetterReason reason, ActorKind& type) {
  SpinLockHeld lock(mutex());
  KindOr(type).CountDeadLetter(reason);
}

void Particulars::RecordHandling(Duration took, ActorKind& type) {
  // Actors on other workers share the lock, and one that never had a name does not need it.
  if (Get() == nullptr) return type.RecordHandling(took);
  SpinLockHeld lock(mutex());
  KindOr(type).RecordHandling(took);
}

std::vector<std::string> Particulars::Leave(const absl::Status& reason, ActorKind& type, const Figures& figures) {
  SpinLockHeld lock(mutex());
  SetLeft();
  type.AddEnded(figures.handled, Get() == nullptr ? 0 : Get()->restarts, figures.mailbox_high_mark);
  if (!reason.ok()) told().termination_reason = reason;
  if (Get() == nullptr) return {};
  if (Get()->kind != nullptr) {
    type.Absorb(*Get()->kind);
    Get()->kind.reset();
  }
  return Get()->names;
}

void Particulars::Leave() {
  SpinLockHeld lock(mutex());
  SetLeft();
}

std::string Particulars::name() const {
  SpinLockHeld lock(mutex());
  return Get() == nullptr || Get()->names.empty() ? std::string() : Get()->names.front();
}

std::string Particulars::last_failure() const {
  SpinLockHeld lock(mutex());
  return Get() == nullptr ? std::string() : Get()->last_failure;
}

uint32_t Particulars::restarts() const {
  SpinLockHeld lock(mutex());
  return Get() == nullptr ? 0 : Get()->restarts;
}

absl::Status Particulars::termination_reason() const {
  SpinLockHeld lock(mutex());
  return Get() == nullptr ? absl::OkStatus() : Get()->termination_reason;
}

void Particulars::AddTo(MetricsRows& rows, ActorKind& type, const Figures& figures) const {
  SpinLockHeld lock(mutex());
  if (has_left()) return;
  ActorMetrics& row = Get() != nullptr && Get()->kind != nullptr ? rows.AddRow(*Get()->kind) : rows.RowOf(type);
  ++row.alive;
  row.mailbox_depth += figures.mailbox_depth;
  row.mailbox_high_mark = std::max<uint64_t>(row.mailbox_high_mark, figures.mailbox_high_mark);
  row.handled += figures.handled;
  if (Get() != nullptr) row.restarts += Get()->restarts;
}

}  // namespace troupe::internal
