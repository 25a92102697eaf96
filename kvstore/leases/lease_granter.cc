#include "kvstore/leases/lease_granter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/lease_id.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/request_identity.h"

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

uint64_t DrawLeaseId(Random random) { return 1 + random.Below(kMaxLeaseId); }

}  // namespace

// The nonce keeps a copy of the client from getting the ID of a lease that has ended.
Random LeaseGranter::RandomFor(const kv::v1::GrantLeaseRequest& request) {
  if (const kv::v1::RequestId* const id = IdIn(request)) {
    return Random(id->sequence() ^ id->nonce()).Split(id->client() + table_.cluster_id());
  }
  MutexLock lock(mutex_);
  return Random(random_.Below(kMaxLeaseId));
}

uint64_t LeaseGranter::IdFor(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix) {
  if (key_prefix.empty()) return DrawLeaseId(RandomFor(request));
  return NextLeaseInBucket(DrawLeaseId(RandomFor(request).Split(key_prefix)), SlotOf(key_prefix) / kSlotsPerBucket);
}

Future<GrantedLease> LeaseGranter::Grant(const kv::v1::GrantLeaseRequest& request, Duration timeout) {
  const uint64_t lease = IdFor(request, /*key_prefix=*/"");
  const LeaseTerms terms{request.ttl_ms(), request.owner(), table_.cluster_id()};
  // Below kFingerprintVersion, whoever repeats a request ID gets the first outcome, so only a read proves the owner.
  return Send(request, lease, OneWrite(StampedLease(lease, terms, Condition::IfAbsent())), /*seen=*/{}, timeout);
}

Future<GrantedLease> LeaseGranter::GrantWithKey(const kv::v1::GrantLeaseRequest& request, const std::string& key_prefix,
                                                std::string value, Duration timeout) {
  const uint64_t lease = IdFor(request, key_prefix);
  const LeaseTerms terms{request.ttl_ms(), request.owner(), table_.cluster_id(), key_prefix + FormatLeaseId(lease)};
  WriteKeys writes = OneWrite(StampedLease(lease, terms, Condition::IfAbsent()));
  writes.writes.push_back({.key = terms.own_key, .value = std::move(value), .lease = lease});
  writes.all_or_none = true;
  return Send(request, lease, std::move(writes), {.owner = terms.owner, .own_key = terms.own_key}, timeout);
}

Future<GrantedLease> LeaseGranter::Send(const kv::v1::GrantLeaseRequest& request, uint64_t lease, WriteKeys writes,
                                        LeaseTable::SeenLease seen, Duration timeout) const {
  absl::Status valid = CheckGrant(request);
  if (valid.ok()) valid = IdentifyWrite(IdIn(request), writes);
  if (!valid.ok()) return ResolvedFuture<GrantedLease>(std::move(valid));
  auto [granted, reply] = MakeFuture<GrantedLease>();
  auto finish = [&table = table_, lease, seen = std::move(seen),
                 reply = std::move(reply)](const absl::StatusOr<std::vector<WriteOutcome>>& outcomes) mutable {
    if (!outcomes.ok()) return reply(outcomes.status());
    if (!outcomes->front().condition_held) {
      return reply(
          absl::AlreadyExistsError("the lease's ID is in use; nothing was done; call again with a new request_id"));
    }
    seen.version = outcomes->front().version;
    table.seen().Put(lease, std::move(seen));
    reply(GrantedLease{lease, outcomes->back().version});
  };
  table_.router().Write(std::move(writes), timeout).Then(std::move(finish));
  return std::move(granted);
}

}  // namespace troupe::leases
