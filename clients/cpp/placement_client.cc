#include "clients/cpp/placement_client.h"

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "clients/cpp/unary_calls.h"
#include "troupe/cluster/v1/placement.grpc.pb.h"

namespace troupe {

// The nodes that the client knows, and the failover between them.
class PlacementClient::Endpoints {
 public:
  using Stub = cluster::v1::PlacementService::Stub;

  explicit Endpoints(const ClientTarget& target)
      : configured_(target.endpoints),
        endpoints_only_(target.options.endpoints_only),
        calls_([this] { return Addresses(); }, std::make_shared<ChannelFactory>(target.options),
               std::bind_front(&Endpoints::ExpectedAt, this)) {}

  template <typename Request, typename Response>
  absl::StatusOr<Response> Call(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                const Request& request, absl::Duration timeout) {
    Response response;
    const auto rpc = [&](Connection& connection, grpc::ClientContext* context) {
      Stub stub(connection.channel);
      return (stub.*method)(context, request, &response);
    };
    absl::Status status = calls_.AskAndSkipOlder(timeout, rpc);
    if (status.ok()) return response;
    if (!absl::IsUnimplemented(status)) return status;
    return absl::UnimplementedError(
        "the node runs release 0.2 or earlier, which lacks this call; upgrade it, or use an upgraded node as endpoint");
  }

  absl::Status LearnMembers(absl::Duration timeout) {
    if (endpoints_only_) return absl::OkStatus();
    kv::v1::Routes routes;
    absl::Status status = calls_.AskAndAvoidSilent(timeout, [&](Connection& connection, grpc::ClientContext* context) {
      return FetchRoutes(connection.kv, context, routes);
    });
    if (!status.ok()) return status;
    const MutexLock lock(mutex_);
    members_.clear();
    for (int i = 0; i < std::min(routes.nodes_size(), routes.identities_size()); ++i) {
      if (!IsConfigured(routes.nodes(i))) members_[routes.nodes(i)] = routes.identities(i);
    }
    return absl::OkStatus();
  }

  void CancelCalls() { calls_.CancelCalls(); }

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
  UnaryCalls calls_;
};

PlacementClient::PlacementClient(std::vector<std::string> endpoints)
    : PlacementClient(std::move(endpoints), ClientOptions()) {}

PlacementClient::PlacementClient(std::vector<std::string> endpoints, ClientOptions options)
    : endpoints_(std::make_unique<Endpoints>(ClientTarget(std::move(endpoints), std::move(options)))) {}

PlacementClient::~PlacementClient() = default;

absl::StatusOr<cluster::v1::Placement> PlacementClient::GetPlacement(absl::Duration timeout) {
  return endpoints_->Call(&Endpoints::Stub::GetPlacement, cluster::v1::GetPlacementRequest(), timeout);
}

absl::Status PlacementClient::DrainNode(const cluster::v1::DrainNodeRequest& request, absl::Duration timeout) {
  return endpoints_->Call(&Endpoints::Stub::DrainNode, request, timeout).status();
}

absl::StatusOr<cluster::v1::DecommissionNodeResponse> PlacementClient::DecommissionNode(
    const cluster::v1::DecommissionNodeRequest& request, absl::Duration timeout) {
  const absl::Time deadline = absl::Now() + timeout;
  if (absl::Status learned = endpoints_->LearnMembers(timeout); !learned.ok()) return learned;
  return endpoints_->Call(&Endpoints::Stub::DecommissionNode, request, deadline - absl::Now());
}

absl::Status PlacementClient::ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request,
                                                 absl::Duration timeout) {
  return endpoints_->Call(&Endpoints::Stub::ConfigurePlacement, request, timeout).status();
}

absl::StatusOr<cluster::v1::Upgrade> PlacementClient::GetUpgrade(absl::Duration timeout) {
  return endpoints_->Call(&Endpoints::Stub::GetUpgrade, cluster::v1::GetUpgradeRequest(), timeout);
}

absl::StatusOr<cluster::v1::Upgrade> PlacementClient::FinalizeUpgrade(absl::Duration timeout) {
  return endpoints_->Call(&Endpoints::Stub::FinalizeUpgrade, cluster::v1::FinalizeUpgradeRequest(), timeout);
}

void PlacementClient::CancelCalls() { endpoints_->CancelCalls(); }

}  // namespace troupe
