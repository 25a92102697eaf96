#include "durable/actors/hosts/worker_table.h"

#include <xxhash.h>

#include <algorithm>
#include <tuple>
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

std::array<bool, 3> WorkerTable::FitOf(const Entry& entry, const pb::BatchNeeds& needs) const {
  return {entry.schema_version >= needs.schema_version(),
          std::ranges::all_of(needs.messages(), [&](const std::string& name) { return FindMethod(entry.type, name); }),
          !HasRefused(needs.refused_by(), node_, entry.worker.id().value)};
}

HostProcesses WorkerTable::Capable(const pb::BatchNeeds& needs) const {
  MutexLock lock(mutex_);
  const auto found = types_.find(needs.type());
  if (found == types_.end()) return {};
  HostProcesses capable;
  for (const Entry& entry : found->second) {
    const HostProcess id = entry.worker.id().value;
    if (needs.bound_to() != 0 && needs.bound_to() != id) continue;
    if (FitOf(entry, needs) == std::array{true, true, true}) capable.push_back(id);
  }
  return capable;
}

const WorkerTable::Entry* WorkerTable::Closest(const std::string& actor, const pb::BatchNeeds& needs) const {
  const auto found = types_.find(TypeOfActor(actor));
  if (found == types_.end()) return nullptr;
  // Rendezvous hashing: a worker that comes or goes moves only its own actors.
  return &*std::ranges::max_element(found->second, {}, [&](const Entry& entry) {
    return std::pair(FitOf(entry, needs), XXH3_64bits_withSeed(actor.data(), actor.size(), entry.worker.id().value));
  });
}

Address<WorkerHost> WorkerTable::Select(const std::string& actor, const pb::BatchNeeds& needs) const {
  MutexLock lock(mutex_);
  const Entry* const closest = Closest(actor, needs);
  return closest == nullptr ? Address<WorkerHost>() : closest->worker;
}

absl::Status WorkerTable::RefusalOf(const pb::TurnBatch& batch, const pb::BatchNeeds& needs) const {
  MutexLock lock(mutex_);
  const Entry* const closest = Closest(batch.actor(), needs);
  if (closest != nullptr && !FitOf(*closest, needs).back()) return absl::OkStatus();
  absl::Status refusal = closest == nullptr ? absl::OkStatus() : CheckCapable(closest->type, batch);
  return refusal.ok() ? NoLiveHostError(batch.actor()) : refusal;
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
