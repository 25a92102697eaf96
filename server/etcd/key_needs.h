// The keys that each request reads and writes, which a user with roles on ranges must be allowed.
//
// ParseRequest calls KeyNeedsOf, so a method whose request has no entry here does not compile. Two checks are
// elsewhere: each watch is checked when it is created (streams.cc), and the keys of a lease by the keyspace's owner
// (kvstore/etcd/owner/lease_permission.h).
#ifndef TROUPE_SERVER_ETCD_KEY_NEEDS_H_
#define TROUPE_SERVER_ETCD_KEY_NEEDS_H_

#include <type_traits>
#include <vector>

#include "kvstore/keyspace/key_bounds.h"
#include "troupe/etcd/v3/election.pb.h"
#include "troupe/etcd/v3/etcd.pb.h"
#include "troupe/etcd/v3/lock.pb.h"

namespace troupe::etcd {

struct KeyNeeds {
  std::vector<KeyBounds> read = {};
  std::vector<KeyBounds> write = {};
};

KeyNeeds KeyNeedsOf(const etcdserverpb::RangeRequest& request);
KeyNeeds KeyNeedsOf(const etcdserverpb::PutRequest& request);
KeyNeeds KeyNeedsOf(const etcdserverpb::DeleteRangeRequest& request);
// Both branches count, at every depth.
KeyNeeds KeyNeedsOf(const etcdserverpb::TxnRequest& request);
// These need what the requests need that serve them.
KeyNeeds KeyNeedsOf(const v3lockpb::LockRequest& request);
KeyNeeds KeyNeedsOf(const v3lockpb::UnlockRequest& request);
KeyNeeds KeyNeedsOf(const v3electionpb::CampaignRequest& request);
KeyNeeds KeyNeedsOf(const v3electionpb::ProclaimRequest& request);
KeyNeeds KeyNeedsOf(const v3electionpb::ResignRequest& request);
KeyNeeds KeyNeedsOf(const v3electionpb::LeaderRequest& request);

template <typename Request, typename... Listed>
concept RequestAmong = (std::is_same_v<Request, Listed> || ...);

// These name no key, so their rows in the table of methods say all that they need.
template <RequestAmong<etcdserverpb::CompactionRequest, etcdserverpb::LeaseGrantRequest,
                       etcdserverpb::LeaseRevokeRequest, etcdserverpb::LeaseTimeToLiveRequest,
                       etcdserverpb::LeaseLeasesRequest, etcdserverpb::MemberListRequest, etcdserverpb::AlarmRequest>
              Request>
KeyNeeds KeyNeedsOf(const Request&) {
  return {};
}

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_KEY_NEEDS_H_
