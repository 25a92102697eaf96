#include "kvstore/leases/lease_reaper.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/replica.h"

namespace troupe::leases {

void LeaseReaper::Started(Context& context) {
  host_.agenda.Attach([self = context.self()] { self.Tell(StartDueJobs{}); });
  Handle(StartDueJobs{}, context);
}

void LeaseReaper::Handle(StartDueJobs, Context& context) {
  while (const std::optional<ReaperSchedule::StartedJob> started = host_.agenda.Start()) {
    if (!context.self().Tell(*started)) host_.agenda.Finish(*started, /*succeeded=*/false);
  }
  if (timer_.has_value()) context.Cancel(*std::exchange(timer_, std::nullopt));
  const Instant next = host_.agenda.Idle();
  if (next != Instant::Never()) timer_ = context.After(next - context.Now(), StartDueJobs{});
}

Task<> LeaseReaper::Handle(ReaperSchedule::StartedJob started, Context&) {
  // Without the cluster's ID, every lease would seem to be another cluster's.
  if (host_.table.cluster_id().empty()) co_return host_.agenda.Finish(started, /*succeeded=*/false);
  const absl::Status status = co_await Run(started.job);
  host_.agenda.Finish(started, status.ok());
}

Task<absl::Status> LeaseReaper::Run(ReaperJob job) {
  const Instant deadline = host_.table.Now() + kDefaultTimeout;
  if (job.kind == ReaperJob::kLoad) return Load(job.shard);
  if (job.kind == ReaperJob::kExpire) return Expire(job, deadline);
  return job.kind == ReaperJob::kCleanUp ? CleanUp(job, deadline) : Verify(job, deadline);
}

Future<ScanResult> LeaseReaper::ScanOwnReplica(ShardId shard, ScanShard scan) const {
  const absl::StatusOr<Address<Replica>> replica =
      host_.cluster.system().Lookup<Replica>(ReplicaName(shard, host_.cluster.self().name));
  if (!replica.ok()) return ResolvedFuture<ScanResult>(replica.status());
  scan.freshness.min_revision = 1;
  return replica->Ask(std::move(scan), kDefaultTimeout);
}

Task<absl::Status> LeaseReaper::Load(ShardId shard) {
  ScanShard scan = LeaseRowScan("");
  uint64_t last_lease = 0;
  while (true) {
    const absl::StatusOr<ScanResult> page = co_await ScanOwnReplica(shard, scan);
    if (!page.ok()) co_return page.status();
    for (const KeyRecord& row : page->entries) Schedule(shard, row, page->clock, last_lease);
    if (!page->more) co_return absl::OkStatus();
    scan.request.after = page->entries.back().key;
  }
}

void LeaseReaper::Schedule(ShardId shard, const KeyRecord& row, uint64_t clock, uint64_t& last_lease) {
  const std::optional<LeaseRowName> name = ParseLeaseRowKey(row.key);
  if (!name.has_value()) return;
  switch (name->type) {
    case LeaseRowName::Type::kLease:
      last_lease = name->lease;
      // No expiry begins in the grace period, but a lock from before a recovery must stop passing its fence at once.
      if (!DecodeLease(row.record.value).IsLiveFor(host_.table.cluster_id()))
        host_.agenda.Add({ReaperJob::kCleanUp, shard, name->lease}, absl::ZeroDuration());
      return host_.agenda.Add({ReaperJob::kExpire, shard, name->lease}, UntilOverdue(row.record, clock));
    case LeaseRowName::Type::kShardRecord:
      if (name->lease != last_lease) host_.agenda.Add({ReaperJob::kCleanUp, shard, name->lease}, absl::ZeroDuration());
      return;
    case LeaseRowName::Type::kParticipant:
      const bool open = row.record.value == host_.table.cluster_id();
      // With the whole kVerifyDelay, leaders that change every minute would never get to the row. An early job is
      // harmless, so this delay only leaves the first seconds to the requests that have waited for the election.
      constexpr Duration kAfterElection = absl::Seconds(5);
      // A later load follows an overflow of the schedule, and must not be repeated at that rate.
      const Duration delay = host_.agenda.LedFor(shard) < kVerifyDelay ? kAfterElection : kVerifyDelay;
      return host_.agenda.Add({ReaperJob::kVerify, shard, name->lease}, open ? delay : absl::ZeroDuration());
  }
}

Duration LeaseReaper::UntilOverdue(const Record& lease_row, uint64_t clock) const {
  const StoredLease lease = DecodeLease(lease_row.value);
  return absl::Milliseconds(lease.IsLiveFor(host_.table.cluster_id()) ? lease.MsUntilOverdue(clock) : 0);
}

std::optional<std::string> LeaseReaper::Extension(ShardId shard, const Record& lease_row, uint64_t clock) const {
  StoredLease lease = DecodeLease(lease_row.value);
  if (!lease.IsLiveFor(host_.table.cluster_id())) return std::nullopt;
  const auto led_ms = static_cast<uint64_t>(absl::ToInt64Milliseconds(host_.agenda.LedFor(shard)));
  LeaseExpiry expiry = lease.expiry();
  if (!expiry.ExtendFor(clock - std::min(clock, led_ms))) return std::nullopt;
  lease.extended_to = expiry.time;
  return EncodeLease(lease);
}

Task<absl::Status> LeaseReaper::Expire(ReaperJob job, Instant deadline) {
  const std::string key = LeaseRowKey(job.lease);
  const absl::StatusOr<KeyReading> row = co_await host_.table.Read(key, deadline);
  if (!row.ok() || !row->record.has_value()) co_return row.status();
  const StoredLease lease = DecodeLease(row->record->value);
  // The grace period may have begun again during the read. Nobody can renew a lease from before a recovery.
  const Duration grace = lease.IsLiveFor(host_.table.cluster_id())
                             ? ReaperSchedule::kGracePeriod - host_.agenda.LedFor(job.shard)
                             : absl::ZeroDuration();
  if (const Duration left = std::max(grace, UntilOverdue(*row->record, row->clock)); left > absl::ZeroDuration()) {
    host_.agenda.Add(job, left);
    co_return absl::OkStatus();
  }
  const std::optional<std::string> extended = Extension(job.shard, *row->record, row->clock);
  // The version makes a renewal win. Writing locally keeps a deposed leader from ignoring its successor's grace period.
  const Condition unchanged = Condition::IfVersion(row->record->version);
  WriteKeys change = extended.has_value() ? OneWrite(LeaseRowWrite(key, extended, unchanged))
                                          : LeaseRemoval(job.lease, lease.terms.own_key, unchanged);
  change.adds_data = false;
  const absl::StatusOr<std::vector<WriteOutcome>> outcomes =
      co_await host_.table.router().WriteLocally(job.shard, std::move(change), deadline - host_.table.Now());
  // If the row has changed, the agenda has heard of it.
  if (!outcomes.ok() || !outcomes->front().condition_held || extended.has_value()) co_return outcomes.status();
  ++host_.expired;
  job.kind = ReaperJob::kCleanUp;
  host_.agenda.Add(job, absl::ZeroDuration());
  co_return absl::OkStatus();
}

Task<absl::Status> LeaseReaper::CleanUp(ReaperJob job, Instant deadline) {
  // Most leases leave nothing behind. This replica has applied the lease's end, so it can tell without a quorum.
  const absl::StatusOr<ScanResult> rows = co_await ScanOwnReplica(job.shard, LeaseRowScan(LeaseRowKey(job.lease)));
  if (!rows.ok() || rows->entries.empty()) co_return rows.status();
  if (rows->entries.front().key == LeaseRowKey(job.lease)) {  // as after a recovery
    const absl::Status expired = co_await Expire({ReaperJob::kExpire, job.shard, job.lease}, deadline);
    if (!expired.ok()) co_return expired;
  }
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await host_.table.Find(job.lease, "", deadline);
  if (!absl::IsNotFound(live.status())) co_return live.status();
  co_return co_await host_.cleaner.CleanUp(job.lease, deadline);
}

// Once the home has recorded the shard while the lease was alive, the lease's cleanup is certain to come here.
Task<absl::Status> LeaseReaper::Verify(ReaperJob job, Instant deadline) {
  const LeaseTable& table = host_.table;
  const absl::StatusOr<KeyReading> row = co_await table.Read(table.ParticipantIn(job.shard, job.lease), deadline);
  if (!row.ok() || !row->record.has_value()) co_return row.status();
  if (row->record->value == table.cluster_id()) {
    const absl::StatusOr<bool> has_record = co_await table.IsRecorded(job.lease, job.shard, deadline);
    if (!has_record.ok()) co_return has_record.status();
    const absl::StatusOr<LeaseTable::LiveLease> live = co_await table.Find(job.lease, "", deadline);
    absl::Status recorded = live.status();
    if (live.ok() && !*has_record) recorded = co_await table.RecordShard(job.lease, job.shard, deadline);
    if (!absl::IsNotFound(recorded)) co_return recorded;
  }
  co_return co_await host_.cleaner.Release(job.lease, job.shard, deadline);
}

}  // namespace troupe::leases
