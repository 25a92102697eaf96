#include "tests/sim/harness/sim_cluster.h"

#include <glog/logging.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/sim/harness/split_driver.h"

namespace troupe::sim {
namespace {

constexpr Duration kRequestTimeout = absl::Seconds(5);

// The message as it arrives at the other end of a connection.
template <typename Message>
Message OverTheWire(const Message& message) {
  Message copy;
  (void)copy.ParseFromString(message.SerializeAsString());
  return copy;
}

// A broken invariant aborts the program before the test can name its seed, which a search of many seeds must tell.
void NameSeedOnCrash(uint64_t seed) {
  if (std::getenv("TROUPE_SEED_OFFSET") == nullptr) return;
  static char line[80];
  static int length = 0;
  length = std::snprintf(line, sizeof line, "crashed in the simulation of seed %s\n", std::to_string(seed).c_str());
  for (const int number : {SIGABRT, SIGSEGV}) {
    std::signal(number, [](int received) {
      [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, line, length);
      std::signal(received, SIG_DFL);
      std::raise(received);
    });
  }
}

}  // namespace

bool ClustersStartSplit() { return std::getenv("TROUPE_START_SPLIT") != nullptr; }

SimCluster::SimCluster(uint64_t seed) : SimMachines(seed) { NameSeedOnCrash(seed); }

SimCluster::~SimCluster() { DestroyNodes(); }

void SimCluster::Start(const std::string& name) {
  if (up(name)) return;
  const bool starts_split = ClustersStartSplit() && disks().empty() && placement(name).awaited_nodes <= 1;
  if (starts_split) shards = 3;
  SimMachines::Start(name);
  CHECK(!starts_split || SplitTo(5));
}

SplitDriver& SimCluster::split_driver() {
  if (split_driver_ == nullptr) split_driver_ = std::make_unique<SplitDriver>(*this);
  return *split_driver_;
}

void SimCluster::RequestShards(int count) { split_driver().Request(count); }

bool SimCluster::AwaitShards(int count, Duration limit) {
  RequestShards(count);
  const std::string wrong = AwaitSplits(limit, /*starts_nodes=*/false);
  if (!wrong.empty()) std::cerr << wrong << "\n";
  return wrong.empty();
}

bool SimCluster::SplitTo(int count) { return AwaitShards(count); }

void SimCluster::SplitAtRandom(Duration length) {
  Random random = simulator().StreamFor("splits");
  if (random.Below(3) == 0) return;
  for (uint64_t left = 1 + random.Below(shards); left > 0; --left) {
    simulator().At(simulator().Now() + length * random.Below(1000) / 1000, /*node=*/0, Simulator::Kind::kEvent,
                   [this] { RequestShards(split_driver().wanted() + 1); });
  }
}

// A view that a fault has orphaned keeps its shard for a minute.
std::string SimCluster::FinishSplits() { return AwaitSplits(absl::Minutes(2), /*starts_nodes=*/true); }

std::string SimCluster::CheckSplits() {
  SplitDriver& driver = split_driver();
  return driver.violation().empty() ? driver.Unfinished() : driver.violation();
}

std::string SimCluster::AwaitSplits(Duration limit, bool starts_nodes) {
  const Instant deadline = simulator().Now() + limit;
  while (!CheckSplits().empty() && split_driver().violation().empty() && simulator().Now() < deadline) {
    for (const auto& [name, disk] : disks_by_node()) {
      if (starts_nodes) Do({.node = name, .verb = "start"});
    }
    simulator().RunFor(absl::Milliseconds(100));
  }
  return CheckSplits();
}

ShardMap SimCluster::shard_map() { return disks().empty() ? ShardMap::Founding(shards) : split_driver().Newest(); }

std::string SimCluster::Members(const std::string& name) {
  static constexpr const char* kStates[] = {"alive", "suspect", "dead", "left"};
  if (!up(name)) return "";
  std::vector<std::string> members;
  for (const swim::Member& member : node(name)->members()) {
    members.push_back(absl::StrCat(member.node.name, " ", kStates[static_cast<int>(member.state)]));
  }
  return absl::StrJoin(members, ", ");
}

bool SimCluster::AwaitMembers(const std::vector<std::string>& nodes, const std::string& view, Duration limit) {
  return simulator().RunUntil(
      [&] {
        for (const std::string& node : nodes) {
          if (Members(node) != view) return false;
        }
        return true;
      },
      limit);
}

TroupeNode& SimCluster::ReadyNode(const std::string& name) {
  simulator().RunUntil([&] { return ready(name); }, kStartTimeout);
  return *node(name);
}

absl::StatusOr<kv::v1::SetResponse> SimCluster::Set(const std::string& node, const std::string& key,
                                                    const std::string& value) {
  kv::v1::SetRequest request;
  request.set_key(key);
  request.set_value(value);
  std::optional<absl::StatusOr<kv::v1::SetResponse>> answer;
  ReadyNode(node).kv().Set(OverTheWire(request), kRequestTimeout, [&](auto response) { answer = response; });
  simulator().RunUntil([&] { return answer.has_value(); }, 2 * kRequestTimeout);
  return *answer;
}

std::string SimCluster::Get(const std::string& node, const std::string& key) {
  kv::v1::GetRequest request;
  request.set_key(key);
  std::optional<absl::StatusOr<kv::v1::GetResponse>> answer;
  ReadyNode(node).kv().Get(OverTheWire(request), kRequestTimeout, [&](auto response) { answer = response; });
  simulator().RunUntil([&] { return answer.has_value(); }, 2 * kRequestTimeout);
  if (!answer->ok()) return absl::StrCat("<", absl::StatusCodeToString(answer->status().code()), ">");
  return (*answer)->value();
}

int SimCluster::snapshots(const std::string& name) {
  int count = 0;
  // The first states of a node are numbered from 1, one for each copy.
  for (const auto& [shard, copy] : MemoryLogStore(disks_by_node().at(name)->logs).Copies()) {
    count += copy.state > StateId(shards + 1);
  }
  return count;
}

int SimCluster::NodesMayFail(const std::string& node) {
  std::optional<absl::StatusOr<cluster::v1::GetStatusResponse>> answer;
  ReadyNode(node).cluster_service().GetStatus({}, kRequestTimeout, [&](auto response) { answer = response; });
  simulator().RunUntil([&] { return answer.has_value(); }, 2 * kRequestTimeout);
  return answer->ok() ? static_cast<int>((*answer)->nodes_may_fail()) : -1;
}

absl::Status SimCluster::RaiseNumberFloor(uint64_t floor) {
  cluster::v1::ConfigurePlacementRequest request;
  request.set_number_floor(floor);
  absl::Status status = absl::DeadlineExceededError("no answer");
  ReadyNode("n1").placement_service().ConfigurePlacement(request, kRequestTimeout,
                                                         [&](const auto& response) { status = response.status(); });
  simulator().RunFor(kRequestTimeout + absl::Seconds(1));
  return status;
}

std::vector<Operation> SimCluster::Run(const Plan& plan) {
  if (ClustersStartSplit() && disks().empty()) Start("n1");
  const Instant start = simulator().Now();
  size_t to_come = plan.size();
  for (const PlanLine& line : plan) {
    simulator().At(start + line.at, /*node=*/0, Simulator::Kind::kEvent, [this, &line, &to_come] {
      --to_come;
      Do(line);
    });
  }
  simulator().RunUntil([&] { return to_come == 0 && outstanding_ == 0; }, absl::Hours(24));
  return std::exchange(operations_, {});
}

void SimCluster::Do(const PlanLine& line) {
  if (const auto added = verbs.find(line.verb); added != verbs.end()) return added->second(line);
  if (line.verb == "start") return Start(line.node);
  if (line.verb == "kill") return Kill(line.node);
  if (line.verb == "fail-disk") return FailDisk(line.node);
  if (line.verb == "wipe") return Wipe(line.node);
  if (line.verb == "remount") return Remount(line.node);
  if (line.verb == "snapshot") return static_cast<void>(Snapshot(line.node));
  if (line.verb == "clone") return Clone(line.node, "clone-" + line.node);
  if (line.verb == "isolate") return Isolate(line.node);
  if (line.verb == "heal") return Heal();
  if (line.verb == "freeze") return Freeze(line.node, DurationOf(line));
  if (number(line.node) == 0) return;  // it has never been started
  ++outstanding_;
  Finish finish = [this, line, called = simulator().Now(), run = runs(line.node)](Operation answer) {
    answer.line = line;
    answer.called = called;
    answer.returned = simulator().Now();
    // Kill answers the requests under way as the node is destroyed. A real process would have answered none of these.
    answer.cut_off = !up(line.node) || runs(line.node) != run;
    simulator().Note(number(line.node),
                     HashOf(absl::StrCat(PrintPlan({line}), answer.status.raw_code(), answer.result)));
    returned(answer);
    operations_.push_back(std::move(answer));
    --outstanding_;
  };
  if (!up(line.node)) return finish({.status = absl::UnavailableError("connection refused")});
  Request(*node(line.node), line, std::move(finish));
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
