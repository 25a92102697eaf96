// The keys of a lock or an election. Each candidate has the key NAME/LEASE, and the one that was created first wins.
// The concurrency package of etcd's Go client uses the same keys.
#ifndef TROUPE_SERVER_ETCD_QUEUE_KEYS_H_
#define TROUPE_SERVER_ETCD_QUEUE_KEYS_H_

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::etcd {

inline std::string CandidateKey(const std::string& name, int64_t lease) {
  const auto bits = static_cast<uint64_t>(lease);
  return lease < 0 ? absl::StrCat(name, "/-", absl::Hex(-bits)) : absl::StrCat(name, "/", absl::Hex(bits));
}

// For a range, a comparison or a watch.
template <typename Request>
void SelectCandidates(const std::string& name, Request& request) {
  request.set_key(name + '/');
  request.set_range_end(name + static_cast<char>('/' + 1));
}

// Reads the oldest key with ASCEND, and the newest with DESCEND.
inline etcdserverpb::RangeRequest FirstCandidate(const std::string& name, etcdserverpb::RangeRequest::SortOrder order) {
  etcdserverpb::RangeRequest range;
  SelectCandidates(name, range);
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_sort_order(order);
  range.set_limit(1);
  return range;
}

// A transaction that succeeds if the key still has its place in the queue.
inline etcdserverpb::TxnRequest IfCreatedAt(const std::string& key, int64_t revision) {
  etcdserverpb::TxnRequest txn;
  etcdserverpb::Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(etcdserverpb::Compare::CREATE);
  compare.set_create_revision(revision);
  return txn;
}

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_QUEUE_KEYS_H_
