// What requests and watches share of the node that serves them.
#ifndef TROUPE_KVSTORE_ETCD_SERVING_NODE_H_
#define TROUPE_KVSTORE_ETCD_SERVING_NODE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>

#include "cluster/cluster.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/owner/keyspace_client.h"
#include "kvstore/etcd/owner/keyspace_id.h"
#include "kvstore/service/router.h"

namespace troupe::etcd {

// Thread-safe.
class ServingNode {
 public:
  ServingNode(Cluster& cluster, Router& router) : cluster_(cluster), router_(router) {}

  Router& router() const { return router_; }
  Executor& executor() const { return router_.executor(); }
  KeyspaceClient leader() const { return KeyspaceClient(router_); }
  size_t max_reply_bytes() const { return router_.budget().etcd_reply_bytes; }
  uint64_t IdOf(const std::string& keyspace) const { return KeyspaceId(cluster_.self().cluster_id, keyspace); }

  etcdserverpb::ResponseHeader Header(const EtcdHead& head, uint64_t term) const {
    if (number_ == 0) {
      const auto map = router_.routes().shared_map();
      if (const ClusterMap::Node* self = map->Find(cluster_.self().id)) number_ = self->number;
    }
    etcdserverpb::ResponseHeader header;
    // Only `default` is served before it exists.
    header.set_cluster_id(head.id() != 0 ? head.id() : IdOf(kDefaultKeyspace));
    header.set_member_id(number_);
    header.set_revision(head.revision());
    header.set_raft_term(term);
    return header;
  }

 private:
  Cluster& cluster_;
  Router& router_;
  mutable std::atomic<uint32_t> number_ = 0;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_SERVING_NODE_H_
