#include "tests/sim/sim_cluster.h"

#include <glog/logging.h>

#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe::sim {
namespace {

constexpr Duration kRequestTimeout = absl::Seconds(5);
constexpr Duration kSync = absl::Milliseconds(2);
constexpr Duration kSlowSync = absl::Milliseconds(20);

// The message as it arrives at the other end of a connection.
template <typename Message>
Message OverTheWire(const Message& message) {
  Message copy;
  copy.ParseFromString(message.SerializeAsString());
  return copy;
}

}  // namespace

SimCluster::SimCluster(uint64_t seed) : simulator_(seed), network_(simulator_) {
  // The nodes' own log lines would bury what a test says.
  FLAGS_minloglevel = google::FATAL;
}

SimCluster::~SimCluster() {
  for (auto& [name, machine] : machines_) machine.node.reset();
}

void SimCluster::Start(const std::string& name) {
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
  machine.executor = std::make_unique<DeterministicExecutor>(simulator_, machine.number);
  machine.transport = network_.NewTransport(AddressOf(name));
  std::vector<std::string> seeds = machine.memory.peers;
  for (const auto& [other, its_machine] : machines_) {
    const bool may_join = machine.number != 1 || machine.disks > 1;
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
      [this, name, usual = SyncOf(name)] { return name == slowest_disk ? 40 * kSync : usual; });
  if (!disk.ok()) {
    machine.refused = std::string(disk.status().message());
    machine.executor.reset();
    machine.transport.reset();
    return;
  }
  const NodeRun run{
      .name = name,
      .id = absl::StrCat(name, std::string(28 - name.size(), '0'), absl::Dec(machine.serial, absl::kZeroPad4)),
      .generation = machine.memory.generation};
  machine.node = std::make_unique<TroupeNode>(NodeIdentity{run, machine.memory.cluster_id, AddressOf(name)}, seeds,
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
                                                  .app = app,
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
                                                  .tls = tls});
  machine.ready = std::make_shared<bool>(false);
  machine.node->Ready(kStartTimeout).Then([ready = machine.ready](absl::Status status) { *ready = status.ok(); });
}

Duration SimCluster::SyncOf(const std::string& name) const {
  const bool is_slow = slow_disks && simulator_.StreamFor(absl::StrCat("speed of the disk of ", name)).PerMille(300);
  return is_slow ? kSlowSync : kSync;
}

std::vector<const MemoryDisk*> SimCluster::disks() const {
  std::vector<const MemoryDisk*> disks;
  for (const auto& [name, machine] : machines_) disks.push_back(machine.disk->content());
  return disks;
}

std::map<std::string, const MemoryDisk*> SimCluster::disks_by_node() const {
  std::map<std::string, const MemoryDisk*> disks;
  for (const auto& [name, machine] : machines_) disks[name] = machine.disk->content();
  return disks;
}

bool SimCluster::ready(const std::string& name) { return up(name) && *machines_[name].ready; }

void SimCluster::Isolate(const std::string& name) {
  for (const auto& [other, machine] : machines_) {
    network_.Cut(AddressOf(name), AddressOf(other));
    network_.Cut(AddressOf(other), AddressOf(name));
  }
}

std::string SimCluster::Members(const std::string& name) {
  static constexpr const char* kStates[] = {"alive", "suspect", "dead", "left"};
  if (!up(name)) return "";
  std::vector<std::string> members;
  for (const swim::Member& member : machines_[name].node->members()) {
    members.push_back(absl::StrCat(member.node.name, " ", kStates[static_cast<int>(member.state)]));
  }
  return absl::StrJoin(members, ", ");
}

bool SimCluster::AwaitMembers(const std::vector<std::string>& nodes, const std::string& view, Duration limit) {
  return simulator_.RunUntil(
      [&] {
        for (const std::string& node : nodes) {
          if (Members(node) != view) return false;
        }
        return true;
      },
      limit);
}

TroupeNode& SimCluster::ReadyNode(const std::string& name) {
  Machine& machine = machines_[name];
  simulator_.RunUntil([&] { return *machine.ready; }, kStartTimeout);
  return *machine.node;
}

