// gRPC's health protocol for this node and each of its services.
#ifndef TROUPE_SERVER_GRPC_HEALTH_SERVICE_H_
#define TROUPE_SERVER_GRPC_HEALTH_SERVICE_H_

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "actor/base/mutex.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

// Thread-safe. Every connection may have one watch; further ones count against the limits for operators.
class HealthService {
 public:
  // `services` are those that are asked for by name; "" is the node as a whole. None serves yet.
  explicit HealthService(const std::set<std::string>& services) {
    for (const std::string& service : services) serving_[service] = false;
  }

  // The service must outlive the calls.
  void AddTo(std::map<std::string, RpcMethod>& methods);

  void SetServing(const std::string& service, bool serving);
  // For good: SetServing has no effect afterwards.
  void SetNoneServing();
  // Ends all watches with UNAVAILABLE, and later ones after their first response.
  void EndWatches();

 private:
  void Check(const std::shared_ptr<RpcCall>& call, const std::string& request);
  void Watch(const std::shared_ptr<RpcCall>& call, const std::string& request);

  struct Watcher {
    const std::string* service;   // a key of serving_, or null for an unknown name
    std::weak_ptr<RpcCall> call;  // a call that is over must not keep its connection's descriptor open
  };

  Mutex mutex_;
  std::map<std::string, bool> serving_ TROUPE_GUARDED_BY(mutex_);
  std::vector<Watcher> watchers_ TROUPE_GUARDED_BY(mutex_);
  size_t prune_at_ TROUPE_GUARDED_BY(mutex_) = 0;  // the size at which watches that are over are removed
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  bool watches_ended_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_GRPC_HEALTH_SERVICE_H_
