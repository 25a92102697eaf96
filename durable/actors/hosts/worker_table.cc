#include "durable/actors/hosts/worker_table.h"

#include <xxhash.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/hosts/worker_host.h"

namespace troupe::durable {

const actor::v1::HostRequest::Method* FindMethod(const WorkerType& type, std::string_view name) {
  const auto method = std::ranges::find(type.methods(), name, &actor::v1::HostRequest::Method::name);
  return method == type.methods().end() ? nullptr : &*method;
}

uint32_t SchemaVersionOf(const WorkerType& type) { return std::max(type.schema_version(), 1U); }

void WorkerTable::Add(const WorkerType& type, Connection connection) {
  connection.schema_version = SchemaVersionOf(type);
  MutexLock lock(mutex_);
  types_[type.name()].push_back({std::move(connection), type});
}

void WorkerTable::Remove(ActorId worker) {
  MutexLock lock(mutex_);
  for (auto& [name, entries] : types_) {
    std::erase_if(entries, [worker](const Entry& entry) { return entry.worker.id() == worker; });
  }
  std::erase_if(types_, [](const auto& type) { return type.second.empty(); });
}

WorkerTable::Selection WorkerTable::Select(const std::string& actor, const Needs& needs) const {
  MutexLock lock(mutex_);
  const auto found = types_.find(TypeOfActor(actor));
  if (found == types_.end()) return {};
  const Entry* best = nullptr;
  std::tuple<bool, bool, uint64_t> best_rank;
  size_t fitting = 0;
  for (const Entry& entry : found->second) {
    const uint64_t id = entry.worker.id().value;
    if (std::ranges::count(needs.excluded, id) > 0) continue;
    const bool reads = SchemaVersionOf(entry.type) >= needs.schema_version;
    const bool handles =
        std::ranges::all_of(needs.methods, [&](const std::string* name) { return FindMethod(entry.type, *name); });
    if (reads && handles) ++fitting;
    // Rendezvous hashing: a worker that comes or goes moves only its own actors.
    const std::tuple rank(reads, handles, XXH3_64bits_withSeed(actor.data(), actor.size(), id));
    if (best != nullptr && rank <= best_rank) continue;
    best = &entry;
    best_rank = rank;
  }
  return best == nullptr ? Selection() : Selection{best->worker, fitting > 1};
}

bool WorkerTable::Has(std::string_view type) const {
  MutexLock lock(mutex_);
  return types_.contains(type);
}

std::vector<WorkerTable::Connection> WorkerTable::ConnectionsOf(std::string_view type) const {
  MutexLock lock(mutex_);
  const auto found = types_.find(type);
  if (found == types_.end()) return {};
  return {found->second.begin(), found->second.end()};
}

std::map<std::string, WorkerType> WorkerTable::Types() const {
  MutexLock lock(mutex_);
  std::map<std::string, WorkerType> types;
  for (const auto& [name, entries] : types_) types[name] = entries.back().type;
  return types;
}

}  // namespace troupe::durable