void SimCluster::Kill(const std::string& name) {
  if (!up(name)) return;
  Machine& machine = machines_[name];
  machine.node.reset();
  machine.executor.reset();
  machine.transport.reset();
  Random random = simulator_.StreamFor(absl::StrCat("crash of ", name, " run ", machine.run));
  machine.disk->Crash(random);
}

void SimCluster::Replace(const std::string& name) {
  Machine& machine = machines_[name];
  CHECK(machine.node == nullptr);
  machine.serial = machine.disks++;
  machine.disk->Wipe();
  machine.memory.cluster_id.clear();
  machine.memory.generation = 0;
  machine.memory.format = kOldestClusterVersion;
}

void SimCluster::Wipe(const std::string& name) {
  Machine& machine = machines_.at(name);
  machine.detached.push_back({.serial = machine.disks++, .disk = make_disk()});
  Remount(name, machine.detached.size() - 1);
}

void SimCluster::Remount(const std::string& name, size_t which) {
  Kill(name);
  Machine& machine = machines_.at(name);
  std::swap<Volume>(machine, machine.detached.at(which));
}

std::vector<const MemoryDisk*> SimCluster::detached(const std::string& name) const {
  std::vector<const MemoryDisk*> disks;
  for (const Volume& volume : machines_.at(name).detached) disks.push_back(volume.disk->content());
  return disks;
}

void SimCluster::FailDisk(const std::string& name) {
  if (!up(name)) return;
  Machine& machine = machines_[name];
  Random random = simulator_.StreamFor(absl::StrCat("disk of ", name, " run ", machine.run));
  machine.disk->Fail(random);
}

bool SimCluster::up(const std::string& name) const {
  auto machine = machines_.find(name);
  return machine != machines_.end() && machine->second.node != nullptr;
}

TroupeNode* SimCluster::node(const std::string& name) { return machines_[name].node.get(); }

absl::StatusOr<kv::v1::SetResponse> SimCluster::Set(const std::string& node, const std::string& key,
                                                    const std::string& value) {
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value(value);
  std::optional<absl::StatusOr<kv::v1::SetResponse>> answer;
  ReadyNode(node).kv().Set(OverTheWire(request), kRequestTimeout, [&](auto response) { answer = response; });
  simulator_.RunUntil([&] { return answer.has_value(); }, 2 * kRequestTimeout);
  return *answer;
}

std::string SimCluster::Get(const std::string& node, const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  std::optional<absl::StatusOr<kv::v1::GetResponse>> answer;
  ReadyNode(node).kv().Get(OverTheWire(request), kRequestTimeout, [&](auto response) { answer = response; });
  simulator_.RunUntil([&] { return answer.has_value(); }, 2 * kRequestTimeout);
  if (!answer->ok()) return absl::StrCat("<", absl::StatusCodeToString(answer->status().code()), ">");
  return (*answer)->value();
}

int SimCluster::snapshots(const std::string& name) {
  int count = 0;
  // The first states of a node are numbered from 1, one for each copy.
  for (const auto& [shard, copy] : MemoryLogStore(machines_[name].disk->content()->logs).Copies()) {
    count += copy.state > StateId(shards + 1);
  }
  return count;
}

int SimCluster::NodesMayFail(const std::string& node) {
  std::optional<absl::StatusOr<cluster::v1::GetStatusResponse>> answer;
  ReadyNode(node).cluster_service().GetStatus({}, kRequestTimeout, [&](auto response) { answer = response; });
  simulator_.RunUntil([&] { return answer.has_value(); }, 2 * kRequestTimeout);
  return answer->ok() ? static_cast<int>((*answer)->nodes_may_fail()) : -1;
}

std::vector<Operation> SimCluster::Run(const Plan& plan) {
  const Instant start = simulator_.Now();
  size_t to_come = plan.size();
  for (const PlanLine& line : plan) {
    simulator_.At(start + line.at, /*node=*/0, Simulator::Kind::kEvent, [this, &line, &to_come] {
      --to_come;
      Do(line);
    });
  }
  simulator_.RunUntil([&] { return to_come == 0 && outstanding_ == 0; }, absl::Hours(24));
  return std::exchange(operations_, {});
}

