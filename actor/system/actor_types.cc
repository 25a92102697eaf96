#include "actor/system/actor_types.h"

#include <glog/logging.h>

#include <cstdint>
#include <unordered_map>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/type_name.h"
#include "actor/cell/idle_timer.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"

namespace troupe::internal {

struct LocalType {
  struct ActiveActor {
    std::shared_ptr<LocalCell> cell;
    IdleClock idle;
    bool got_control_message = false;  // which the mailbox's depth does not count
  };

  LocalType(CellHost& its_host, LocalTypeSpec its_spec) : host(its_host), spec(std::move(its_spec)) {}

  CellHost& host;
  const LocalTypeSpec spec;
  // Tells the addresses of the type, which may outlive the system, whether this object still exists.
  const std::shared_ptr<void> lifetime = std::make_shared<char>();
  // No code of the user runs under this lock.
  Mutex mutex;
  std::unordered_map<std::string, ActiveActor> active TROUPE_GUARDED_BY(mutex);
};

namespace {

constexpr size_t kMaxTypeAndIdBytes = 255;

// The cell of an active actor. It is in its type's table until it terminates.
class OnDemandCell final : public LocalCell {
 public:
  OnDemandCell(LocalType& type, std::string name, const SpawnOptions& options)
      : LocalCell(type.host, type.host.NewId(), nullptr, options), type_(type), name_(std::move(name)) {}

  static std::shared_ptr<LocalCell> Spawn(LocalType& type, const std::string& name) {
    SpawnOptions options = type.spec.options.spawn;
    absl::Status placed = type.host.FindPlace(options.dispatch);
    const auto cell = std::make_shared<OnDemandCell>(type, name, options);
    type.host.Begin(cell, nullptr, std::move(placed));
    cell->PostIdleCheck();
    return cell;
  }

  const std::type_info& actor_type() const override { return *type_.spec.type; }
  size_t type_slot() const override { return type_.spec.type_slot; }
  std::string label() const override { return name_; }
  void Stop() override {
    Post([this] { StopFromOutside(); });
  }

 protected:
  std::unique_ptr<ActorBase> MakeActor() override { return type_.spec.make(name_.substr(name_.find(':') + 1)); }
  void DropArguments() override {}
  void OnStopped() override {
    if (!std::exchange(stopped_, true)) Post([this] { TerminateOrStartAgain(); });
  }

 private:
  bool HasMail() { return mailbox().depth() > 0 || rare().holds_mail(); }

  void StopFromOutside() {
    stopped_from_outside_ = true;
    BeginStop(absl::OkStatus());
  }

  void PostIdleCheck() {
    Post([this] {
      if (alive() && CheckIdle()) StopFromOutside();
    });
  }

  // Also schedules the next check.
  bool CheckIdle() {
    MutexLock lock(type_.mutex);
    IdleClock& clock = type_.active.at(name_).idle;
    const Instant now = executor().Now();
    if (HasMail() || !rare().coroutines().empty() || rare().has_streams()) clock.NoteActivity(now);
    const bool idle = clock.Look(now);
    idle_check_ = executor().RunAt(clock.next_look(), [weak = std::weak_ptr<LocalCell>(self())] {
      if (const std::shared_ptr<LocalCell> cell = weak.lock()) static_cast<OnDemandCell&>(*cell).PostIdleCheck();
    });
    return idle;
  }

  bool MayStartAgain() {
    if (host().stopping() || flags().draining || !end_reason().ok()) return false;
    // An actor that stops itself without consuming a message would do so forever.
    return stopped_from_outside_ || handled() - handled_at_start_ > rare().stashed();
  }

  void TerminateOrStartAgain() {
    bool again = MayStartAgain();
    {
      MutexLock lock(type_.mutex);
      if (again && !HasMail()) {
        if (std::exchange(type_.active.at(name_).got_control_message, false)) {
          // If that message is still queued, it is ahead of this signal, and HasMail will then see it.
          Post([this] { TerminateOrStartAgain(); });
          return;
        }
        again = false;
      }
      if (!again) type_.active.erase(name_);
    }
    if (!again) {
      if (idle_check_ != 0) executor().CancelTimer(idle_check_);
      return Terminate();
    }
    stopped_ = stopped_from_outside_ = false;
    handled_at_start_ = handled();
    StartAgain();
  }

  LocalType& type_;
  const std::string name_;
  // Touched only in the actor's turn.
  TimerId idle_check_ = 0;
  uint64_t handled_at_start_ = 0;
  bool stopped_ = false;
  bool stopped_from_outside_ = false;
};

// What an address of TYPE:ID refers to, whether or not the actor is active.
class OnDemandRef final : public Cell {
 public:
  OnDemandRef(LocalType& type, std::string_view name)
      : type_(type), type_lifetime_(type.lifetime), name_(name), id_(type.host.NewId()) {}

