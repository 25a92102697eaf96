#include "kvstore/leases/lease_calls.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/lease_listing.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/replan.h"
#include "proto/rpc_status.h"

namespace troupe::leases {
namespace {

absl::Status AnotherOwner() { return absl::PermissionDeniedError("the lease has another owner"); }

// Returns false if the response is full. `bytes` counts its keys.
bool AddAttachedKeys(ScanResult& page, size_t& bytes, kv::v1::DescribeLeaseResponse& response) {
  if (page.more) response.set_more_keys(true);
  for (KeyRecord& entry : page.entries) {
    if (entry.record.version == 0) continue;
    bytes += entry.key.size();
    if (std::cmp_equal(response.keys_size(), kMaxPageEntries) || bytes > kMaxPageBytes) {
      response.set_more_keys(true);
      return false;
    }
    response.add_keys(std::move(entry.key));
  }
  return true;
}

}  // namespace

absl::Status LeaseCalls::CheckCall(uint64_t lease) {
  if (lease != 0 && lease <= kMaxLeaseId) return absl::OkStatus();
  return absl::InvalidArgumentError("a lease's ID is from 1 to 2^63 - 1; use one that Grant returned");
}

Task<kv::v1::GrantLeaseResponse> LeaseCalls::Grant(kv::v1::GrantLeaseRequest request, Instant deadline) const {
  const absl::StatusOr<GrantedLease> granted = co_await granter_.Grant(request, deadline - table_.Now());
  if (!granted.ok()) co_return granted.status();
  // Revoke will need to know the owner.
  if (!request.owner().empty()) (void)shard_runner_.Start(table_.Find(granted->lease, "", deadline), deadline);
  kv::v1::GrantLeaseResponse response;
  response.set_lease(granted->lease);
  response.set_ttl_ms(request.ttl_ms());
  co_return std::move(response);
}

Task<kv::v1::KeepLeaseAliveResponse> LeaseCalls::KeepAlive(kv::v1::KeepLeaseAliveRequest request,
                                                           Instant deadline) const {
  if (absl::Status valid = CheckCall(request.lease()); !valid.ok()) co_return valid;
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(request.lease(), request.owner(), deadline);
  if (!live.ok()) co_return live.status();
  WriteKey renewal = StampedLease(request.lease(), live->lease.terms, Condition::IfPresent());
  const absl::StatusOr<WriteOutcome> renewed = co_await table_.Write(kShardOfTag, std::move(renewal), deadline);
  if (!renewed.ok()) co_return renewed.status();
  if (!renewed->condition_held) co_return LeaseEnded(request.lease());
  table_.seen().Put(request.lease(), {renewed->version, live->lease.terms.owner, live->lease.terms.own_key});
  kv::v1::KeepLeaseAliveResponse response;
  response.set_ttl_ms(live->lease.terms.ttl_ms);
  co_return std::move(response);
}

Task<LeaseTable::WrittenAndScanned> LeaseCalls::End(uint64_t lease, std::string owner, Instant deadline) const {
  const auto remove = [&](const std::string& own_key, const Condition& condition) {
    table_.seen().Erase(lease);
    return table_.WriteAndScan(kShardOfTag, LeaseRemoval(lease, own_key, condition), ShardRecordScan(lease), deadline);
  };
  const std::optional<LeaseTable::SeenLease> seen = table_.seen().Find(lease);
  if (seen.has_value() && owner.empty()) co_return co_await remove(seen->own_key, Condition::IfPresent());
  if (seen.has_value() && owner == seen->owner) {
    // An ID can be granted again, so the owner is certain only for the version that was seen.
    absl::StatusOr<LeaseTable::WrittenAndScanned> removed =
        co_await remove(seen->own_key, Condition::IfVersion(seen->version));
    if (!removed.ok() || removed->outcome.condition_held) co_return std::move(removed);
  }
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(lease, "", deadline);
  if (!live.ok()) co_return live.status();
  if (!live->lease.IsLiveFor(table_.cluster_id(), owner)) co_return AnotherOwner();
  co_return co_await remove(live->lease.terms.own_key, Condition::IfPresent());
}

Task<kv::v1::RevokeLeaseResponse> LeaseCalls::Revoke(kv::v1::RevokeLeaseRequest request, Instant deadline) const {
  const uint64_t lease = request.lease();
  if (absl::Status valid = CheckCall(lease); !valid.ok()) co_return valid;
  absl::StatusOr<LeaseTable::WrittenAndScanned> ended = co_await End(lease, request.owner(), deadline);
  kv::v1::RevokeLeaseResponse response;
  // Another owner's lease gets the answer of one that does not exist.
  if (ended.status() == AnotherOwner()) co_return std::move(response);
  absl::StatusOr<std::vector<ShardId>> shards;
  if (ended.ok()) {
    response.set_revoked(ended->outcome.condition_held);
    shards = co_await table_.RecordedShards(lease, std::move(ended->page), deadline);
  } else if (absl::IsNotFound(ended.status())) {
    shards = co_await table_.RecordedShards(lease, deadline);
  } else {
    co_return AsRefusal(ended.status());
  }
  absl::Status cleaned = shards.status();
  if (shards.ok()) cleaned = co_await cleaner_.DeleteKeys(lease, *std::move(shards), deadline);
  if (cleaned.ok()) co_return std::move(response);
  co_return absl::UnavailableError(absl::StrCat(
      "lease ", FormatLeaseId(lease), " has ended, but some of its keys may remain: ", CauseOfRefusal(cleaned),
      "; the cluster will delete them; call again to wait for that"));
}

Task<kv::v1::DescribeLeaseResponse> LeaseCalls::Describe(kv::v1::DescribeLeaseRequest request, Instant deadline) const {
  if (absl::Status valid = CheckCall(request.lease()); !valid.ok()) co_return valid;
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(request.lease(), request.owner(), deadline);
  if (!live.ok()) co_return live.status();
  kv::v1::DescribeLeaseResponse response;
  FillInfo(request.lease(), live->lease, live->clock, *response.mutable_info());
  if (!request.keys()) co_return std::move(response);
  Task<absl::Status> adding = ReplanTask<absl::Status>(
      table_.router(), [&](ShardMap map) { return SetKeys(map, request.lease(), response, deadline); });
  const absl::Status added = co_await std::move(adding);
  if (!added.ok()) co_return added;
  std::sort(response.mutable_keys()->begin(), response.mutable_keys()->end());
  co_return std::move(response);
}

// The shards are read at once, and share the limits of a few pages. If only some exceed their share, those are read
// again with a larger one. If most do, that fills the response.
Task<absl::Status> LeaseCalls::SetKeys(ShardMap map, uint64_t lease, kv::v1::DescribeLeaseResponse& response,
                                       Instant deadline) const {
  constexpr size_t kPagesAtOnce = 4;
  absl::StatusOr<std::vector<ShardId>> shards = co_await table_.RecordedShards(lease, deadline);
  if (!shards.ok()) co_return shards.status();
  shards->push_back(map.ShardOf(LeaseRowKey(lease)));  // for the lease's own key
  shards = LiveShardsOfRecords(*shards, map);
  response.clear_keys();
  response.clear_more_keys();
  size_t bytes = 0;
  while (!shards->empty()) {
    const std::vector<ShardId> asked = std::exchange(*shards, {});
    const size_t shares = (asked.size() + kPagesAtOnce - 1) / kPagesAtOnce;
    const ScanShard scan{.request = {.max_entries = kMaxPageEntries / shares, .max_bytes = kMaxPageBytes / shares},
                         .lease = lease};
    std::vector<Future<ScanResult>> scans;
    scans.reserve(asked.size());
    for (const ShardId shard : asked) {
      scans.push_back(shard_runner_.Start(ScanWithRetry(table_.router(), shard, scan, deadline), deadline));
    }
    std::vector<ScanResult> pages;
    for (Future<ScanResult>& scanning : scans) {
      absl::StatusOr<ScanResult> page = co_await std::move(scanning);
      if (!page.ok()) co_return page.status();
      pages.push_back(*std::move(page));
    }
    const bool reads_again = shares > 1 && std::ranges::count_if(pages, &ScanResult::more) <= std::ssize(pages) / 2;
    for (size_t i = 0; i < pages.size(); ++i) {
      if (reads_again && pages[i].more) {
        shards->push_back(asked[i]);
      } else if (!AddAttachedKeys(pages[i], bytes, response)) {
        co_return absl::OkStatus();
      }
    }
  }
  co_return absl::OkStatus();
}

Task<kv::v1::ListLeasesResponse> LeaseCalls::List(kv::v1::ListLeasesRequest request, Instant deadline) const {
  co_return co_await ListLeases(table_.router(), table_.cluster_id(), std::move(request), deadline);
}

}  // namespace troupe::leases
