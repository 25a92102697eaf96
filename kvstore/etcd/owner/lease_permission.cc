#include "kvstore/etcd/owner/lease_permission.h"

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

namespace troupe::etcd {
namespace {

// As in etcd, both branches count, whichever of them will run.
void AddLeasesOfPuts(const etcdserverpb::TxnRequest& txn, std::set<int64_t>& leases) {
  for (const auto* branch : {&txn.success(), &txn.failure()}) {
    for (const etcdserverpb::RequestOp& operation : *branch) {
      if (operation.has_request_put()) leases.insert(operation.request_put().lease());
      if (operation.has_request_txn()) AddLeasesOfPuts(operation.request_txn(), leases);
    }
  }
}

// The leases that the request attaches a key to, renews, revokes or lists the keys of.
std::set<int64_t> LeasesUsedBy(const EtcdWrite& request) {
  std::set<int64_t> leases;
  if (request.has_put()) leases.insert(request.put().lease());
  if (request.has_txn()) AddLeasesOfPuts(request.txn(), leases);
  if (request.has_renew()) leases.insert(request.renew());
  if (request.has_revoke()) leases.insert(request.revoke());
  if (request.time_to_live().keys()) leases.insert(request.time_to_live().lease());
  leases.erase(0);
  return leases;
}

}  // namespace

void RestrictLeaseKeys(const KeyRangeSet* permitted, EtcdWrite& request) {
  if (permitted == nullptr || LeasesUsedBy(request).empty()) return;
  // The field is present even without a range, since a missing one permits all keys.
  EtcdWrite::KeyRanges& sent = *request.mutable_permitted_lease_keys();
  for (const KeyBounds& range : permitted->ranges()) {
    EtcdWrite::KeyRanges::Range& out = *sent.add_ranges();
    out.set_begin(range.begin);
    out.set_end(range.end);
  }
}

absl::Status CheckLeaseKeys(const EtcdWrite& request, Evaluator& evaluator) {
  if (!request.has_permitted_lease_keys()) return absl::OkStatus();
  std::vector<KeyBounds> ranges;
  for (const auto& range : request.permitted_lease_keys().ranges()) ranges.push_back({range.begin(), range.end()});
  const KeyRangeSet permitted(std::move(ranges));
  for (const int64_t lease : LeasesUsedBy(request)) {
    if (absl::Status allowed = evaluator.CheckKeysOfLease(lease, permitted); !allowed.ok()) return allowed;
  }
  return absl::OkStatus();
}

}  // namespace troupe::etcd
