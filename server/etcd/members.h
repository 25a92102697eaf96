// Which nodes serve etcd's API, and where.
//
// The list must have the nodes that are down, as etcd's does, or a health check of the cluster would pass without them.
// So the cluster map stores each node's addresses, until the node is decommissioned or starts without the port.
//
// A running node also claims the name etcd@NODE in the cluster's registry, with its address in place of the actor's
// type. That entry takes precedence, since it needs no quorum. But a node forgets
// the registry when it restarts. Either way, a list costs no message.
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
