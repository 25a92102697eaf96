// The front door of the simulation: whole nodes in one thread, under virtual time, from one seed.
//
//   SimCluster cluster(/*seed=*/7);
//   cluster.Start("n1");
//   EXPECT_TRUE(cluster.Set("n1", "user:1", "ada").ok());
//   cluster.Kill("n1");
//   cluster.Start("n1");
//   EXPECT_EQ(cluster.Get("n1", "user:1"), "ada");
//
// This class adds requests and plans to the nodes of server/testing/sim_machines.h. Requests pass through protobuf as
// they would on the wire.
#ifndef TROUPE_TESTS_SIM_HARNESS_SIM_CLUSTER_H_
#define TROUPE_TESTS_SIM_HARNESS_SIM_CLUSTER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/node/node.h"
#include "server/testing/sim_machines.h"
#include "tests/sim/harness/plan.h"

namespace troupe::sim {

class SplitDriver;

// Whether TROUPE_START_SPLIT is set. See SimCluster::Start.
bool ClustersStartSplit();

// One request of a plan, from call to return.
struct Operation {
  PlanLine line;
  Instant called;
  Instant returned;
  // The service's answer. kUnavailable promises that nothing was done, unless the request was cut off.
  absl::Status status;
  // For a set, cas or get that succeeded: the key's version.
  uint64_t version = 0;
  // For a set, cas, get or del that succeeded: the shard, and its revision.
  uint32_t shard = 0;
  uint64_t revision = 0;
  // For a get: the value. For a list: keys and values, "key=value", separated by spaces.
  std::string result;
  // The node was killed, or ended itself, before it answered.
  bool cut_off = false;
};

class SimCluster : public SimMachines {
 public:
  explicit SimCluster(uint64_t seed);
  // Requests in flight end while this part of the object still exists.
  ~SimCluster() override;

  // With TROUPE_START_SPLIT in the environment, the first node founds 3 shards and splits them to 5 before this
  // returns. Any test then runs on shards of two sizes, numbered from 2.
  void Start(const std::string& name) override;

  // Requests, each run until it is answered. The node must be up.
  absl::StatusOr<kv::v1::SetResponse> Set(const std::string& node, const std::string& key, const std::string& value);
  // The value, or an error as its code's name in angle brackets, "<NOT_FOUND>".
  std::string Get(const std::string& node, const std::string& key);
  // The members as `node` sees them: "n1 alive, n2 dead". Empty while it is down.
  std::string Members(const std::string& node);
  // Runs until all `nodes` have this view of the cluster. Returns false if they do not within `limit` of virtual time.
  bool AwaitMembers(const std::vector<std::string>& nodes, const std::string& view, Duration limit);

  // How many copies on this node have a state that came from another node, and not by the log alone.
  int snapshots(const std::string& name);
  // How many nodes may fail, as `node` says; runs until it has answered.
  int NodesMayFail(const std::string& node);
  // Does to the numbers of actors what a restore does, and runs until all nodes have heard of it.
  absl::Status RaiseNumberFloor(uint64_t floor);

  // Splits. `shards` stays the founding count. The checks of split_checker.h run until all have finished.
  // Returns at once, and repeats the order through any ready node until the cluster has it.
  void RequestShards(int count);
  // Runs until every running node has the published map, and has erased the parents. Otherwise it prints why not.
  bool AwaitShards(int count, Duration limit = absl::Minutes(2));
  bool SplitTo(int count);
  // For two seeds in three, orders up to twice the shards, in steps at random times within `length` from now.
  void SplitAtRandom(Duration length);
  // Runs until the ordered splits have finished, and starts nodes as a plan does. Returns what is wrong, if anything.
  std::string FinishSplits();
  // The same without waiting.
  std::string CheckSplits();
  // The newest that any node has known.
  ShardMap shard_map();
  int splits() { return shard_map().size() - shards; }

  // Runs a whole plan, with requests that overlap as their times say, and returns its operations in the order of their
  // returns.
  std::vector<Operation> Run(const Plan& plan);

  // Verbs of plans that a test adds or overrides.
  std::map<std::string, std::function<void(const PlanLine&)>> verbs;
  // Called with each operation of a plan when it returns.
  std::function<void(const Operation&)> returned = [](const Operation&) {};

 private:
  // Takes the answer: an operation of which only that part is set which the services know.
  using Finish = std::function<void(Operation)>;

  TroupeNode& ReadyNode(const std::string& name);
  SplitDriver& split_driver();
  std::string AwaitSplits(Duration limit, bool starts_nodes);
  void Do(const PlanLine& line);
  void Request(TroupeNode& node, const PlanLine& line, Finish finish);
  template <typename Response>
  static Operation AnswerOf(const absl::StatusOr<Response>& response);

  std::vector<Operation> operations_;
  size_t outstanding_ = 0;
  std::unique_ptr<SplitDriver> split_driver_;  // made on first use, when `shards` is final
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_SIM_HARNESS_SIM_CLUSTER_H_
