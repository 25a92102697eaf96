// Which cluster a client uses: the first that answers at an endpoint, until every endpoint has answered as one other
// cluster that has replaced it, after a restore or a recovery. docs/guides/sdks.md has this rule, which all SDKs share.
//
// Read next: cluster_interceptor.h, which applies it to calls.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CLUSTER_BINDING_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CLUSTER_BINDING_H_

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "actor/base/mutex.h"

namespace troupe {

// Thread-safe.
class ClusterBinding {
 public:
  // A program has separate clients for keys, actors and topics. Those with the same endpoints share a binding.
  static std::shared_ptr<ClusterBinding> Of(std::vector<std::string> endpoints);

  explicit ClusterBinding(const std::vector<std::string>& endpoints);

  bool has_endpoints() const;
  // Empty until an endpoint has named its cluster.
  std::string id() const;
  // How often the client has moved to another cluster. A call that was refused meanwhile deserves another attempt.
  uint64_t moves() const;
  // Whether the address is an endpoint that last answered as another cluster.
  bool IsForeign(const std::string& address) const;

  // What a response has named. Either may be empty.
  struct Answer {
    std::string cluster;
    std::string replaces;

    bool operator==(const Answer&) const = default;
  };
  // Only the answers of endpoints count.
  void Observe(const std::string& address, const Answer& answer);

 private:
  mutable Mutex mutex_;
  std::string id_ TROUPE_GUARDED_BY(mutex_);
  uint64_t moves_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::map<std::string, Answer> answers_ TROUPE_GUARDED_BY(mutex_);  // the last of each endpoint, or empty
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CLUSTER_BINDING_H_
