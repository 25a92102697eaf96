#include "durable/actors/hosts/worker_table.h"

#include <xxhash.h>

#include <algorithm>
#include <utility>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/hosts/worker_host.h"
#include "durable/actors/hosts/worker_turns.h"

namespace troupe::durable {

const actor::v1::HostRequest::Method* FindMethod(const WorkerType& type, std::string_view name) {
  const auto method = std::ranges::find(type.methods(), name, &actor::v1::HostRequest::Method::name);
  return method == type.methods().end() ? nullptr : &*method;
}

uint32_t SchemaVersionOf(const WorkerType& type) { return std::max(type.schema_version(), 1U); }

void WorkerTable::Add(const Connection& connection) {
  MutexLock lock(mutex_);
  types_[connection.type.name()].push_back(std::make_shared<Connection>(connection));
}

void WorkerTable::Remove(ActorId worker) {
  MutexLock lock(mutex_);
  for (auto& [name, all] : types_) std::erase_if(all, [&](const auto& each) { return each->worker.id() == worker; });
  std::erase_if(types_, [](const auto& type) { return type.second.empty(); });
  stalled_.erase(worker.value);
}

void WorkerTable::SetStalled(ActorId worker, bool stalled) {
  MutexLock lock(mutex_);
  stalled_.erase(worker.value);
  if (stalled) stalled_.insert(worker.value);
}

std::vector<pb::StalledWorker> WorkerTable::Stalled() const {
  std::map<HostProcess, pb::StalledWorker> by_id;
  MutexLock lock(mutex_);
  for (const auto& [type, all] : types_) {
    for (const auto& each : all) {
      if (!stalled_.contains(each->worker.id().value)) continue;
      pb::StalledWorker& worker = by_id[each->worker.id().value];
      worker.set_node(node_);
      worker.set_client(each->client);
      worker.add_types(type);
    }
  }
  std::vector<pb::StalledWorker> stalled;
  stalled.reserve(by_id.size());
  for (auto& [id, worker] : by_id) stalled.push_back(std::move(worker));
  return stalled;
}

WorkerTable::Connections WorkerTable::ConnectionsOf(std::string_view type) const {
  MutexLock lock(mutex_);
  const auto found = types_.find(type);
  return found == types_.end() ? Connections() : found->second;
}

std::map<std::string, WorkerType> WorkerTable::Types() const {
  MutexLock lock(mutex_);
  std::map<std::string, WorkerType> types;
  for (const auto& [name, all] : types_) types[name] = all.back()->type;
  return types;
}

std::array<bool, 3> WorkerTable::FitOf(const Connection& entry, const pb::BatchNeeds& needs) const {
  return {SchemaVersionOf(entry.type) >= needs.schema_version(),
          std::ranges::all_of(needs.messages(), [&](const std::string& name) { return FindMethod(entry.type, name); }),
          !HasRefused(needs.refused_by(), node_, entry.worker.id().value)};
}

HostProcesses WorkerTable::Capable(const pb::BatchNeeds& needs) const {
  HostProcesses capable;
  for (const auto& each : ConnectionsOf(needs.type())) {
    if (needs.bound_to() != 0 && needs.bound_to() != each->worker.id().value) continue;
    if (FitOf(*each, needs) == std::array{true, true, true}) capable.push_back(each->worker.id().value);
  }
  return capable;
}

std::shared_ptr<const WorkerTable::Connection> WorkerTable::Closest(const std::string& actor,
                                                                    const pb::BatchNeeds& needs) const {
  const Connections all = ConnectionsOf(TypeOfActor(actor));
  // Rendezvous hashing: a worker that comes or goes moves only its own actors.
  return all.empty() ? nullptr : std::ranges::max(all, {}, [&](const auto& each) {
    return std::pair(FitOf(*each, needs), XXH3_64bits_withSeed(actor.data(), actor.size(), each->worker.id().value));
  });
}

absl::Status WorkerTable::RefusalOf(const pb::TurnBatch& batch, const pb::BatchNeeds& needs) const {
  const auto closest = Closest(batch.actor(), needs);
  if (closest != nullptr && !FitOf(*closest, needs).back()) return absl::OkStatus();
  absl::Status refusal = closest == nullptr ? absl::OkStatus() : CheckCapable(closest->type, batch);
  return refusal.ok() ? NoLiveHostError(batch.actor()) : refusal;
}

}  // namespace troupe::durable