void SimCluster::Do(const PlanLine& line) {
  if (const auto added = verbs.find(line.verb); added != verbs.end()) return added->second(line);
  if (line.verb == "start") return Start(line.node);
  if (line.verb == "kill") return Kill(line.node);
  if (line.verb == "fail-disk") return FailDisk(line.node);
  if (line.verb == "wipe") return Wipe(line.node);
  if (line.verb == "remount") return Remount(line.node);
  if (line.verb == "isolate") return Isolate(line.node);
  if (line.verb == "heal") return Heal();
  if (line.verb == "freeze") return Freeze(line.node, DurationOf(line));
  if (!machines_.contains(line.node)) return;  // it has never been started
  ++outstanding_;
  Machine& machine = machines_[line.node];
  Finish finish = [this, line, called = simulator_.Now(), run = machine.run](Operation answer) {
    const Machine& machine = machines_[line.node];
    answer.line = line;
    answer.called = called;
    answer.returned = simulator_.Now();
    // Kill answers the requests under way as the node is destroyed. A real process would have answered none of these.
    answer.cut_off = machine.node == nullptr || machine.run != run;
    simulator_.Note(machine.number, HashOf(absl::StrCat(PrintPlan({line}), answer.status.raw_code(), answer.result)));
    returned(answer);
    operations_.push_back(std::move(answer));
    --outstanding_;
  };
  if (machine.node == nullptr) return finish({.status = absl::UnavailableError("connection refused")});
  Request(*machine.node, line, std::move(finish));
}

// What the answers of kv.v1 have in common.
template <typename Response>
Operation SimCluster::AnswerOf(const absl::StatusOr<Response>& response) {
  if (!response.ok()) return {.status = response.status()};
  return {.status = absl::OkStatus(), .shard = response->shard(), .revision = response->revision()};
}

void SimCluster::Request(TroupeNode& node, const PlanLine& line, Finish finish) {
  const std::string& key = line.arguments[0];
  if (line.verb == "get" || line.verb == "exists") {
    kv::v1::GetRequest request;
    request.set_key(key);
    node.kv().Get(OverTheWire(request), kRequestTimeout, [finish](absl::StatusOr<kv::v1::GetResponse> response) {
      Operation answer = AnswerOf(response);
      if (response.ok()) answer.version = response->version(), answer.result = OverTheWire(*response).value();
      finish(std::move(answer));
    });
  } else if (line.verb == "del") {
    kv::v1::DeleteRequest request;
    request.set_key(key);
    node.kv().Delete(OverTheWire(request), kRequestTimeout,
                     [finish](const absl::StatusOr<kv::v1::DeleteResponse>& response) { finish(AnswerOf(response)); });
  } else if (line.verb == "list") {
    kv::v1::ListRequest request;
    request.set_prefix(key);
    node.kv().List(OverTheWire(request), kRequestTimeout, [finish](absl::StatusOr<kv::v1::ListResponse> response) {
      std::vector<std::string> entries;
      const kv::v1::ListResponse page = OverTheWire(response.value_or(kv::v1::ListResponse()));
      for (const kv::v1::Entry& entry : page.entries()) {
        entries.push_back(absl::StrCat(entry.key(), "=", entry.value()));
      }
      finish({.status = response.status(), .result = absl::StrJoin(entries, " ")});
    });
  } else {
    kv::v1::SetRequest request;
    request.set_key(key);
    request.set_value(line.arguments.back());
    if (line.verb == "set-ttl") request.set_ttl_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(DurationOf(line))));
    if (line.verb == "cas") request.mutable_condition()->set_value(line.arguments[1]);
    node.kv().Set(OverTheWire(request), kRequestTimeout, [finish](absl::StatusOr<kv::v1::SetResponse> response) {
      Operation answer = AnswerOf(response);
      if (response.ok()) answer.version = response->version();
      finish(std::move(answer));
    });
  }
}

}  // namespace troupe::sim
