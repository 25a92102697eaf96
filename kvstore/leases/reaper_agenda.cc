#include "kvstore/leases/reaper_agenda.h"

#include <utility>

#include "kvstore/leases/lease_rows.h"

namespace troupe::leases {
namespace {

// Whoever deletes a lease row cleans up at once. The leader does it again later, in case that was interrupted.
constexpr Duration kCleanUpDelay = absl::Seconds(1);

}  // namespace

template <typename Change>
void ReaperAgenda::Update(Change change) {
  std::function<void()> wake;
  {
    MutexLock lock(mutex_);
    change(schedule_, executor_.Now());
    if (!idle_until_.has_value() || schedule_.NextDue() >= *idle_until_) return;
    idle_until_.reset();
    wake = wake_;
  }
  wake();
}

void ReaperAgenda::OnLeadershipGained(ShardId shard, SlotRange, raft::Term) {
  Update([shard](ReaperSchedule& schedule, Instant now) { schedule.Lead(shard, now); });
}

void ReaperAgenda::OnLeadershipLost(ShardId shard) {
  Update([shard](ReaperSchedule& schedule, Instant) { schedule.Resign(shard); });
}

// Holders could not renew meanwhile, just as if there had been no leader.
void ReaperAgenda::OnClockJumped(ShardId shard) {
  Update([shard](ReaperSchedule& schedule, Instant now) { schedule.Lead(shard, now); });
}

void ReaperAgenda::OnSystemRowWritten(ShardId shard, const KeyWrite& write) {
  if (write.kind != SystemKind::kLease) return;
  const std::optional<LeaseRowName> name = ParseLeaseRowKey(write.key);
  if (!name.has_value() || name->type == LeaseRowName::Type::kShardRecord) return;
  const bool is_lease = name->type == LeaseRowName::Type::kLease;
  const ReaperJob job{is_lease ? ReaperJob::kExpire : ReaperJob::kVerify, shard, name->lease};
  Duration delay = kVerifyDelay;
  if (is_lease && write.value.has_value()) {
    const StoredLease lease = DecodeLease(*write.value);
    // An extension keeps the old stamp, so only the job's read can tell how much is left.
    delay = absl::Milliseconds(lease.extended_to == 0 ? lease.MsUntilOverdue(lease.renewed_at) : 0);
  }
  Update([&](ReaperSchedule& schedule, Instant now) {
    schedule.Remove(job);
    if (write.value.has_value()) return schedule.Add(job, now + delay, now);
    if (is_lease) schedule.Add({ReaperJob::kCleanUp, shard, job.lease}, now + kCleanUpDelay, now);
  });
}

void ReaperAgenda::Attach(std::function<void()> wake) {
  MutexLock lock(mutex_);
  wake_ = std::move(wake);
  schedule_.AbandonStarted(executor_.Now());
}

Instant ReaperAgenda::Idle() {
  MutexLock lock(mutex_);
  idle_until_ = schedule_.NextDue();
  return *idle_until_;
}

void ReaperAgenda::Add(const ReaperJob& job, Duration delay) {
  Update([&](ReaperSchedule& schedule, Instant now) { schedule.Add(job, now + delay, now); });
}

std::optional<ReaperSchedule::StartedJob> ReaperAgenda::Start() {
  MutexLock lock(mutex_);
  return schedule_.Start(executor_.Now());
}

void ReaperAgenda::Finish(const ReaperSchedule::StartedJob& started, bool succeeded) {
  Update([&](ReaperSchedule& schedule, Instant now) {
    succeeded ? schedule.Finish(started) : schedule.Retry(started, now);
  });
}

Duration ReaperAgenda::LedFor(ShardId shard) const {
  MutexLock lock(mutex_);
  return schedule_.LedFor(shard, executor_.Now());
}

size_t ReaperAgenda::leases() const {
  MutexLock lock(mutex_);
  return schedule_.leases();
}

}  // namespace troupe::leases
