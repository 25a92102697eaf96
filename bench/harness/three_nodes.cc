#include "bench/harness/three_nodes.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "clients/cpp/placement_client.h"

namespace troupe {
namespace {

constexpr absl::Duration kPatience = absl::Seconds(60);

}  // namespace

absl::Status ThreeNodes::Start(double* seconds, int shards, const std::vector<std::string>& flags) {
  absl::Time third_began;
  for (size_t i = 0; i < kNodes; ++i) {
    third_began = absl::Now();
    NodeSettings settings{.name = absl::StrCat("n", i + 1), .shards = shards, .flags = flags};
    if (i > 0) settings.join = nodes_[0]->address();
    absl::StatusOr<std::unique_ptr<NodeProcess>> node =
        NodeProcess::Start(ProgramBesideThis(program_), directory_, settings, stop_);
    if (!node.ok()) return node.status();
    nodes_.push_back(*std::move(node));
    settings.listen = nodes_.back()->address();
    settings_.push_back(settings);
    endpoints_.push_back(settings.listen);
  }
  load_ = std::make_unique<LoadGenerator>(endpoints_, stop_);
  if (absl::StatusOr<int> pid = load_->Connect(absl::Seconds(5)); !pid.ok()) return pid.status();
  if (absl::Status healthy = AwaitHealth(); !healthy.ok()) return healthy;
  *seconds = absl::ToDoubleSeconds(absl::Now() - third_began);
  return absl::OkStatus();
}

absl::Status ThreeNodes::StartBalanced(const std::vector<std::string>& flags) {
  double seconds = 0;
  const absl::Status started = Start(&seconds, /*shards=*/0, flags);
  return started.ok() ? AwaitBalance() : started;
}

std::vector<std::string> ThreeNodes::http_addresses() const {
  std::vector<std::string> addresses;
  for (const auto& node : nodes_) addresses.push_back(node->http_address());
  return addresses;
}

absl::Status ThreeNodes::Await(const std::string& what, const std::function<bool()>& condition) {
  const absl::Time deadline = absl::Now() + kPatience;
  while (!condition()) {
    if (stop_) return absl::CancelledError("interrupted");
    if (absl::Now() > deadline) {
      return absl::DeadlineExceededError(absl::StrCat("waited ", absl::FormatDuration(kPatience), " until ", what,
                                                      "; the cluster reports: ", load_->Problems()));
    }
    absl::SleepFor(absl::Milliseconds(20));
  }
  return absl::OkStatus();
}

absl::Status ThreeNodes::AwaitHealth() {
  return Await("one node may fail", [this] { return load_->NodesMayFail() == 1; });
}

absl::Status ThreeNodes::AwaitLeaders() {
  return Await("all nodes lead shards", [this] { return load_->FindLeaders() == kNodes; });
}

absl::Status ThreeNodes::AwaitBalance() {
  PlacementClient client(endpoints_, {.ordered_endpoints = true});
  return Await("the cluster is balanced", [&] {
    const absl::StatusOr<cluster::v1::Placement> placement = client.GetPlacement(absl::Seconds(5));
    return placement.ok() && placement->balanced() && load_->FindLeaders() == kNodes;
  });
}

void ThreeNodes::SetAllFrozen(bool frozen) {
  for (const auto& node : nodes_) {
    if (node != nullptr) node->SetFrozen(frozen);
  }
}

void ThreeNodes::KillAll() {
  for (const auto& node : nodes_) {
    if (node != nullptr) node->Kill();
  }
}

absl::Status ThreeNodes::Restart(size_t node) {
  nodes_[node].reset();
  absl::StatusOr<std::unique_ptr<NodeProcess>> again =
      NodeProcess::Start(ProgramBesideThis(program_), directory_, settings_[node], stop_);
  if (!again.ok()) return again.status();
  nodes_[node] = *std::move(again);
  return absl::OkStatus();
}

}  // namespace troupe
