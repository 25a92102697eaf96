// The workers that are connected to this node, by the actor types that they host.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TABLE_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TABLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

class WorkerHost;
using WorkerType = actor::v1::HostRequest::Type;

// Null if the type has no such method.
const actor::v1::HostRequest::Method* FindMethod(const WorkerType& type, std::string_view name);
uint32_t SchemaVersionOf(const WorkerType& type);

// Thread-safe.
class WorkerTable {
 public:
  struct Needs {
    absl::InlinedVector<const std::string*, 2> methods = {};
    uint32_t schema_version = 0;
    std::vector<uint64_t> excluded = {};  // the IDs of workers
  };
  struct Selection {
    Address<WorkerHost> worker;
    bool has_alternative = false;  // another worker meets the needs
  };

  struct Connection {
    Address<WorkerHost> worker;
    std::string client;
    int64_t connected_ms = 0;
    uint32_t schema_version = 0;  // Add takes it from the type
  };

  void Add(const WorkerType& type, Connection connection);
  void Remove(ActorId worker);

  // The same worker for as long as the same workers meet the needs. If none does, one that can say why. Empty if all
  // are excluded.
  Selection Select(const std::string& actor, const Needs& needs) const;
  bool Has(std::string_view type) const;
  // In the order in which they have connected.
  std::vector<Connection> ConnectionsOf(std::string_view type) const;
  // Each type that has a worker, as the latest of them declared it.
  std::map<std::string, WorkerType> Types() const;

 private:
  struct Entry : Connection {
    WorkerType type;
  };

  mutable Mutex mutex_;
  std::map<std::string, std::vector<Entry>, std::less<>> types_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TABLE_H_
