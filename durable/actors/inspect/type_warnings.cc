#include "durable/actors/inspect/type_warnings.h"

#include <cstddef>
#include <iterator>
#include <optional>
#include <string>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "durable/actors/owner/cluster_counts.h"
#include "durable/actors/owner/shard_census.h"
#include "durable/actors/virtual_runtime.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxTypesPerWarning = 5;

void AddWarnings(std::vector<Problem> of_types, const char* what, std::vector<Problem>& warnings) {
  if (of_types.size() > kMaxTypesPerWarning) {
    const size_t others = of_types.size() - kMaxTypesPerWarning + 1;
    of_types.resize(kMaxTypesPerWarning);
    of_types.back() = {.summary = absl::StrCat(others, " more actor types have ", what),
                       .remedy = "run `troupe actor list` to see them"};
  }
  warnings.insert(warnings.end(), std::make_move_iterator(of_types.begin()), std::make_move_iterator(of_types.end()));
}

std::vector<Problem> StallWarningsOf(const std::vector<pb::StalledWorker>& workers) {
  constexpr size_t kMaxNamedWorkers = 10;
  std::vector<Problem> warnings;
  for (const pb::StalledWorker& worker : workers) {
    if (warnings.size() == kMaxNamedWorkers) {
      warnings.push_back(
          {.summary = Counted(workers.size() - kMaxNamedWorkers, "more worker has", "more workers have") +
                      " no usable place (concurrency slot)",
           .remedy = "restart the named workers to see the others"});
      break;
    }
    warnings.push_back(
        {.summary = absl::StrCat("the worker ", QuotedExcerpt(worker.client()), " of the actor ",
                                 worker.types_size() == 1 ? "type " : "types ", absl::StrJoin(worker.types(), ", "),
                                 " on node ", worker.node(),
                                 " has no usable place (concurrency slot): its handlers were cancelled, but have not "
                                 "returned"),
         .remedy = "restart that worker, and give its handlers' blocking calls a timeout"});
  }
  return warnings;
}

bool IsWorkflowType(const std::string& type, const HostDirectory& hosts) {
  const std::optional<pb::TypeDeclaration> declared = hosts.catalog().Get(type);
  return declared.has_value() && declared->workflow_keep_ms() != 0;
}

// A worker declares a group of steps as a type that has no method for clients.
bool IsGroupOfSteps(const std::string& type, const HostDirectory& hosts) {
  const std::optional<pb::TypeDeclaration> declared = hosts.catalog().Get(type);
  return declared.has_value() && declared->in_workers() && declared->workflow_keep_ms() == 0 &&
         declared->messages().empty();
}

std::string StuckInboxRemedy(const std::string& type, const HostDirectory& hosts) {
  // A run's only message is the replay of its function, which cannot be skipped.
  if (IsWorkflowType(type, hosts)) {
    return absl::StrCat("run `troupe actor list ", type, " --attention` and `troupe workflow describe ", type,
                        " ID`, and start the missing worker or deploy a fix");
  }
  return absl::StrCat("run `troupe actor list ", type, " --attention` and fix the errors, or run `troupe actor skip ",
                      type, ":ID`");
}

std::string BlockedInboxRemedy(const std::string& type, const HostDirectory& hosts) {
  if (!IsGroupOfSteps(type, hosts)) return StuckInboxRemedy(type, hosts);
  // A skipped step fails, so its run would undo its work, although only a deployment is missing.
  return absl::StrCat("run `troupe actor list ", type,
                      " --attention` for the errors, and deploy a worker that has the step and can decode its "
                      "argument; the runs wait until then");
}

std::string SuspensionRemedy(const std::string& type, const HostDirectory& hosts) {
  return absl::StrCat("run `troupe actor list ", type, " --attention` for the errors, and deploy a program that can ",
                      IsWorkflowType(type, hosts) ? "continue the runs from their histories" : "read it");
}

Problem RetryWarningOf(const std::string& type, uint64_t messages, const HostDirectory& hosts) {
  return {.summary = absl::StrCat("the actor type ", type, " has ",
                                  Counted(messages, "message that has", "messages that have"),
                                  " been retried for over ", absl::ToInt64Minutes(kReportedRetryAge), " minutes"),
          .remedy = StuckInboxRemedy(type, hosts)};
}

