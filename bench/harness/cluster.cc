#include "bench/harness/cluster.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/time/clock.h"
#include "bench/harness/delayed_links.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "clients/cpp/placement_client.h"

namespace troupe {
namespace {

using StatusStub = cluster::v1::ClusterService::Stub;

constexpr absl::Duration kQueryTimeout = absl::Seconds(5);
constexpr absl::Duration kAdminTimeout = absl::Seconds(10);
constexpr absl::Duration kHealthTimeout = absl::Minutes(1);
constexpr absl::Duration kHealthInterval = absl::Milliseconds(20);

}  // namespace

ProcessCluster::~ProcessCluster() {
  for (const Node& node : nodes_) {
    if (node.process != nullptr) node.process->Kill();
  }
}

absl::Status ProcessCluster::AddProgram(const std::vector<std::string>& arguments, const std::string& log,
                                        std::string endpoint) {
  const auto start = [arguments, log](const Node&) { return NodeProcess::StartOther(arguments, log); };
  nodes_.push_back({.endpoint = std::move(endpoint), .start = start});
  return Restart(size() - 1);
}

absl::Status ProcessCluster::Restart(size_t node) {
  Stop(node);
  absl::StatusOr<std::unique_ptr<NodeProcess>> started = nodes_[node].start(nodes_[node]);
  if (!started.ok()) return started.status();
  nodes_[node].process = *std::move(started);
  return absl::OkStatus();
}

void ProcessCluster::SetFrozen(bool frozen) {
  for (const Node& node : nodes_) {
    if (node.process != nullptr) node.process->SetFrozen(frozen);
  }
}

absl::Status ProcessCluster::CheckRuns() {
  absl::Status status;
  for (const Node& node : nodes_) {
    if (node.process != nullptr) status.Update(node.process->CheckRuns());
  }
  return status;
}

absl::Status ProcessCluster::Await(const std::string& what, absl::Duration timeout, absl::Duration interval,
                                   const std::function<absl::Status()>& probe) {
  for (const absl::Time deadline = absl::Now() + timeout; !stop_; absl::SleepFor(interval)) {
    if (absl::Status runs = CheckRuns(); !runs.ok()) return runs;
    absl::Status status = probe();
    if (status.ok()) return status;
    if (absl::Now() < deadline) continue;
    return absl::DeadlineExceededError(
        absl::StrCat("waited ", absl::FormatDuration(timeout), " until ", what, ": ", status.message()));
  }
  return absl::CancelledError("interrupted");
}

std::vector<std::string> ProcessCluster::endpoints() const {
  std::vector<std::string> endpoints(size());
  std::ranges::transform(nodes_, endpoints.begin(), &Node::endpoint);
  return endpoints;
}

double ProcessCluster::Sum(double (*of)(pid_t)) const {
  double sum = 0;
  for (const Node& node : nodes_) sum += of(node.process->pid());
  return sum;
}

double ProcessCluster::Max(double (*of)(pid_t)) const {
  double most = 0;
  for (const Node& node : nodes_) most = std::max(most, of(node.process->pid()));
  return most;
}

absl::Status TroupeCluster::AddNodes(size_t count) {
  for (size_t i = 0; i < count; ++i) {
    NodeSettings settings{.name = absl::StrCat(setup_.name_prefix, ++started_), .flags = setup_.flags};
    for (std::string& flag : settings.flags) absl::StrReplaceAll({{"{name}", settings.name}}, &flag);
    if (nodes_.empty()) {
      settings.shards = setup_.shards;
    } else {
      settings.join = endpoint(0);
    }
    if (setup_.links != nullptr) {
      const absl::StatusOr<DelayedLinks::Route> route = setup_.links->AddRoute();
      if (!route.ok()) return route.status();
      settings.listen = route->target;
      settings.flags.insert(settings.flags.end(), {"--advertise=" + route->relay, "--http=127.0.0.1:0"});
    }
    const auto start = [this, settings](const Node& node) mutable {
      settings.listen = node.endpoint;
      return NodeProcess::Start(ProgramBesideThis(setup_.program), directory_, settings, stop_);
    };
    Node& node = nodes_.emplace_back(Node{.name = settings.name, .endpoint = settings.listen, .start = start});
    if (absl::Status started = Restart(size() - 1); !started.ok()) return started;
    node.endpoint = node.process->address();  // a restart keeps the port
  }
  return absl::OkStatus();
}

absl::Status TroupeCluster::StartHealthy() {
  const absl::Status started = AddNodes(kNodes);
  return started.ok() ? AwaitHealth() : started;
}

absl::Status TroupeCluster::StartBalanced(size_t nodes) {
  const absl::Status started = AddNodes(nodes);
  return started.ok() ? AwaitBalance() : started;
}

absl::Status TroupeCluster::Decommission(size_t node) {
  const Node leaving = std::move(nodes_[node]);
  nodes_.erase(nodes_.begin() + static_cast<ptrdiff_t>(node));
  cluster::v1::DecommissionNodeRequest request;
  request.set_name(leaving.name);
  const auto accepted = PlacementClient(endpoints(), setup_.admin).DecommissionNode(request, kAdminTimeout);
  return accepted.ok() ? AwaitBalance() : accepted.status();
}

absl::Status TroupeCluster::SplitTo(uint32_t shards, const std::function<void(uint32_t)>& on_poll) {
  PlacementClient client(endpoints(), setup_.admin);
  cluster::v1::ConfigurePlacementRequest request;
  request.set_shards(shards);
  if (absl::Status accepted = client.ConfigurePlacement(request, kAdminTimeout); !accepted.ok()) return accepted;
  return Await("the shards have split", absl::Minutes(10), absl::Milliseconds(100), [&] {
    const absl::StatusOr<cluster::v1::Placement> placement = client.GetPlacement(kAdminTimeout);
    if (!placement.ok()) return placement.status();
    on_poll(placement->shards());
    return placement->shards() == shards ? absl::OkStatus() : absl::UnavailableError(placement->split().description());
  });
}

template <typename Request, typename Response>
Response TroupeCluster::Query(size_t node,
                              grpc::Status (StatusStub::*method)(grpc::ClientContext*, const Request&, Response*)) {
  std::unique_ptr<StatusStub>& stub = stubs_[endpoint(node)];
  if (stub == nullptr) stub = std::make_unique<StatusStub>(ChannelFactory(setup_.admin).Connect(endpoint(node)));
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(absl::Now() + kQueryTimeout));
  Response response;
  if (!((*stub).*method)(&context, {}, &response).ok()) response.Clear();
  return response;
}

