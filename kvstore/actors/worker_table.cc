#include "kvstore/actors/worker_table.h"

#include <xxhash.h>

#include <algorithm>

#include "cluster/app/virtual_calls.h"
#include "kvstore/actors/worker_host.h"

namespace troupe::durable {

void WorkerTable::Add(const WorkerType& type, const Address<WorkerHost>& worker) {
  MutexLock lock(mutex_);
  Entry& entry = types_[type.name()];
  entry.type = type;
  entry.workers.push_back(worker);
}

void WorkerTable::Remove(ActorId worker) {
  MutexLock lock(mutex_);
  for (auto& [name, entry] : types_) {
    std::erase_if(entry.workers, [worker](const Address<WorkerHost>& each) { return each.id() == worker; });
  }
  std::erase_if(types_, [](const auto& type) { return type.second.workers.empty(); });
}

Address<WorkerHost> WorkerTable::Select(const std::string& actor) const {
  MutexLock lock(mutex_);
  const auto found = types_.find(TypeOfActor(actor));
  if (found == types_.end()) return {};
  // Rendezvous hashing: a worker that comes or goes moves only its own actors.
  return std::ranges::max(found->second.workers, {}, [&](const Address<WorkerHost>& worker) {
    return XXH3_64bits_withSeed(actor.data(), actor.size(), worker.id().value);
  });
}

std::map<std::string, WorkerType> WorkerTable::Types() const {
  MutexLock lock(mutex_);
  std::map<std::string, WorkerType> types;
  for (const auto& [name, entry] : types_) types[name] = entry.type;
  return types;
}

}  // namespace troupe::durable
