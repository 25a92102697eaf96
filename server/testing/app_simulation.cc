#include "server/testing/app_simulation.h"

#include <stdexcept>

#include "absl/strings/str_cat.h"
#include "cluster/app/app_host.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {
namespace {

constexpr Duration kPollInterval = absl::Milliseconds(10);

std::vector<std::string> NodeNames(int nodes) {
  if (nodes < 1 || nodes > 99) throw std::invalid_argument("a TestCluster has 1 to 99 nodes");
  std::vector<std::string> names;
  for (int i = 1; i <= nodes; ++i) names.push_back(absl::StrCat("n", i));
  return names;
}

}  // namespace

AppSimulation::AppSimulation(const App& app, uint64_t seed, int nodes)
    : nodes_(NodeNames(nodes)), machines_(seed), commits_(machines_, nodes_) {
  machines_.max_log_bytes = 1 << 20;
  machines_.app_of = [this](const std::string& node) { return &apps_.at(node); };
  for (const std::string& node : nodes_) {
    SetApp(node, app);
    Start(node);
  }
  if (!StepUntil([this] { return serving_.size() == nodes_.size(); }, simulator().Now() + SimMachines::kStartTimeout)) {
    Fail("the nodes did not start");
  }
}

void AppSimulation::SetApp(const std::string& node, const App& app) {
  CheckNode(node);
  if (const absl::Status valid = WithReservedTypes(app).Validate(); !valid.ok()) Fail(std::string(valid.message()));
  apps_[node] = app;
}

void AppSimulation::Kill(const std::string& node) {
  CheckNode(node);
  serving_.erase(node);
  machines_.Kill(node);
}

void AppSimulation::Restart(const std::string& node) {
  Kill(node);
  Start(node);
}

void AppSimulation::Isolate(const std::string& node) {
  CheckNode(node);
  isolated_.insert(node);
  machines_.Isolate(node);
}

void AppSimulation::Heal() {
  isolated_.clear();
  machines_.Heal();
  for (const std::string& node : nodes_) Start(node);
}

std::string AppSimulation::OwnerOf(const std::string& actor) {
  // A node that names itself is right sooner than the others, but an isolated one may have been deposed.
  const auto rank = [this](const std::string& node, const std::string& owner) {
    return owner.empty() ? 0 : 1 + int{owner == node} + 2 * int{!isolated_.contains(node)};
  };
  std::string& best = last_owners_.try_emplace(actor, nodes_.front()).first->second;
  int best_rank = 0;
  for (const std::string& node : nodes_) {
    if (!machines_.up(node)) continue;
    const std::string owner = machines_.node(node)->virtual_actors().router().OwnerOf(actor);
    if (rank(node, owner) <= best_rank) continue;
    best_rank = rank(node, owner);
    best = owner;
  }
  return best;
}

void AppSimulation::After(Duration delay, std::function<void()> callback) {
  simulator().At(simulator().Now() + delay, /*node=*/0, Simulator::Kind::kEvent, std::move(callback));
}

bool AppSimulation::StepUntil(const std::function<bool()>& condition, Instant deadline) {
  const auto holds = [&] {
    commits_.Poll();
    return condition();
  };
  if (simulator().RunUntil(holds, deadline - simulator().Now())) return true;
  // Nothing is due before the deadline, so this only moves the clock.
  simulator().RunFor(std::max(deadline - simulator().Now(), absl::ZeroDuration()));
  return false;
}

bool AppSimulation::PollUntil(const std::function<bool()>& condition, Duration limit) {
  const Instant deadline = simulator().Now() + limit;
  while (!condition()) {
    if (simulator().Now() >= deadline) return false;
    StepUntil([] { return false; }, simulator().Now() + kPollInterval);
  }
  return true;
}

void AppSimulation::Fail(const std::string& what) {
  throw std::runtime_error(absl::StrCat(what, " (TestCluster with seed ", simulator().seed(), ")"));
}

void AppSimulation::Start(const std::string& node) {
  if (machines_.up(node)) return;
  machines_.Start(node);
  machines_.node(node)->virtual_actors().owners().set_retry_jitter(false);
  StartAppWhenReady(node, machines_.runs(node));
}

void AppSimulation::StartAppWhenReady(const std::string& node, uint64_t run) {
  if (!machines_.up(node) || machines_.runs(node) != run) return;
  if (!machines_.ready(node)) return After(kPollInterval, [this, node, run] { StartAppWhenReady(node, run); });
  const absl::Status started = machines_.node(node)->app_host().Start();
  if (!started.ok()) Fail(absl::StrCat("the application did not start on ", node, ": ", started.message()));
  serving_.insert(node);
}

void AppSimulation::CheckNode(const std::string& node) {
  if (std::ranges::count(nodes_, node) == 0) Fail(absl::StrCat("no node is named \"", node, "\"; see nodes()"));
}

std::string AppSimulation::NextServingNode() {
  for (size_t i = 0; i < nodes_.size(); ++i) {
    const std::string& node = nodes_[next_node_++ % nodes_.size()];
    if (serving_.contains(node) && !isolated_.contains(node)) return node;
  }
  return *serving_.begin();
}

}  // namespace troupe::sim
