#include "server/node/await_join.h"

#include <chrono>
#include <future>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/membership/member_news.h"
#include "kvstore/admin/node_reporter.h"
#include "server/node/quarantine.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::chrono::milliseconds kPollInterval(100);
// Shorter than the CLI's default timeout.
constexpr Duration kShardMapOverdue = absl::Seconds(4);

// The error travels in gRPC trailers, which clients limit to 8 KiB.
std::string Abridged(const std::string& text) {
  constexpr size_t kMaxBytes = 600;
  const std::string printable = Harmless(text);
  return printable.size() <= kMaxBytes ? printable : Harmless(printable.substr(0, kMaxBytes)) + "...";
}

std::string LiveNodeNames(const TroupeNode& node) {
  std::vector<std::string> alive;
  for (const swim::Member& member : node.members()) {
    if (member.state == swim::State::kAlive) alive.push_back(member.node.name);
  }
  return absl::StrJoin(alive, ", ");
}

Problem RaisingProblem(TroupeNode& node, bool overdue) {
  if (!overdue) {
    return {.summary = absl::StrCat("node ", node.identity().name,
                                    " is running and about to raise its cluster to version ", kOldestServingVersion),
            .remedy = "try again in a moment"};
  }
  // On a full disk, for example, the other nodes would be no help.
  for (const auto& [subject, problem] : node.health().Problems()) {
    if (problem.own) return problem;
  }
  return {.summary = absl::StrCat("node ", node.identity().name, " is running and waiting until a quorum has raised ",
                                  "its cluster to version ", kOldestServingVersion,
                                  "; these nodes are up: ", LiveNodeNames(node)),
          .remedy =
              "if this lasts, start the other nodes with this release; if most of them are lost for good, stop "
              "the rest and run: troupe-node recover DATA_DIR..."};
}

Problem FormingProblem(const TroupeNode& node, uint32_t awaited_nodes) {
  return {.summary =
              absl::StrCat("node ", node.identity().name, " is running and waiting until its new cluster has ",
                           "replicated its shards; of ", awaited_nodes, " nodes, these are up: ", LiveNodeNames(node)),
          .remedy = "if this lasts, start the other nodes in --join"};
}

std::optional<Problem> JoinProblem(TroupeNode& node, Instant started) {
  const bool overdue = node.system().executor().Now() - started >= kShardMapOverdue;
  if (node.raises_version()) return RaisingProblem(node, overdue);
  const std::map<std::string, Problem> problems = node.health().Problems();
  // A cluster that is claimed while it forms will never be complete.
  if (const auto found = problems.find(Quarantine::kSubject); found != problems.end()) return found->second;
  if (const uint32_t awaited = overdue ? node.map().awaited_nodes : 0) return FormingProblem(node, awaited);
  if (const auto found = problems.find(MemberNews::kJoinSubject); found != problems.end()) return found->second;
  const NodeIdentity self = node.identity();
  if (self.cluster_id.empty() || !overdue) return std::nullopt;
  return Problem{.summary = absl::StrCat("node ", self.name, " is running and waiting to join cluster ",
                                         self.cluster_id, ": it was admitted, but has no shard map yet"),
                 .remedy = "if this lasts, check that a quorum of the cluster's nodes is running"};
}

}  // namespace

Problem WithLoopbackWarning(Problem waiting, const Problem& warning) {
  waiting.remedy = absl::StrCat(warning.summary, "; ", warning.remedy);
  return waiting;
}

absl::Status WaitingError(cluster::v1::NodeInfo node, const std::string& cluster_id, const Problem& problem) {
  cluster::v1::GetStatusResponse details;
  details.set_cluster_id(cluster_id);
  details.set_health(cluster::v1::HEALTH_DEGRADED);
  node.set_data_dir(Abridged(node.data_dir()));
  *details.mutable_node() = std::move(node);
  cluster::v1::Problem& reported = *details.add_problems();
  reported.set_summary(Abridged(problem.summary));
  reported.set_remedy(problem.remedy);
  absl::Status error = absl::UnavailableError(absl::StrCat(reported.summary(), "; ", reported.remedy()));
  error.SetPayload(absl::StrCat("type.googleapis.com/", details.GetTypeName()),
                   absl::Cord(details.SerializeAsString()));
  return error;
}

absl::Status AwaitJoin(TroupeNode& node, const NodeFacts& facts, absl::FunctionRef<void(const absl::Status&)> report,
                       absl::FunctionRef<absl::Status()> abort) {
  while (true) {
    // The node keeps each call of Ready until it has joined, so polling with short timeouts would pile them up.
    std::promise<absl::Status> promise;
    std::future<absl::Status> ready = promise.get_future();
    node.Ready(absl::Seconds(60)).Then([promise = std::move(promise)](absl::Status status) mutable {
      promise.set_value(std::move(status));
    });
    while (ready.wait_for(kPollInterval) != std::future_status::ready) {
      if (std::optional<Problem> problem = JoinProblem(node, facts.started)) {
        const std::map<std::string, Problem> warnings = node.health().Warnings();
        if (const auto found = warnings.find(kLoopbackSubject); found != warnings.end()) {
          problem = WithLoopbackWarning(*std::move(problem), found->second);
        }
        report(WaitingError(DescribeSelf(node.cluster(), facts), node.identity().cluster_id, *problem));
      }
      if (absl::Status aborted = abort(); !aborted.ok()) return aborted;
    }
    if (absl::Status status = ready.get(); !absl::IsDeadlineExceeded(status)) return status;
  }
}

}  // namespace troupe
