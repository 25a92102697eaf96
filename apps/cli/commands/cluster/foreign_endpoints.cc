#include "apps/cli/commands/cluster/foreign_endpoints.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "clients/cpp/internal/connections/endpoint_probe.h"

namespace troupe {
namespace {

// Silent endpoints delay the status by this much. One that refuses connections does not.
constexpr absl::Duration kEndpointProbeTime = absl::Milliseconds(500);

}  // namespace

void ReportForeignEndpoints(CommandCall call, KvApi::ClusterStatus& status) {
  const Settings& settings = call.invocation.settings;
  if (settings.endpoints.size() < 2 || status.cluster_id.empty() || call.client_options == nullptr) return;
  const absl::Duration timeout = std::min(settings.timeout, kEndpointProbeTime);
  for (const auto& [endpoint, cluster] : ClustersAt(settings.endpoints, *call.client_options, timeout)) {
    if (cluster == status.cluster_id) continue;
    status.healthy = false;
    status.problems.push_back(
        {.summary = absl::StrCat("the endpoint ", endpoint, " belongs to another cluster, ", cluster),
         .remedy = absl::StrCat("troupe --endpoint=", endpoint,
                                " status shows that cluster; give clients the endpoints of only one of the two")});
  }
}

}  // namespace troupe
