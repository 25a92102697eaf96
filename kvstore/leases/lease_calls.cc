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
#include "kvstore/service/request_identity.h"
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

absl::Status AnotherOwner() { return absl::PermissionDeniedError("the lease has another owner"); }

WriteKey StampedLease(uint64_t lease, const LeaseTerms& terms, Condition condition) {
  WriteKey write = LeaseRowWrite(LeaseRowKey(lease), EncodeLeaseTerms(terms), std::move(condition));
  write.stamped = true;
  return write;
}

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

// A retry must reach the same home shard, through any node, to be recognized there. The nonce keeps a copy of the
// client from getting the ID of a lease that has ended.
uint64_t LeaseCalls::NewLeaseId(const kv::v1::RequestId* id) {
  if (id == nullptr) return 1 + random_.Below(kMaxLeaseId);
  return 1 + Random(id->sequence() ^ id->nonce()).Split(id->client() + table_.cluster_id()).Below(kMaxLeaseId);
}

Task<kv::v1::GrantLeaseResponse> LeaseCalls::Grant(kv::v1::GrantLeaseRequest request, Instant deadline) {
  if (absl::Status valid = CheckGrant(request); !valid.ok()) co_return valid;
  const uint64_t lease = NewLeaseId(IdIn(request));
  const LeaseTerms terms{request.ttl_ms(), request.owner(), table_.cluster_id()};
  WriteKeys grant = OneWrite(StampedLease(lease, terms, Condition::IfAbsent()));
  if (absl::Status identified = IdentifyWrite(IdIn(request), grant); !identified.ok()) co_return identified;
  const absl::StatusOr<std::vector<WriteOutcome>> outcomes =
      co_await table_.router().Write(std::move(grant), deadline - table_.Now());
  if (!outcomes.ok()) co_return outcomes.status();
  if (!outcomes->front().condition_held) {
    co_return absl::AlreadyExistsError("the lease's ID is in use; nothing was done; call again with a new request_id");
  }
  // Whoever repeats a request ID gets the first outcome, so only a read proves the owner. Revoke will need that.
  table_.seen().Put(lease, {});
  if (!terms.owner.empty()) (void)shard_runner_.Start(table_.Find(lease, "", deadline), deadline);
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
  const absl::StatusOr<WriteOutcome> renewed = co_await table_.Write(kShardOfTag, std::move(renewal), deadline);
  if (!renewed.ok()) co_return renewed.status();
  if (!renewed->condition_held) co_return LeaseEnded(request.lease());
  table_.seen().Put(request.lease(), {renewed->version, live->lease.terms.owner});
  kv::v1::KeepLeaseAliveResponse response;
  response.set_ttl_ms(live->lease.terms.ttl_ms);
  co_return std::move(response);
}

Task<LeaseTable::WrittenAndScanned> LeaseCalls::End(uint64_t lease, std::string owner, Instant deadline) const {
  const auto remove = [&](uint64_t version) {
    table_.seen().Erase(lease);
    const Condition condition = version == 0 ? Condition::IfPresent() : Condition::IfVersion(version);
    return table_.WriteAndScan(kShardOfTag, OneWrite(LeaseRowWrite(LeaseRowKey(lease), std::nullopt, condition)),
                               ShardRecordScan(lease), deadline);
  };
  const std::optional<LeaseTable::SeenLease> seen = table_.seen().Find(lease);
  if (seen.has_value() && (owner.empty() || (owner == seen->owner && seen->version != 0))) {
    // An ID can be granted again, so the owner is certain only for the version that was seen.
    const uint64_t version = owner.empty() ? 0 : seen->version;
    absl::StatusOr<LeaseTable::WrittenAndScanned> removed = co_await remove(version);
    if (!removed.ok() || removed->outcome.condition_held || !removed->outcome.before.has_value())
      co_return std::move(removed);
  }
  const absl::StatusOr<LeaseTable::LiveLease> live = co_await table_.Find(lease, "", deadline);
  if (!live.ok()) co_return live.status();
  if (!live->lease.IsLiveFor(table_.cluster_id(), owner)) co_return AnotherOwner();
  co_return co_await remove(0);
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
