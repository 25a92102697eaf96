// Which nodes serve etcd's API, and where.
//
// Each claims the name etcd@NODE in the cluster's registry, with its address in place of the actor's type. So a list
// costs no message, needs no quorum, and still has the nodes that are down, as etcd's does.
#ifndef TROUPE_SERVER_ETCD_MEMBERS_H_
#define TROUPE_SERVER_ETCD_MEMBERS_H_

#include <string>

#include "absl/status/status.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe {

class TroupeNode;

namespace etcd {

// Tells all nodes that this one serves at `host_port`, until it starts again.
absl::Status AnnounceEtcdMember(TroupeNode& node, const std::string& host_port);

// With `tls`, the URLs begin with https. The header is left out.
etcdserverpb::MemberListResponse ListEtcdMembers(TroupeNode& node, bool tls);

}  // namespace etcd
}  // namespace troupe

#endif  // TROUPE_SERVER_ETCD_MEMBERS_H_
