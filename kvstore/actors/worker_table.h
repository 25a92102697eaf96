// The workers that are connected to this node, by the actor types that they host.
#ifndef TROUPE_KVSTORE_ACTORS_WORKER_TABLE_H_
#define TROUPE_KVSTORE_ACTORS_WORKER_TABLE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

class WorkerHost;
using WorkerType = actor::v1::HostRequest::Type;

// Thread-safe.
class WorkerTable {
 public:
  void Add(const WorkerType& type, const Address<WorkerHost>& worker);
  void Remove(ActorId worker);

  // The same worker for as long as the type has the same workers. Empty if it has none.
  Address<WorkerHost> Select(const std::string& actor) const;
  // Each type that has a worker, as the latest of them declared it.
  std::map<std::string, WorkerType> Types() const;

 private:
  struct Entry {
    WorkerType type;
    std::vector<Address<WorkerHost>> workers;
  };

  mutable Mutex mutex_;
  std::map<std::string, Entry, std::less<>> types_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_KVSTORE_ACTORS_WORKER_TABLE_H_
