#include "server/testing/sim_machines.h"

#include <glog/logging.h>

#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/virtual_runtime.h"
#include "support/invariants.h"

namespace troupe::sim {
namespace {

constexpr Duration kSync = absl::Milliseconds(2);
constexpr Duration kSlowSync = absl::Milliseconds(20);
// A real node waits for its cluster without a limit, and becomes ready whenever that returns.
constexpr Duration kMaxWaitForCluster = absl::Hours(24);

}  // namespace

SimMachines::SimMachines(uint64_t seed) : simulator_(seed), network_(simulator_) {
  Invariants::Enable();
  // The nodes' own log lines would bury what a test says.
  FLAGS_minloglevel = google::FATAL;
}

void SimMachines::DestroyNodes() {
  for (auto& [name, machine] : machines_) machine.node.reset();
}

void SimMachines::Start(const std::string& name) {
  auto [entry, is_new] = machines_.try_emplace(name);
  Machine& machine = entry->second;
  if (is_new) {
    machine.number = static_cast<uint32_t>(machines_.size());
    machine.disk = make_disk();
    if (machine.number == 1) {
      machine.memory.cluster_id = std::string(32, 'c');
      machine.memory.format = founding_format;
      machine.disk->Found(shards);
    }
  }
  if (machine.node != nullptr) return;
  ++machine.run;
  ++machine.memory.generation;
  machine.refused.clear();
  // Each run has its own random stream: what the first run draws must not shift what the second draws.
  const Random random = simulator_.StreamFor(absl::StrCat(name, " run ", machine.run));
  machine.executor = std::make_unique<DeterministicExecutor>(simulator_, machine.number, executor_options);
  machine.transport = network_.NewTransport(AddressOf(name));
  std::vector<std::string> seeds = machine.memory.peers;
  for (const auto& [other, its_machine] : machines_) {
    if (!machine.original.empty() && !its_machine.original.empty() && other != name) seeds.push_back(AddressOf(other));
    if (!machine.original.empty() || !its_machine.original.empty()) continue;
    const bool may_join = (machine.number != 1 || machine.disks > 1) && !machine.memory.without_join;
    if (may_join && other != name && (its_machine.number == 1 || machine.disks > 1 || joins_any_node))
      seeds.push_back(AddressOf(other));
  }
  // A simulated process cannot end in the middle of its own turn, so it ends right after, before anything else happens
  // to it.
  auto end = [this, name] {
    simulator_.At(simulator_.Now(), /*node=*/0, Simulator::Kind::kEvent, [this, name] { Kill(name); });
  };
  const absl::StatusOr<Disk> disk = machine.disk->Open(
      *machine.executor, random.Split("disk"),
      [end, &machine](const absl::Status& why) {
        // A disk that has failed may be well after a restart, but not one that has lost something.
        if (absl::IsDataLoss(why)) machine.refused = std::string(why.message());
        end();
      },
      [this, name, usual = SyncOf(name)] {
        if (sync_times.contains(name)) return 2 * sync_times[name] + absl::Microseconds(1);
        return name == slowest_disk ? 40 * kSync : usual;
      });
  if (!disk.ok()) {
    machine.refused = std::string(disk.status().message());
    machine.executor.reset();
    machine.transport.reset();
    return;
  }
  if (on_open) on_open(name, *disk);
  machine.open_disk.emplace(*disk);
  machine.rooms.clear();
  LookAtDisk(name);  // as a real node does before it starts
  const std::string& node_name = machine.original.empty() ? name : machine.original;
  const NodeRun run{.name = node_name,
                    .id = absl::StrCat(node_name, std::string(28 - node_name.size(), '0'),
                                       absl::Dec(machine.serial, absl::kZeroPad4)),
                    .generation = machine.memory.generation};
  const uint32_t version = gossiped_versions.contains(name) ? gossiped_versions.at(name) : kNewestClusterVersion;
  machine.node =
      std::make_unique<TroupeNode>(NodeIdentity{run, machine.memory.cluster_id, AddressOf(name)}, seeds,
                                   NodeFacts{.version = "simulated", .started = simulator_.Now()},
                                   Env{.executor = *machine.executor,
                                       .random = random,
                                       .transport = *machine.transport,
                                       .memory = machine.memory,
                                       .disk = *disk,
                                       .refused =
                                           [end, &machine](const absl::Status& why) {
                                             machine.refused = std::string(why.message());
                                             end();
                                           },
                                       .shards = shards,
                                       .max_log_bytes = max_log_bytes,
                                       .snapshot_rate = snapshot_rate,
                                       .look_at_disk = [this, name](Measurement) { return LookAtDisk(name); },
                                       .app = app_of(name),
                                       .placement = placement(name),
                                       .format = machine.memory.format,
                                       .save_format =
                                           [&machine](uint32_t format) {
                                             machine.memory.format = format;
                                             return absl::OkStatus();
                                           },
                                       .decommissioned =
                                           [end, &machine] {
                                             machine.left = true;
                                             end();
                                           },
                                       .budget = budget,
                                       .tls = tls,
                                       .probation = machine.memory.probation,
                                       .save_probation =
                                           [&machine](const Probation& probation) {
                                             machine.memory.probation = probation;
                                             return absl::OkStatus();
                                           },
                                       .gossiped_version = version});
  machine.ready = std::make_shared<bool>(false);
  machine.node->Ready(kMaxWaitForCluster).Then([ready = machine.ready](absl::Status status) { *ready = status.ok(); });
}

DiskRoom SimMachines::LookAtDisk(const std::string& name) {
  if (!disk_capacities.contains(name)) return disk_rooms[name];
  Machine& machine = machines_.at(name);
  DiskUse use{.total = disk_capacities.at(name)};
  for (const auto& [state, content] : machine.disk->content()->states->now().states) use.stored += content.Size().bytes;
  use.free = use.total - std::min(use.total, use.stored);
  std::vector<troupe::Volume> volumes = {{.use = use, .holds_states = true}};
  const VolumeSpace space = AssessVolumes(volumes, disk_reserve, machine.rooms);
  if (!hides_free_space) machine.open_disk->space->SetVolumes(space);
  return space.room;
}

Duration SimMachines::SyncOf(const std::string& name) const {
  const bool is_slow = slow_disks && simulator_.StreamFor(absl::StrCat("speed of the disk of ", name)).PerMille(300);
  return is_slow ? kSlowSync : kSync;
}

std::vector<const MemoryDisk*> SimMachines::disks() const {
  std::vector<const MemoryDisk*> disks;
  disks.reserve(machines_.size());
  for (const auto& [name, machine] : machines_) disks.push_back(machine.disk->content());
  return disks;
}

std::map<std::string, const MemoryDisk*> SimMachines::disks_by_node() const {
  std::map<std::string, const MemoryDisk*> disks;
  for (const auto& [name, machine] : machines_) disks[name] = machine.disk->content();
  return disks;
}

bool SimMachines::ready(const std::string& name) { return up(name) && *machines_[name].ready; }

void SimMachines::SetRoundTrip(Duration round_trip) {
  network_.model().delay_min = LinkModel().delay_min + round_trip / 2;
  network_.model().delay_max = LinkModel().delay_max + round_trip / 2;
}

void SimMachines::Isolate(const std::string& name) {
  for (const auto& [other, machine] : machines_) {
    network_.Cut(AddressOf(name), AddressOf(other));
    network_.Cut(AddressOf(other), AddressOf(name));
  }
}

void SimMachines::Kill(const std::string& name) {
  if (!up(name)) return;
  Machine& machine = machines_[name];
  machine.node.reset();
  machine.executor.reset();
  machine.transport.reset();
  Random random = simulator_.StreamFor(absl::StrCat("crash of ", name, " run ", machine.run));
  machine.disk->Crash(random);
}

void SimMachines::Replace(const std::string& name) {
  Machine& machine = machines_[name];
  CHECK(machine.node == nullptr);
  machine.serial = machine.disks++;
  machine.disk->Wipe();
  machine.memory.cluster_id.clear();
  machine.memory.generation = 0;
  machine.memory.format = kOldestClusterVersion;
}

void SimMachines::Wipe(const std::string& name) {
  Machine& machine = machines_.at(name);
  machine.detached.push_back({.serial = machine.disks++, .disk = make_disk()});
  Remount(name, machine.detached.size() - 1);
}

void SimMachines::WipeAndForgetJoin(const std::string& name) {
  Wipe(name);
  Machine& machine = machines_.at(name);
  machine.memory.cluster_id = std::string(32, 'd');
  machine.memory.format = founding_format;
  machine.memory.probation = Probation::Begin();
  machine.memory.without_join = true;
  machine.disk->Found(shards);
}

void SimMachines::Remount(const std::string& name, size_t which) {
  Kill(name);
  Machine& machine = machines_.at(name);
  std::swap<Volume>(machine, machine.detached.at(which));
}

SimMachines::Volume SimMachines::CopyOf(const std::string& name) {
  const Machine& machine = machines_.at(name);
  Random random = simulator_.StreamFor(absl::StrCat("snapshot of ", name, " at ", simulator_.Now().nanos()));
  Volume copy{.serial = machine.serial, .memory = machine.memory, .disk = machine.disk->Copy(random)};
  CHECK(copy.disk != nullptr) << "only disks in memory can be copied";
  return copy;
}

size_t SimMachines::Snapshot(const std::string& name) {
  std::vector<Volume>& detached = machines_.at(name).detached;
  detached.push_back(CopyOf(name));
  return detached.size() - 1;
}

void SimMachines::Clone(const std::string& name, const std::string& clone) {
  Kill(clone);
  Machine& machine = machines_[clone];
  if (machine.number == 0) machine.number = static_cast<uint32_t>(machines_.size());
  machine.original = name;
  static_cast<Volume&>(machine) = CopyOf(name);
}

std::vector<const MemoryDisk*> SimMachines::detached(const std::string& name) const {
  std::vector<const MemoryDisk*> disks;
  for (const Volume& volume : machines_.at(name).detached) disks.push_back(volume.disk->content());
  return disks;
}

void SimMachines::FailDisk(const std::string& name) {
  if (!up(name)) return;
  Machine& machine = machines_[name];
  Random random = simulator_.StreamFor(absl::StrCat("disk of ", name, " run ", machine.run));
  machine.disk->Fail(random);
}

bool SimMachines::up(const std::string& name) const {
  auto machine = machines_.find(name);
  return machine != machines_.end() && machine->second.node != nullptr;
}

TroupeNode* SimMachines::node(const std::string& name) { return machines_[name].node.get(); }

}  // namespace troupe::sim
