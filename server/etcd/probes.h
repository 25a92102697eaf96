// etcd's /livez, /readyz and /health.
//
// The first only shows that the node's threads run, so that a lack of quorum restarts nothing. /readyz also makes a
// linearizable read of the caller's keyspace, and /health also fails while that is at its quota.
#ifndef TROUPE_SERVER_ETCD_PROBES_H_
#define TROUPE_SERVER_ETCD_PROBES_H_

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/etcd/etcd_service.h"
#include "server/etcd/method_guard.h"
#include "server/http/http_server.h"

namespace troupe::etcd {

// Thread-safe.
class EtcdProbes : public std::enable_shared_from_this<EtcdProbes> {
 public:
  // Both must outlive the last call of Serve.
  EtcdProbes(TroupeNode& node, const EtcdGuard& guard) : node_(node), guard_(guard) {}

  // While the node is not ready, no keyspace is.
  void SetNodeReady(bool ready) { node_ready_ = ready; }
  void Serve(const HttpRequest& request, const HttpServer::Respond& respond);

 private:
  using Reader = Done<etcdserverpb::StatusResponse>;

  // Probes need no credentials, so those that overlap share one read.
  void ReadStatus(const std::string& keyspace, Reader reader);
  std::vector<Reader> TakeReaders(const std::string& keyspace);

  TroupeNode& node_;
  const EtcdGuard& guard_;
  std::atomic<bool> node_ready_ = false;
  Mutex mutex_;
  std::map<std::string, std::vector<Reader>> readers_ TROUPE_GUARDED_BY(mutex_);  // at most one for each connection
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_PROBES_H_
