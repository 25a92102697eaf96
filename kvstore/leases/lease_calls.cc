#include "kvstore/leases/lease_calls.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/leases/lease_listing.h"
#include "kvstore/leases/shard_scan.h"
#include "kvstore/service/kv_wire.h"
#include "proto/rpc_status.h"

namespace troupe::leases {
namespace {

constexpr size_t kMaxOwnerBytes = 256;

absl::Status CheckGrant(const kv::v1::GrantLeaseRequest& request) {
  const Duration ttl = absl::Milliseconds(std::min(request.ttl_ms(), kMaxTtlMs));
  if (ttl < kMinLeaseTtl || ttl > kMaxLeaseTtl) {
    return absl::InvalidArgumentError(
        absl::StrCat("a lease's TTL is from 1 s to 30 days, not ", request.ttl_ms(), " ms"));
  }
  if (request.owner().size() <= kMaxOwnerBytes) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("a lease's owner has at most ", kMaxOwnerBytes, " bytes"));
}

WriteKey StampedLease(uint64_t lease, const LeaseTerms& terms, Condition condition) {
  WriteKey write = LeaseRowWrite(LeaseRowKey(lease), EncodeLeaseTerms(terms), std::move(condition));
  write.stamped = true;
  return write;
}

}  // namespace

absl::Status LeaseCalls::CheckSupported() const {
  return table_.router().CheckClusterVersion(kCoordinationVersion, "a lease");
}

absl::Status LeaseCalls::CheckCall(uint64_t lease) const {
  if (lease != 0 && lease <= kMaxLeaseId) return CheckSupported();
  return absl::InvalidArgumentError("a lease's ID is from 1 to 2^63 - 1; use one that Grant returned");
}

// A retry must reach the same home shard, through any node, to be recognized there.
uint64_t LeaseCalls::NewLeaseId(const RequestId& id) {
  if (!id.given()) return 1 + random_.Below(kMaxLeaseId);
  return 1 + Random(id.sequence).Split(EncodeClientId(id.client) + table_.cluster_id()).Below(kMaxLeaseId);
}

Task<kv::v1::GrantLeaseResponse> LeaseCalls::Grant(kv::v1::GrantLeaseRequest request, Instant deadline) {
  const absl::StatusOr<RequestId> id = RequestIdOf(request.has_request_id() ? &request.request_id() : nullptr);
  absl::Status valid = CheckGrant(request);
  valid.Update(id.status());
  valid.Update(CheckSupported());
  if (!valid.ok()) co_return valid;
  const uint64_t lease = NewLeaseId(*id);
  const LeaseTerms terms{request.ttl_ms(), request.owner(), table_.cluster_id()};
  WriteKeys grant = OneWrite(StampedLease(lease, terms, Condition::IfAbsent()));
  grant.id = *id;
  const absl::StatusOr<std::vector<WriteOutcome>> outcomes =
      co_await table_.router().Write(std::move(grant), deadline - table_.Now());
  if (!outcomes.ok()) co_return outcomes.status();
  if (!outcomes->front().condition_held) {
    co_return absl::AlreadyExistsError("the lease's ID is in use; nothing was done; call again with a new request_id");
  }
  kv::v1::GrantLeaseResponse response;
  response.set_lease(lease);
  response.set_ttl_ms(terms.ttl_ms);
  co_return std::move(response);
}

Task<kv::v1::KeepLeaseAliveResponse> LeaseCalls::KeepAlive(kv::v1::KeepLeaseAliveRequest request,
                                                           Instant deadline) const {
  if (absl::Status valid = CheckCall(request.lease()); !valid.ok()) co_return valid;
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(request.lease(), request.owner(), deadline);
  if (!live.ok()) co_return live.status();
  WriteKey renewal = StampedLease(request.lease(), live->lease.terms, Condition::IfPresent());
  const absl::StatusOr<WriteOutcome> renewed = co_await table_.Write(std::move(renewal), deadline);
  if (!renewed.ok()) co_return renewed.status();
  if (!renewed->condition_held) co_return LeaseEnded(request.lease());
  kv::v1::KeepLeaseAliveResponse response;
  response.set_ttl_ms(live->lease.terms.ttl_ms);
  co_return std::move(response);
}