absl::Status TroupeCluster::CheckHealth() {
  const cluster::v1::GetStatusResponse status = Query(size() - 1, &StatusStub::GetStatus);
  if (status.nodes_may_fail() == 1) return absl::OkStatus();
  std::string text = absl::StrCat("the last node reports ", status.problems_size(), " problems");
  for (const auto& problem : status.problems()) absl::StrAppend(&text, "; ", problem.summary());
  return absl::UnavailableError(status.ByteSizeLong() == 0 ? "the last node does not answer" : text);
}

absl::Status TroupeCluster::AwaitHealth() {
  return Await("one node may fail", kHealthTimeout, kHealthInterval, [this] { return CheckHealth(); });
}

absl::Status TroupeCluster::FindLeaders() {
  const cluster::v1::GetShardMapResponse map = Query(0, &StatusStub::GetShardMap);
  std::set<size_t> leaders;
  for (const cluster::v1::Shard& shard : map.shards()) {
    const auto node = std::ranges::find(nodes_, shard.leader(), &Node::name);
    const size_t leader = node == nodes_.end() ? 0 : *leaders.insert(node - nodes_.begin()).first;
    for (uint32_t slot = shard.first_slot(); slot <= shard.last_slot() && slot < kSlots; ++slot) {
      leader_of_slot_[slot] = leader;
    }
  }
  return !leaders.empty() && leaders.size() == std::min<size_t>(size(), map.shards().size())
             ? absl::OkStatus()
             : absl::UnavailableError(absl::StrCat(leaders.size(), " do"));
}

absl::Status TroupeCluster::AwaitLeaders() {
  if (absl::Status healthy = AwaitHealth(); !healthy.ok()) return healthy;
  return Await("all nodes lead shards", kHealthTimeout, kHealthInterval, [this] { return FindLeaders(); });
}

absl::Status TroupeCluster::AwaitBalance(const std::function<void()>& on_poll) {
  const auto is_member = [](const cluster::v1::NodePlacement& node) {
    return node.state() != cluster::v1::NODE_PLACEMENT_STATE_REMOVED;
  };
  PlacementClient client(endpoints(), setup_.admin);
  replicas_placed_ = absl::InfiniteFuture();
  absl::Status status = Await("the cluster is balanced", absl::Minutes(3), absl::Milliseconds(50), [&] {
    on_poll();
    absl::StatusOr<cluster::v1::Placement> placement = client.GetPlacement(kAdminTimeout);
    if (!placement.ok()) return placement.status();
    placement_ = *std::move(placement);
    // A map that does not show the change yet has no moves either.
    const bool placed =
        placement_.moves().empty() && std::ranges::count_if(placement_.nodes(), is_member) == std::ssize(nodes_);
    replicas_placed_ = placed ? std::min(replicas_placed_, absl::Now()) : absl::InfiniteFuture();
    return placed && placement_.balanced() ? absl::OkStatus() : absl::UnavailableError("moves are pending");
  });
  if (!absl::IsDeadlineExceeded(status)) return status;
  return absl::DeadlineExceededError(absl::StrCat(status.message(), "; placement: ", placement_.ShortDebugString()));
}

}  // namespace troupe