std::vector<Problem> WarningsOf(const ClusterCounts& counts, const HostDirectory& hosts) {
  std::vector<Problem> waiting, suspended, flooded, blocked, retrying, unschedulable, failed;
  for (const auto& [type, sum] : counts.by_type) {
    const std::string subject = "the actor type " + type;
    if (sum.backlog() > 0 && hosts.FindLocal(type) == nullptr && hosts.NodesOf(type).empty()) {
      waiting.push_back({.summary = absl::StrCat(subject, " has no worker, and a backlog of ",
                                                 Counted(sum.backlog(), "message", "messages")),
                         .remedy = absl::StrCat("start a worker or node that hosts ", type,
                                                "; `troupe actor list` shows the backlog")});
    }
    if (sum.suspended() > 0) {
      suspended.push_back(
          {.summary = absl::StrCat(subject, " has ", Counted(sum.suspended(), "suspended actor", "suspended actors"),
                                   ", whose state no host can read"),
           .remedy = SuspensionRemedy(type, hosts)});
    }
    if (!sum.flooded().empty()) {
      flooded.push_back({.summary = absl::StrCat("the inbox of ", QuotedExcerpt(sum.flooded()), " is flooded"),
                         .remedy = "look for actors that send without end; its senders wait until it drains"});
    }
    if (sum.blocked() > 0) {
      blocked.push_back(
          {.summary = absl::StrCat(subject, " has ", Counted(sum.blocked(), "blocked inbox", "blocked inboxes")),
           .remedy = BlockedInboxRemedy(type, hosts)});
    }
    if (sum.retrying() > 0) retrying.push_back(RetryWarningOf(type, sum.retrying(), hosts));
    if (sum.unschedulable_reminders() > 0) {
      unschedulable.push_back(
          {.summary = absl::StrCat(subject, " has ", Counted(sum.unschedulable_reminders(), "reminder", "reminders"),
                                   " that cannot be scheduled: ", sum.reminder_error()),
           .remedy = absl::StrCat("run `troupe actor list ", type,
                                  " --attention` to see the actors; install tzdata and tzdata-legacy on every node and "
                                  "restart it, or set the reminders again")});
    }
    if (sum.dead_letters() > 0) {
      failed.push_back(
          {.summary = absl::StrCat(subject, " has ", Counted(sum.dead_letters(), "dead letter", "dead letters")),
           .remedy = absl::StrCat("run `troupe actor dead-letters ", type,
                                  "`, fix the errors, and run `troupe actor replay ", type, "`")});
    }
  }
  std::vector<Problem> warnings = StallWarningsOf(counts.stalled_workers);
  AddWarnings(std::move(waiting), "a backlog and no worker", warnings);
  AddWarnings(std::move(suspended), "suspended actors", warnings);
  AddWarnings(std::move(flooded), "a flooded inbox", warnings);
  AddWarnings(std::move(blocked), "blocked inboxes", warnings);
  AddWarnings(std::move(retrying), "messages that keep being retried", warnings);
  AddWarnings(std::move(unschedulable), "reminders that cannot be scheduled", warnings);
  AddWarnings(std::move(failed), "dead letters", warnings);
  return warnings;
}

Task<std::vector<Problem>> CollectTypeWarnings(VirtualRuntime& runtime, Duration timeout) {
  const absl::StatusOr<ClusterCounts> counts =
      co_await CountActorsOfCluster(runtime.cluster(), runtime.router(), timeout);
  if (!counts.ok()) co_return counts.status();
  co_return WarningsOf(*counts, runtime.hosts());
}

}  // namespace

void FindTypeWarnings(VirtualRuntime& runtime, Duration timeout, Done<std::vector<Problem>> done) {
  const Instant deadline = runtime.cluster().system().executor().Now() + timeout;
  runtime.runner().Answer(CollectTypeWarnings(runtime, 0.9 * timeout), deadline, std::move(done));
}

}  // namespace troupe::durable
