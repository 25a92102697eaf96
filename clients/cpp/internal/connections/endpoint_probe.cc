#include "clients/cpp/internal/connections/endpoint_probe.h"

#include <thread>

#include "absl/time/clock.h"
#include "clients/cpp/internal/calls/unary_call.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "clients/cpp/internal/connections/cluster_interceptor.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {
namespace {

// Unlike GetStatus, this method waits for no other node.
constexpr char kIdentifyMethod[] = "/troupe.internal.v1.PeerService/Identify";

std::string AskForCluster(const std::shared_ptr<grpc::Channel>& channel, absl::Time deadline) {
  grpc::ClientContext context;
  context.set_deadline(absl::ToChronoTime(deadline));
  internal::v1::IdentifyResponse response;
  const grpc::Status status =
      CallUnaryMethod(channel, kIdentifyMethod, context, internal::v1::IdentifyRequest(), response);
  // Another cluster may not know the caller.
  return status.ok() ? response.cluster_id() : ClusterIn(context.GetServerTrailingMetadata()).cluster;
}

}  // namespace

std::map<std::string, std::string> ClustersAt(const std::vector<std::string>& endpoints, const ClientOptions& options,
                                              absl::Duration timeout) {
  ChannelFactory channels(options);
  if (!channels.Check().ok()) return {};
  const absl::Time deadline = absl::Now() + timeout;
  std::map<std::string, std::string> clusters;
  for (const std::string& endpoint : endpoints) clusters.emplace(endpoint, "");
  std::vector<std::jthread> probes;
  probes.reserve(clusters.size());
  for (auto& entry : clusters) {
    probes.emplace_back([&] { entry.second = AskForCluster(channels.Connect(entry.first), deadline); });
  }
  probes.clear();  // joins them
  std::erase_if(clusters, [](const auto& entry) { return entry.second.empty(); });
  return clusters;
}

}  // namespace troupe