  bool Deliver(std::unique_ptr<Envelope> envelope) override {
    const std::shared_ptr<LocalCell> refuser = Enqueue(envelope);
    return refuser == nullptr || refuser->Deliver(std::move(envelope));
  }
  Offered Offer(std::unique_ptr<Envelope>& envelope) override {
    const std::shared_ptr<LocalCell> refuser = Enqueue(envelope);
    if (refuser == nullptr) return Offered::kTaken;
    return alive() ? Offered::kFull : refuser->Offer(envelope);
  }
  void AwaitRoom(Reply<void> room) override {
    const std::shared_ptr<LocalCell> cell = Find();
    if (cell == nullptr) return room(absl::OkStatus());
    cell->AwaitRoom(std::move(room));
  }
  void Stop() override {
    if (const std::shared_ptr<LocalCell> cell = Find()) cell->Stop();
  }

  // The name lasts as long as its system, so there is nothing to tell a watcher.
  void AddWatcher(std::shared_ptr<Cell>) override {}
  void RemoveWatcher(ActorId) override {}
  void NotifyTerminated(ActorId, absl::Status) override {}

  ActorId id() const override { return id_; }
  bool alive() const override { return !type_lifetime_.expired() && !type_.host.stopping(); }
  std::string label() const override { return name_; }
  Executor& executor() override {
    CHECK(!type_lifetime_.expired()) << name_ << " was sent a message after its ActorSystem was destroyed";
    return type_.host.executor();
  }

 private:
  // Returns null if it took the envelope. Otherwise the returned cell is full, or the system is shutting down. The
  // caller makes the dead letter, because that runs callbacks.
  std::shared_ptr<LocalCell> Enqueue(std::unique_ptr<Envelope>& envelope) {
    const Instant now = executor().Now();
    MutexLock lock(type_.mutex);
    LocalType::ActiveActor& actor = type_.active[name_];
    if (actor.cell == nullptr) actor.cell = OnDemandCell::Spawn(type_, name_);
    if (!actor.cell->alive()) return type_.active.extract(name_).mapped().cell;
    actor.idle.Begin(type_.spec.options.idle_timeout, now);
    if (envelope->control) actor.got_control_message = true;
    return actor.cell->Offer(envelope) == Offered::kFull ? actor.cell : nullptr;
  }

  std::shared_ptr<LocalCell> Find() const {
    if (type_lifetime_.expired()) return nullptr;
    MutexLock lock(type_.mutex);
    const auto found = type_.active.find(name_);
    return found == type_.active.end() ? nullptr : found->second.cell;
  }

  LocalType& type_;
  const std::weak_ptr<void> type_lifetime_;
  const std::string name_;
  const ActorId id_;
};

}  // namespace

LocalTypes::LocalTypes(CellHost& host) : host_(host) {}
LocalTypes::~LocalTypes() = default;

absl::Status LocalTypes::Register(const std::string& type, LocalTypeSpec spec) {
  if (type.empty() || type.size() > kMaxTypeAndIdBytes - 2 || type.find(':') != std::string::npos) {
    return absl::InvalidArgumentError(
        absl::StrCat("an actor type must have 1 to ", kMaxTypeAndIdBytes - 2, " bytes and no colon"));
  }
  if (spec.options.idle_timeout <= absl::ZeroDuration()) {
    return absl::InvalidArgumentError(absl::StrCat("the idle_timeout of ", type, " must be positive"));
  }
  auto added = std::make_unique<LocalType>(host_, std::move(spec));
  MutexLock lock(mutex_);
  if (types_.try_emplace(type, std::move(added)).second) return absl::OkStatus();
  return absl::AlreadyExistsError(absl::StrCat("the actor type ", type, " is already registered"));
}

absl::StatusOr<std::shared_ptr<Cell>> LocalTypes::Resolve(std::string_view name, const std::type_info& actor_type) {
  const size_t colon = name.find(':');
  if (colon == 0 || colon == std::string_view::npos || colon + 1 == name.size() || name.size() > kMaxTypeAndIdBytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("the actor's name must be TYPE:ID, with at most ", kMaxTypeAndIdBytes, " bytes"));
  }
  const std::string type(name.substr(0, colon));
  MutexLock lock(mutex_);
  const auto found = types_.find(type);
  if (found == types_.end()) return absl::NotFoundError(absl::StrCat("the actor type ", type, " is not registered"));
  if (const std::type_info& registered = *found->second->spec.type; registered != actor_type) {
    return absl::FailedPreconditionError(
        absl::StrCat("the actor type ", type, " has the class ", TypeName(registered), ", not ", TypeName(actor_type)));
  }
  return std::make_shared<OnDemandRef>(*found->second, name);
}

}  // namespace troupe::internal
