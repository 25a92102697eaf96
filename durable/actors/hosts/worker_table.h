// The workers that are connected to this node, by the actor types that they host.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TABLE_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TABLE_H_

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "actor/actor.h"
#include "actor/base/mutex.h"
#include "durable/actors/hosts/run_queue.h"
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
  struct Connection {
    WorkerType type;
    Address<WorkerHost> worker;
    std::string client;
    int64_t connected_ms = 0;
  };
  using Connections = std::vector<std::shared_ptr<const Connection>>;

  explicit WorkerTable(std::string node) : node_(std::move(node)) {}

  void Add(const Connection& connection);
  void Remove(ActorId worker);
  // In the order in which they have connected.
  Connections ConnectionsOf(std::string_view type) const;
  // Each type that has a worker, as the latest of them declared it.
  std::map<std::string, WorkerType> Types() const;
  void SetStalled(ActorId worker, bool stalled);
  std::vector<pb::StalledWorker> Stalled() const;

  HostProcesses Capable(const pb::BatchNeeds& needs) const;
  // The same worker for as long as the same workers meet the needs. If none does, the closest, or null.
  std::shared_ptr<const Connection> Closest(const std::string& actor, const pb::BatchNeeds& needs) const;
  // Why no worker here takes the batch; OK if those that could have refused it themselves.
  absl::Status RefusalOf(const pb::TurnBatch& batch, const pb::BatchNeeds& needs) const;

 private:
  // Whether the worker reads the state, has the methods, and has not refused.
  std::array<bool, 3> FitOf(const Connection& entry, const pb::BatchNeeds& needs) const;

  const std::string node_;
  mutable Mutex mutex_;
  std::map<std::string, Connections, std::less<>> types_ TROUPE_GUARDED_BY(mutex_);
  std::set<HostProcess> stalled_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_TABLE_H_
