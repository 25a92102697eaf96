#include "kvstore/replica/leadership/catch_up_pacer.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <utility>

namespace troupe::replica {
namespace {

// One full entry must fit, however short the logs are kept.
constexpr size_t kMinPinBudget = 1 << 20;
// Without progress, a follower stops pacing writes after 2 s, and after 10 s its pin yields to those of others.
constexpr int kTicksUntilUnpaced = 40;
constexpr int kTicksUntilPinYields = 200;
// At the minimum rate, a shard's writes use up the budget in 10 minutes.
constexpr int64_t kMaxTicksPerBudget = 12'000;
// A pin yields only once the others hold this fraction of the budget. Until then, few writes wait for them.
constexpr int64_t kContendedPinDivisor = 64;
// Writes count as recent for up to 30 s.
constexpr int64_t kMaxRecentWriteTicks = 600;

WriteBytes LeastOf(const WriteBytes& a, const WriteBytes& b) {
  return CombineAccounts(a, b, [](int64_t x, int64_t y) { return std::min(x, y); });
}

}  // namespace

LogPin::LogPin(PinnedLogs& totals, raft::LogIndex after) : totals_(totals), after_(after), last_(after) {
  ++totals_.followers;
}

LogPin::~LogPin() {
  --totals_.followers;
  totals_.bytes -= bytes_;
}

int64_t LogPin::Advance(const raft::Log& log, raft::LogIndex match) {
  int64_t added = 0, released = 0;
  while (last_ < log.last_index()) added += static_cast<int64_t>(log.At(++last_)->bytes());
  while (after_ < match) released += static_cast<int64_t>(log.At(++after_)->bytes());
  bytes_ += added - released;
  totals_.bytes += added - released;
  return released;
}

void CatchUpPacer::Follower::Earn(int64_t bytes) {
  credit = CombineAccounts(credit, WriteBytes::SharesOf(bytes), std::plus<>());
}

void CatchUpPacer::Follower::LimitCredit(int64_t bytes) { credit = LeastOf(credit, WriteBytes::SharesOf(bytes)); }

CatchUpPacer::CatchUpPacer(const ReplicaHost& host, const PeerTracker& peers)
    : host_(host.catch_up),
      peers_(peers),
      budget_(static_cast<int64_t>(std::max(2 * host.max_log_bytes, kMinPinBudget))) {}

void CatchUpPacer::OnTransferProgress(const raft::Raft& raft, const TransferProgress& snapshot) {
  ForgetEarlierLeadership(raft);
  for (const auto& [id, progress] : raft.progress()) {
    // The follower may have asked for the snapshot by itself, so Raft's state of it says nothing.
    if (snapshot.index <= progress.match || host_.address_of(id) != snapshot.receiver) continue;
    if (outrun_.contains(id) && snapshot.index <= outrun_.at(id)) continue;
    if (snapshot.index < raft.log().start().index) {
      // The entries after this snapshot are gone, for example because a change of leader has released their pin. If the
      // follower has a pin, this is only late news of an earlier transfer.
      if (!followers_.contains(id)) outrun_[id] = snapshot.index;
      continue;
    }
    // A transfer that starts again has a newer snapshot.
    if (followers_.contains(id) && followers_.at(id).pin.after() < snapshot.index) followers_.erase(id);
    const auto [entry, is_new] = followers_.try_emplace(id, *host_.pinned, snapshot.index);
    Follower& follower = entry->second;
    follower.Earn(static_cast<int64_t>(static_cast<double>(FreeBytes()) * (is_new ? 0.5 : snapshot.share)));
    follower.ticks_without_progress = 0;
  }
}

void CatchUpPacer::Tick(const raft::Raft& raft, Instant now) {
  ForgetEarlierLeadership(raft);
  for (auto each = followers_.begin(); each != followers_.end();) {
    each = TickFollower(raft, each->first, each->second, now) ? std::next(each) : followers_.erase(each);
  }
  std::erase_if(outrun_, [&](const auto& each) { return !IsCatchingUp(raft, each.first, now); });
  // Without further writes, the next snapshot will be enough.
  const int64_t minimum = budget_ / kMaxTicksPerBudget;
  recent_bytes_ = std::clamp<int64_t>(recent_bytes_ - minimum, 0, kMaxRecentWriteTicks * minimum);
  if (recent_bytes_ == 0) return;
  for (const auto& [id, index] : outrun_) host_.on_outrun(id);
}

bool CatchUpPacer::TickFollower(const raft::Raft& raft, raft::ReplicaId id, Follower& follower, Instant now) {
  if (!IsCatchingUp(raft, id, now)) return false;
  if (std::exchange(follower.holds_writes, false)) host_.on_holding_writes(id);
  const int64_t acknowledged = follower.pin.Advance(raft.log(), raft.progress().at(id).match);
  const int64_t pinned = host_.pinned->bytes, pins = host_.pinned->followers;
  const bool contended = pinned - follower.pin.bytes() > budget_ / kContendedPinDivisor;
  const bool yields = contended && follower.ticks_without_progress == kTicksUntilPinYields;
  if (pinned > (yields ? budget_ / 2 : budget_ + budget_ / 2) && follower.pin.bytes() >= pinned / pins) {
    outrun_[id] = follower.pin.after();
    return false;
  }
  follower.ticks_without_progress =
      acknowledged > 0 ? 0 : std::min(follower.ticks_without_progress + 1, kTicksUntilPinYields);
  follower.LimitCredit(FreeBytes() / 2);  // other shards may have used the budget meanwhile
  follower.Earn(acknowledged / 2 + budget_ / kMaxTicksPerBudget);
  return true;
}

WriteBytes CatchUpPacer::allowance() const {
  WriteBytes least = WriteBytes::Unlimited();
  for (const auto& [id, follower] : followers_) {
    if (Paces(follower)) least = LeastOf(least, follower.credit);
  }
  return least;
}

void CatchUpPacer::Spend(const WriteBytes& bytes) {
  recent_bytes_ += bytes.ordinary + bytes.urgent;
  for (auto& [id, follower] : followers_) {
    if (Paces(follower)) follower.credit = CombineAccounts(follower.credit, bytes, std::minus<>());
  }
}

void CatchUpPacer::OnWritesHeld() {
  for (auto& [id, follower] : followers_) {
    if (!Paces(follower) || std::min(follower.credit.ordinary, follower.credit.urgent) > 0) continue;
    follower.holds_writes = true;
    if (!std::exchange(follower.reported, true)) host_.on_paced(id);
  }
}

bool CatchUpPacer::Paces(const Follower& follower) const {
  return *host_.paces && follower.ticks_without_progress < kTicksUntilUnpaced;
}

raft::LogIndex CatchUpPacer::LimitTruncation(raft::LogIndex index) const {
  for (const auto& [id, follower] : followers_) index = std::min(index, follower.pin.after());
  return index;
}

void CatchUpPacer::ForgetEarlierLeadership(const raft::Raft& raft) {
  const raft::Term term = raft.role() == raft::Role::kLeader ? raft.term() : raft::Term();
  if (std::exchange(led_term_, term) == term) return;
  followers_.clear();
  outrun_.clear();
}

bool CatchUpPacer::IsCatchingUp(const raft::Raft& raft, raft::ReplicaId id, Instant now) const {
  const auto progress = raft.progress().find(id);
  if (progress == raft.progress().end() || !peers_.IsResponsive(id, now)) return false;
  // The few entries that a caught-up follower lacks may be large.
  return !peers_.IsInSync(raft, id, now) || progress->second.next <= raft.log().last_index();
}

int64_t CatchUpPacer::FreeBytes() const {
  return std::max<int64_t>(budget_ - host_.pinned->bytes, 0) / host_.pinned->followers;
}

}  // namespace troupe::replica
