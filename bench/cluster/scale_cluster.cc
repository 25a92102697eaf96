#include "bench/cluster/scale_cluster.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "bench/harness/machine.h"
#include "clients/cpp/client.h"
#include "clients/cpp/placement_client.h"

namespace troupe {
namespace {

constexpr absl::Duration kAdminTimeout = absl::Seconds(10);
constexpr absl::Duration kBalanceTimeout = absl::Minutes(3);
constexpr absl::Duration kPollInterval = absl::Milliseconds(50);
constexpr double kMibPerMegabyte = 1e6 / (1 << 20);

// The replicas that an event such as "begins to move from n1, n2, n3 to n1, n2, n4" creates. The map group is left out.
int NewReplicasIn(const KvApi::EventView& event) {
  absl::string_view text = event.text;
  if (!absl::StartsWith(event.subject, "shard/") || !absl::ConsumePrefix(&text, "begins to move from ")) return 0;
  const std::pair<std::string, std::string> sides = absl::StrSplit(text, " to ");
  const std::set<std::string> before = absl::StrSplit(sides.first, ", ");
  const std::set<std::string> after = absl::StrSplit(sides.second, ", ");
  return static_cast<int>(
      std::ranges::count_if(after, [&](const std::string& name) { return !before.contains(name); }));
}

absl::StatusOr<int> CountMovesSince(Client& client, std::string page_token) {
  int moves = 0;
  while (true) {
    const absl::StatusOr<KvApi::EventPage> page = client.ListEvents({.page_token = page_token}, kAdminTimeout);
    if (!page.ok()) return page.status();
    if (!page->unreachable_nodes.empty()) {
      return absl::UnavailableError(
          absl::StrCat("cannot count the moves: no events from ", page->unreachable_nodes[0]));
    }
    if (page->events.empty()) return moves;
    for (const KvApi::EventView& event : page->events) moves += NewReplicasIn(event);
    page_token = page->next_page_token;
  }
}

}  // namespace

absl::Status ScaleCluster::Start(int nodes) {
  for (int i = 0; i < nodes; ++i) {
    if (absl::Status started = StartNode(); !started.ok()) return started;
  }
  return AwaitBalance();
}

absl::StatusOr<int> ScaleCluster::AddNode() {
  Client client(endpoints(), setup_.admin);
  const absl::StatusOr<KvApi::EventPage> before = client.ListEvents({.page_size = 1}, kAdminTimeout);
  if (!before.ok()) return before.status();
  memory_.clear();
  SampleMemory();
  if (absl::Status started = StartNode(); !started.ok()) return started;
  if (absl::Status balanced = AwaitBalance(); !balanced.ok()) return balanced;
  return CountMovesSince(client, before->next_page_token);
}

absl::Status ScaleCluster::Decommission(const std::string& name) {
  cluster::v1::DecommissionNodeRequest request;
  request.set_name(name);
  const std::unique_ptr<NodeProcess> leaving = std::move(nodes_.extract(name).mapped());
  absl::Status accepted = PlacementClient(endpoints(), setup_.admin).DecommissionNode(request, kAdminTimeout).status();
  if (!accepted.ok()) return accepted;
  memory_.clear();
  return AwaitBalance();
}

std::vector<std::string> ScaleCluster::endpoints() const {
  std::vector<std::string> addresses;
  addresses.reserve(nodes_.size());
  for (const auto& [name, node] : nodes_) addresses.push_back(node->address());
  return addresses;
}

std::vector<pid_t> ScaleCluster::pids() const {
  std::vector<pid_t> pids;
  pids.reserve(nodes_.size());
  for (const auto& [name, node] : nodes_) pids.push_back(node->pid());
  return pids;
}

absl::Status ScaleCluster::CheckRuns() {
  for (const auto& [name, node] : nodes_) {
    if (absl::Status runs = node->CheckRuns(); !runs.ok()) return runs;
  }
  return absl::OkStatus();
}

absl::Status ScaleCluster::StartNode() {
  NodeSettings settings{.name = absl::StrCat(setup_.name_prefix, ++started_)};
  if (setup_.flags) settings.flags = setup_.flags(settings.name);
  if (nodes_.empty()) {
    settings.shards = shards_;
  } else {
    settings.join = endpoints().front();
  }
  absl::StatusOr<std::unique_ptr<NodeProcess>> node =
      NodeProcess::Start(ProgramBesideThis("troupe-node"), directory_, settings, stop_);
  if (!node.ok()) return node.status();
  nodes_[settings.name] = *std::move(node);
  return absl::OkStatus();
}

absl::Status ScaleCluster::AwaitBalance() {
  const auto is_member = [](const cluster::v1::NodePlacement& node) {
    return node.state() != cluster::v1::NODE_PLACEMENT_STATE_REMOVED;
  };
  PlacementClient client(endpoints(), setup_.admin);
  replicas_placed_ = absl::InfiniteFuture();
  for (const absl::Time deadline = absl::Now() + kBalanceTimeout; absl::Now() < deadline;
       absl::SleepFor(kPollInterval)) {
    if (stop_) return absl::CancelledError("interrupted");
    if (absl::Status runs = CheckRuns(); !runs.ok()) return runs;
    SampleMemory();
    absl::StatusOr<cluster::v1::Placement> placement = client.GetPlacement(kAdminTimeout);
    if (!placement.ok()) continue;
    placement_ = *std::move(placement);
    // A map that does not show the change yet has no moves either.
    const bool placed =
        placement_.moves().empty() && std::ranges::count_if(placement_.nodes(), is_member) == std::ssize(nodes_);
    replicas_placed_ = placed ? std::min(replicas_placed_, absl::Now()) : absl::InfiniteFuture();
    if (placed && placement_.balanced()) return absl::OkStatus();
  }
  return absl::DeadlineExceededError(absl::StrCat("the cluster is not balanced after ",
                                                  absl::FormatDuration(kBalanceTimeout), ": ",
                                                  placement_.ShortDebugString()));
}

void ScaleCluster::SampleMemory() {
  for (const auto& [name, node] : nodes_) {
    const double mib = ResidentMegabytes(node->pid()) * kMibPerMegabyte;
    Memory& memory = memory_.try_emplace(name, Memory{.first_mib = mib}).first->second;
    memory.peak_mib = std::max(memory.peak_mib, mib);
  }
}

}  // namespace troupe