Task<kv::v1::RevokeLeaseResponse> LeaseCalls::Revoke(kv::v1::RevokeLeaseRequest request, Instant deadline) const {
  const uint64_t lease = request.lease();
  if (absl::Status valid = CheckCall(lease); !valid.ok()) co_return valid;
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(lease, "", deadline);
  if (!live.ok() && !absl::IsNotFound(live.status())) co_return AsRefusal(live.status());
  kv::v1::RevokeLeaseResponse response;
  if (live.ok()) {
    // Another owner's lease gets the answer of one that does not exist.
    if (!live->lease.IsLiveFor(table_.cluster_id(), request.owner())) co_return std::move(response);
    WriteKey removal = LeaseRowWrite(LeaseRowKey(lease), std::nullopt, Condition::IfPresent());
    const absl::StatusOr<WriteOutcome> removed = co_await table_.Write(std::move(removal), deadline);
    if (!removed.ok()) co_return AsRefusal(removed.status());
    response.set_revoked(removed->condition_held);
  }
  const absl::Status cleaned = co_await cleaner_.CleanUp(lease, deadline);
  if (cleaned.ok()) co_return std::move(response);
  co_return absl::UnavailableError(absl::StrCat(
      "lease ", FormatLeaseId(lease),
      " has ended, but some of its keys may remain: ", absl::StripSuffix(cleaned.message(), "; nothing was done"),
      "; the cluster will delete them; call again to wait for that"));
}

Task<kv::v1::DescribeLeaseResponse> LeaseCalls::Describe(kv::v1::DescribeLeaseRequest request, Instant deadline) const {
  if (absl::Status valid = CheckCall(request.lease()); !valid.ok()) co_return valid;
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(request.lease(), request.owner(), deadline);
  if (!live.ok()) co_return live.status();
  kv::v1::DescribeLeaseResponse response;
  FillInfo(request.lease(), live->lease, live->clock, *response.mutable_info());
  if (!request.keys()) co_return std::move(response);
  const absl::Status added = co_await AddKeys(request.lease(), response, deadline);
  if (!added.ok()) co_return added;
  std::sort(response.mutable_keys()->begin(), response.mutable_keys()->end());
  co_return std::move(response);
}

Task<absl::Status> LeaseCalls::AddKeys(uint64_t lease, kv::v1::DescribeLeaseResponse& response,
                                       Instant deadline) const {
  const absl::StatusOr<std::vector<ShardId>> shards = co_await table_.RecordedShards(lease, deadline);
  if (!shards.ok()) co_return shards.status();
  const ScanShard scan{.request = {.max_entries = kMaxPageEntries, .max_bytes = kMaxPageBytes}, .lease = lease};
  size_t bytes = 0;
  for (const ShardId shard : *shards) {
    absl::StatusOr<ScanResult> page = co_await ScanWithRetry(table_.router(), shard, scan, deadline);
    if (!page.ok()) co_return page.status();
    if (page->more) response.set_more_keys(true);
    for (KeyRecord& entry : page->entries) {
      if (entry.record.version == 0) continue;
      bytes += entry.key.size();
      if (std::cmp_equal(response.keys_size(), kMaxPageEntries) || bytes > kMaxPageBytes) {
        response.set_more_keys(true);
        co_return absl::OkStatus();
      }
      response.add_keys(std::move(entry.key));
    }
  }
  co_return absl::OkStatus();
}

Task<kv::v1::ListLeasesResponse> LeaseCalls::List(kv::v1::ListLeasesRequest request, Instant deadline) const {
  if (absl::Status supported = CheckSupported(); !supported.ok()) co_return supported;
  co_return co_await ListLeases(table_.router(), table_.cluster_id(), std::move(request), deadline);
}

}  // namespace troupe::leases
