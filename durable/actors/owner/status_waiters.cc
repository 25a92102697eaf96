#include "durable/actors/owner/status_waiters.h"

#include <iterator>
#include <utility>

#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/health/capacity.h"
#include "durable/workflows/run_machine.h"

namespace troupe::durable {
namespace {

constexpr Capacity kStatusWaiters{.what = "status calls that wait in a shard",
                                  .remedy = "wait for fewer actors at once"};

}  // namespace

bool StatusWaiters::Add(const std::string& actor, pb::OwnerCall::Kind kind, uint64_t version,
                        Reply<actor::v1::Reply> reply) {
  const auto after_version = kind == pb::OwnerCall::AWAIT_IDLE ? std::nullopt : std::optional(version);
  constexpr size_t kMaxWaitersOfShard = 32768;
  kStatusWaiters.Report(size_, kMaxWaitersOfShard * scale_.memory);
  if (std::cmp_greater_equal(size_, kMaxWaitersOfShard * scale_.memory)) {
    reply(Undelivered(CallError::OVERLOADED, "too many calls wait in the shard of " + actor + ": retry later"));
    return false;
  }
  // Of two versions, one is outdated. Only one is kept, so the earlier callers read again.
  const auto found = waiters_.find(actor);
  if (found != waiters_.end() && after_version.has_value() &&
      found->second.after_version.value_or(*after_version) != *after_version) {
    Release(actor);
  }
  Waiters& waiters = waiters_[actor];
  waiters.replies.push_back(std::move(reply));
  Count(actor, 1);
  const bool is_first_for_commit = kind == pb::OwnerCall::AWAIT_COMMIT && !std::exchange(waiters.await_commit, true);
  if (after_version.has_value()) {
    return !std::exchange(waiters.after_version, after_version).has_value() || is_first_for_commit;
  }
  return !std::exchange(waiters.await_idle, true);
}

void StatusWaiters::Check(const Activation& activation, const ActorTime& now) {
  const ActorRecord& record = activation.record();
  const auto found = waiters_.find(record.name());
  if (found == waiters_.end() || !activation.loaded()) return;
  const Waiters& waiters = found->second;
  // The head in memory shows a run's end before that is committed.
  const bool run_goes_on =
      record.head().has_run() && (!HasFinished(record.head().run().status()) || !record.commits().idle());
  const bool committed = waiters.after_version.has_value() && *waiters.after_version != record.commits().version() &&
                         (waiters.await_commit || !run_goes_on);
  const bool idle = waiters.await_idle && !activation.has_calls() && record.commits().idle() &&
                    !HasStoredWork(record.head(), now.wall_ms);
  if (committed || idle) Release(record.name());
}

void StatusWaiters::Release(const std::string& actor) {
  const auto released = waiters_.extract(actor);
  if (released.empty()) return;
  Count(released.key(), -std::ssize(released.mapped().replies));
  for (Reply<actor::v1::Reply>& reply : released.mapped().replies) reply(actor::v1::Reply());
}

void StatusWaiters::ReleaseAll() {
  while (!empty()) Release(waiters_.begin()->first);
}

void StatusWaiters::DropExpired() {
  for (auto& [actor, waiters] : waiters_) {
    const size_t expired = std::erase_if(waiters.replies, [](const auto& reply) { return !reply.awaited(); });
    if (expired > 0) Count(actor, -static_cast<ptrdiff_t>(expired));
  }
  std::erase_if(waiters_, [](const auto& entry) { return entry.second.replies.empty(); });
}

void StatusWaiters::Count(const std::string& actor, ptrdiff_t change) {
  size_ += change;
  stats_.Of(TypeOfActor(actor)).idle_waiters += change;
}

}  // namespace troupe::durable
