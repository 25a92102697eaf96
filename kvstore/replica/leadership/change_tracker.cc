#include "kvstore/replica/leadership/change_tracker.h"

#include <cstddef>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/commands/change_notes.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/replica_errors.h"

namespace troupe::replica {
namespace {

constexpr size_t kMaxTrackingWaiters = 16;

}  // namespace

bool ChangeTracker::Add(const TrackChanges& track, Reply<uint64_t> reply, raft::Raft& raft, const AppliedPoint& applied,
                        uint64_t clock) {
  // Until it has applied an entry of its own term, a leader may not know the latest step.
  const bool knows_all_steps = applied.point.term == raft.term() && waiters_.empty();
  if (track.interval_ms != 0 && FollowsOtherBackup(applied.tracking, track, clock)) {
    reply(absl::AlreadyExistsError("the cluster has a continuous backup to another repository"));
  } else if (track.step == TrackChanges::Step::kStart && knows_all_steps &&
             TrackingAfter(applied.tracking, track, clock) == applied.tracking) {
    reply(uint64_t{0});  // as before nearly every restore point
  } else if (waiters_.size() >= kMaxTrackingWaiters) {
    reply(BusyError(shard_));
  } else if (const raft::Proposed entry = raft.Propose(EncodeTrackChanges(clock, track));
             entry.refusal != raft::Refusal::kNone) {
    reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " cannot accept a log entry right now")));
  } else {
    waiters_.push_back({raft.term(), entry.index, std::move(reply)});
    return true;
  }
  return false;
}

void ChangeTracker::Update(raft::Term led, const AppliedPoint& applied) {
  for (; !waiters_.empty(); waiters_.pop_front()) {
    Waiter& waiter = waiters_.front();
    // The entry may be lost, or be void because it follows a seal. The router then repeats the step.
    if (waiter.term != led || applied.sealed.has_value()) {
      waiter.reply(NotLeaderError(shard_));
    } else if (applied.point.index >= waiter.index) {
      waiter.reply(waiter.index.value());
    } else {
      return;
    }
  }
}

}  // namespace troupe::replica
