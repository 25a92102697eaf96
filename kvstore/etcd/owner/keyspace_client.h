// Sends requests to the leader of a keyspace's shard, with the router's retries. A write runs at most once.
#ifndef TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_CLIENT_H_
#define TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_CLIENT_H_

#include <string>

#include "actor/message/future.h"
#include "kvstore/etcd/owner/messages.h"

namespace troupe {

class Router;

namespace etcd {

// Thread-safe. The router must outlive the futures, which end by their timeout. Errors, besides those of the model:
//   kNoLeader, kTooManyRequests  nothing was done
//   kTimedOut                    the outcome is unknown
// An EtcdAdminChange gets the router's errors instead of these three.
class KeyspaceClient {
 public:
  explicit KeyspaceClient(Router& router) : router_(router) {}

  // The request must be valid (model/validation.h).
  Future<EtcdWriteResult> Write(const std::string& keyspace, EtcdWrite write, Duration timeout) const;
  // These two are linearizable.
  Future<EtcdRangePage> ReadRange(const std::string& keyspace, EtcdRangeQuery query, Duration timeout) const;
  // If the keyspace has not reached `query.from`, waits for that for at most `wait`, which is part of the timeout.
  Future<EtcdEventPage> ReadEvents(const std::string& keyspace, EtcdEventQuery query, Duration wait,
                                   Duration timeout) const;
  Future<EtcdSnapshotPage> ReadSnapshot(const std::string& keyspace, EtcdSnapshotQuery query, Duration timeout) const;

  ShardId ShardOf(const std::string& keyspace) const;

 private:
  void AwaitDeletion(const std::string& keyspace, EtcdWriteResult unfinished, Instant deadline,
                     Reply<EtcdWriteResult> reply) const;
  Future<ListenerAnswer> Send(const std::string& keyspace, ListenerCall call, Duration timeout) const;

  Router& router_;
};

}  // namespace etcd
}  // namespace troupe

#endif  // TROUPE_KVSTORE_ETCD_OWNER_KEYSPACE_CLIENT_H_
