#include "clients/cpp/placement_client.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/connections/node_check.h"
#include "troupe/cluster/v1/placement.grpc.pb.h"

namespace troupe {

using PlacementStub = cluster::v1::PlacementService::Stub;

// The nodes that the client knows, and the failover between them.
class PlacementClient::Endpoints {
 public:
  explicit Endpoints(const ClientTarget& target)
      : configured_(target.endpoints),
        endpoints_only_(target.options.endpoints_only),
        calls_({std::bind_front(&Endpoints::Addresses, this), std::bind_front(&Endpoints::ExpectedAt, this)},
               std::make_shared<ChannelFactory>(target.options, target.endpoints), RetryOrSkipOlder) {}

  RetryingCalls& calls() { return calls_; }

  absl::Status LearnMembers(absl::Duration timeout) {
    if (endpoints_only_) return absl::OkStatus();
    kv::v1::Routes routes;
    const auto fetch = [&](const Connection& connection, grpc::ClientContext* context) {
      return FetchRoutes(connection.channel, context, routes);
    };
    if (absl::Status status = calls_.Run(fetch, {timeout}); !status.ok()) return status;
    const MutexLock lock(mutex_);
    members_.clear();
    for (int i = 0; i < std::min(routes.nodes_size(), routes.identities_size()); ++i) {
      if (!IsConfigured(routes.nodes(i))) members_[routes.nodes(i)] = routes.identities(i);
    }
    return absl::OkStatus();
  }

 private:
  std::vector<std::string> Addresses() {
    std::vector<std::string> addresses = configured_;
    const MutexLock lock(mutex_);
    for (const auto& [address, identity] : members_) addresses.push_back(address);
    return addresses;
  }

  bool IsConfigured(const std::string& address) const { return std::ranges::count(configured_, address) > 0; }

  std::optional<kv::v1::Routes::Identity> ExpectedAt(const std::string& address) {
    if (IsConfigured(address)) return std::nullopt;
    const MutexLock lock(mutex_);
    const auto member = members_.find(address);
    return member == members_.end() ? kv::v1::Routes::Identity() : member->second;
  }

  const std::vector<std::string> configured_;
  const bool endpoints_only_;
  Mutex mutex_;
  std::map<std::string, kv::v1::Routes::Identity> members_ TROUPE_GUARDED_BY(mutex_);
  RetryingCalls calls_;
};

PlacementClient::PlacementClient(std::vector<std::string> endpoints)
    : PlacementClient(std::move(endpoints), ClientOptions()) {}

PlacementClient::PlacementClient(std::vector<std::string> endpoints, ClientOptions options)
    : endpoints_(std::make_unique<Endpoints>(ClientTarget(std::move(endpoints), std::move(options)))) {}

PlacementClient::~PlacementClient() = default;

absl::StatusOr<cluster::v1::Placement> PlacementClient::GetPlacement(absl::Duration timeout) {
  return endpoints_->calls().Call(&PlacementStub::GetPlacement, {}, {timeout});
}

absl::Status PlacementClient::DrainNode(const cluster::v1::DrainNodeRequest& request, absl::Duration timeout) {
  return endpoints_->calls().Call(&PlacementStub::DrainNode, request, {timeout}).status();
}

absl::StatusOr<cluster::v1::DecommissionNodeResponse> PlacementClient::DecommissionNode(
    const cluster::v1::DecommissionNodeRequest& request, absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  if (absl::Status learned = endpoints_->LearnMembers(timeout); !learned.ok()) return learned;
  return endpoints_->calls().Call(&PlacementStub::DecommissionNode, request, {deadline - absl::Now()});
}

absl::Status PlacementClient::ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request,
                                                 absl::Duration timeout) {
  return endpoints_->calls().Call(&PlacementStub::ConfigurePlacement, request, {timeout}).status();
}

absl::StatusOr<cluster::v1::Upgrade> PlacementClient::GetUpgrade(absl::Duration timeout) {
  return endpoints_->calls().Call(&PlacementStub::GetUpgrade, {}, {timeout});
}

absl::StatusOr<cluster::v1::Upgrade> PlacementClient::FinalizeUpgrade(absl::Duration timeout) {
  return endpoints_->calls().Call(&PlacementStub::FinalizeUpgrade, {}, {timeout});
}

absl::StatusOr<cluster::v1::ReserveSpaceResponse> PlacementClient::ReserveSpace(
    const cluster::v1::ReserveSpaceRequest& request, absl::Duration timeout) {
  return endpoints_->calls().Call(&PlacementStub::ReserveSpace, request, {timeout});
}

void PlacementClient::CancelCalls() { endpoints_->calls().CancelCalls(); }

}  // namespace troupe
