// Answers for its node when another one is asked about the whole cluster: how the node is, and what has happened to it.
#ifndef TROUPE_KVSTORE_ADMIN_NODE_REPORTER_H_
#define TROUPE_KVSTORE_ADMIN_NODE_REPORTER_H_

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/admin/load_history.h"
#include "kvstore/service/request_stats.h"
#include "troupe/cluster/v1/cluster.pb.h"

namespace troupe {

// Facts that a node tells about itself beside its identity.
struct NodeFacts {
  struct Setting {
    std::string name, value;
    std::string origin;  // as ParsedConfig::origins has it
  };

  std::string version;
  std::string data_dir;
  std::function<uint32_t()> format = [] { return 0U; };  // it rises when an upgrade is finalized
  Instant started;
  std::vector<Setting> settings = {};
  std::string tls_mode = "off";  // as in NodeInfo
  // These two are called once a second, and must not block.
  std::function<ResourceUse()> resources = [] { return ResourceUse(); };
  std::function<TurnCounts()> turns = [] { return TurnCounts(); };
  // Warnings besides those of Health, which are found on request. It must not block.
  std::function<std::vector<Problem>()> warnings = [] { return std::vector<Problem>(); };
  std::function<bool()> serves_backup = [] { return false; };
};
cluster::v1::NodeInfo DescribeSelf(Cluster& cluster, const NodeFacts& facts);

struct DescribeNode {
  using Result = cluster::v1::NodeDescription;
  cluster::v1::DescribeNodesRequest request = {};
};
// Asks for events of this node alone. The tokens are of one run of the node: "7.120" stands after the event 120 of run
// 7. For another run's token all events are new. "@1766467200" stands before the events from that time on, in Unix
// seconds, whatever the run.
struct ReadEvents {
  using Result = cluster::v1::ListEventsResponse;
  cluster::v1::ListEventsRequest request;
};
// The reporter's reminder to itself.
struct MeasureLoad {};

class NodeReporter : public Actor<NodeReporter> {
 public:
  // Both must outlive the actor.
  NodeReporter(Cluster* cluster, const RequestStats* requests, NodeFacts facts)
      : cluster_(*cluster), requests_(*requests), facts_(std::move(facts)) {}

  void Started(Context& context);
  void Handle(MeasureLoad, Context& context);
  cluster::v1::NodeDescription Handle(const DescribeNode& describe, Context& context);
  cluster::v1::ListEventsResponse Handle(ReadEvents read, Context& context);

  // Lets nodes ask each other. To be called before the cluster's Start.
  static void Expose(Cluster& cluster);

 private:
  LoadReading ReadCounters(Context& context) const;

  Cluster& cluster_;
  const RequestStats& requests_;
  const NodeFacts facts_;
  LoadReading latest_;
  cluster::v1::NodeDescription last_second_;  // only the rates
  LoadHistory history_;
};

// The name under which the reporter of a node is registered: "reporter@n2".
std::string ReporterName(std::string_view node);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_NODE_REPORTER_H_
