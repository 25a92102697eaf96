// The logic of troupe.cluster.v1.ClusterService, below gRPC: the operator's view of the cluster. The service lives here
// and not in cluster/ because it also tells of shards, which cluster/ does not know.
#ifndef TROUPE_KVSTORE_ADMIN_CLUSTER_SERVICE_H_
#define TROUPE_KVSTORE_ADMIN_CLUSTER_SERVICE_H_

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/operators/done.h"
#include "kvstore/admin/node_reporter.h"
#include "kvstore/admin/placement_observer.h"
#include "kvstore/service/router.h"
#include "troupe/cluster/v1/cluster.pb.h"

namespace troupe {

// The service is thread-safe and never blocks. Cluster, router and observer must outlive it.
class ClusterService {
 public:
  ClusterService(Cluster& cluster, Router& router, const PlacementObserver& observer, NodeFacts facts)
      : cluster_(cluster), router_(router), observer_(observer), facts_(std::move(facts)) {}

  // Adds the warnings of a higher layer to each status. Call it before the node serves.
  using WarningSource = std::function<void(Duration timeout, Done<std::vector<Problem>> done)>;
  void set_application_warnings(WarningSource source) { application_warnings_ = std::move(source); }

  void GetStatus(const cluster::v1::GetStatusRequest& request, Duration timeout,
                 Done<cluster::v1::GetStatusResponse> done);
  void ListMembers(const cluster::v1::ListMembersRequest& request, Duration timeout,
                   Done<cluster::v1::ListMembersResponse> done);
  void ForgetMember(const cluster::v1::ForgetMemberRequest& request, Duration timeout,
                    Done<cluster::v1::ForgetMemberResponse> done);
  void GetShardMap(const cluster::v1::GetShardMapRequest& request, Duration timeout,
                   Done<cluster::v1::GetShardMapResponse> done);

  // cluster_nodes.cc
  void DescribeNodes(const cluster::v1::DescribeNodesRequest& request, Duration timeout,
                     Done<cluster::v1::DescribeNodesResponse> done);
  void ListEvents(const cluster::v1::ListEventsRequest& request, Duration timeout,
                  Done<cluster::v1::ListEventsResponse> done);

 private:
  class Gathering;

  // These ask other nodes, and add what they answer.
  void AskForProblems(const std::shared_ptr<Gathering>& gathering, const PlacementSnapshot& snapshot, Duration timeout);
  void AskForWarnings(const std::shared_ptr<Gathering>& gathering, const PlacementSnapshot& snapshot, Duration timeout);
  void AskForStats(const std::shared_ptr<Gathering>& gathering, const PlacementSnapshot& snapshot, Duration timeout);
  cluster::v1::GetStatusResponse StatusOf(const PlacementSnapshot& snapshot) const;
  void AddProblems(const PlacementSnapshot& snapshot, cluster::v1::GetStatusResponse& status) const;
  std::string NameOf(uint32_t node) const;
  // Asks the reporter of a node. The answer is added under the node's name.
  template <typename M, typename Answers>
  void AskReporter(const std::string& node, M message, Duration timeout, const std::shared_ptr<Answers>& answers);

  Cluster& cluster_;
  Router& router_;
  const PlacementObserver& observer_;
  const NodeFacts facts_;
  WarningSource application_warnings_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_CLUSTER_SERVICE_H_
