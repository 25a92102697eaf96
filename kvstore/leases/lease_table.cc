#include "kvstore/leases/lease_table.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_wire.h"

namespace troupe::leases {

WriteKey LeaseRowWrite(std::string key, std::optional<std::string> value, Condition condition) {
  return {
      .key = std::move(key), .value = std::move(value), .condition = std::move(condition), .kind = SystemKind::kLease};
}

WriteKey StampedLease(uint64_t lease, const LeaseTerms& terms, Condition condition) {
  WriteKey write = LeaseRowWrite(LeaseRowKey(lease), EncodeLeaseTerms(terms), std::move(condition));
  write.stamped = true;
  return write;
}

WriteKeys LeaseRemoval(uint64_t lease, const std::string& own_key, Condition condition) {
  WriteKeys removal = OneWrite(LeaseRowWrite(LeaseRowKey(lease), std::nullopt, std::move(condition)));
  if (own_key.empty()) return removal;
  removal.writes.front().step.role = TxnStep::Role::kCompare;
  removal.writes.push_back(
      {.key = LeaseRowKey(lease), .kind = SystemKind::kLease, .step = {TxnStep::Role::kOnSuccess}});
  removal.writes.push_back(
      {.key = own_key, .lease = lease, .step = {TxnStep::Role::kOnSuccess, TxnStep::Action::kReleaseLease}});
  return removal;
}

ScanShard LeaseRowScan(std::string prefix) {
  return {.request = {.prefix = std::move(prefix),
                      .max_entries = kMaxPageEntries,
                      .max_bytes = kMaxPageBytes,
                      .kind = SystemKind::kLease}};
}

ScanShard ShardRecordScan(uint64_t lease) { return LeaseRowScan(LeaseRowKey(lease) + "/"); }

std::vector<ShardId> LiveShardsOfRecords(const std::vector<ShardId>& recorded, const ShardMap& map) {
  std::set<ShardId> all;
  for (const ShardId shard : recorded) {
    if (!map.IsValid(shard)) continue;
    for (const ShardId live : map.LiveShardsOf(shard)) all.insert(live);
  }
  return {all.begin(), all.end()};
}

absl::Status LeaseEnded(uint64_t lease) {
  return absl::NotFoundError(
      absl::StrCat("lease ", FormatLeaseId(lease), " has ended or never existed; grant a new one"));
}

Task<KeyReading> LeaseTable::Read(std::string key, Instant deadline) const {
  ReadKey read{.key = std::move(key), .kind = SystemKind::kLease};
  absl::StatusOr<KeyReading> reading = co_await router_.Read(std::move(read), deadline - Now());
  if (!reading.ok()) co_return AsReadError(reading.status());
  co_return std::move(reading);
}

Future<std::vector<WriteOutcome>> LeaseTable::Send(std::optional<ShardId> shard, WriteKeys request,
                                                   Instant deadline) const {
  if (shard.has_value()) return router_.WriteToShard(*shard, std::move(request), deadline - Now());
  return router_.Write(std::move(request), deadline - Now());
}

Task<WriteOutcome> LeaseTable::Write(std::optional<ShardId> shard, WriteKey write, Instant deadline) const {
  WriteKeys request = OneWrite(std::move(write));
  absl::StatusOr<std::vector<WriteOutcome>> outcomes = co_await Send(shard, std::move(request), deadline);
  if (!outcomes.ok()) co_return outcomes.status();
  co_return std::move(outcomes->front());
}

Task<LeaseTable::WrittenAndScanned> LeaseTable::WriteAndScan(std::optional<ShardId> shard, WriteKeys request,
                                                             ScanShard scan, Instant deadline) const {
  Future<std::vector<WriteOutcome>> writing = Send(shard, std::move(request), deadline);
  const ScanShard first = AfterOwnWrite(scan);
  Future<ScanResult> scanning =
      shard.has_value() ? router_.Scan(*shard, first, deadline - Now()) : router_.ScanByTag(first, deadline - Now());
  absl::StatusOr<std::vector<WriteOutcome>> outcomes = co_await std::move(writing);
  if (!outcomes.ok()) co_return outcomes.status();
  WrittenAndScanned result;
  result.outcome = std::move(outcomes->front());
  result.page = co_await std::move(scanning);
  if (!result.page.ok() || result.page->revision < result.outcome.revision) {
    result.page = co_await ScanWithRetry(router_, shard, scan, deadline);
  }
  co_return std::move(result);
}

Task<LeaseTable::LiveLease> LeaseTable::Find(uint64_t lease, std::string owner, Instant deadline) const {
  const absl::StatusOr<KeyReading> row = co_await Read(LeaseRowKey(lease), deadline);
  if (!row.ok()) co_return row.status();
  if (!row->record.has_value()) {
    seen_.Erase(lease);
    co_return LeaseEnded(lease);
  }
  LiveLease found{DecodeLease(row->record->value), row->clock};
  if (!found.lease.IsLiveFor(cluster_id(), owner)) co_return LeaseEnded(lease);
  seen_.Put(lease, {row->record->version, found.lease.terms.owner, found.lease.terms.own_key});
  co_return std::move(found);
}

Task<std::vector<ShardId>> LeaseTable::RecordedShards(uint64_t lease, Instant deadline) const {
  // An empty page before the first.
  return RecordedShards(lease, ScanResult{.more = true}, deadline);
}

Task<std::vector<ShardId>> LeaseTable::RecordedShards(uint64_t lease, absl::StatusOr<ScanResult> page,
                                                      Instant deadline) const {
  ScanShard scan = ShardRecordScan(lease);
  std::vector<ShardId> shards;
  while (true) {
    if (!page.ok()) co_return page.status();
    for (const KeyRecord& row : page->entries) {
      const std::optional<LeaseRowName> name = ParseLeaseRowKey(row.key);
      if (name.has_value()) shards.push_back(name->recorded_shard);
      scan.request.after = row.key;
    }
    if (!page->more) co_return std::move(shards);
    page = co_await ScanWithRetry(router_, kShardOfTag, scan, deadline);
  }
}

Task<bool> LeaseTable::IsRecorded(uint64_t lease, ShardId shard, Instant deadline) const {
  for (std::optional<ShardId> next = shard; next.has_value(); next = router_.map().ParentOf(*next)) {
    const absl::StatusOr<KeyReading> row = co_await Read(ShardRecordKey(lease, *next), deadline);
    if (!row.ok()) co_return row.status();
    if (row->record.has_value()) co_return true;
  }
  co_return false;
}

Task<absl::Status> LeaseTable::RecordShard(uint64_t lease, ShardId shard, Instant deadline) const {
  WriteKeys request = OneWrite(LeaseRowWrite(LeaseRowKey(lease), std::nullopt, Condition::IfPresent()));
  request.writes.front().step.role = TxnStep::Role::kGuard;
  request.writes.push_back(LeaseRowWrite(ShardRecordKey(lease, shard), "", Condition::IfAbsent()));
  const absl::StatusOr<std::vector<WriteOutcome>> outcomes =
      co_await router_.Write(std::move(request), deadline - Now());
  if (!outcomes.ok()) co_return outcomes.status();
  if (outcomes->front().refusal == TxnRefusal::kNone) co_return absl::OkStatus();
  seen_.Erase(lease);
  co_return LeaseEnded(lease);
}

}  // namespace troupe::leases
