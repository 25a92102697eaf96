#include "kvstore/recovery/survivor.h"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <tuple>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "kvstore/directory/data_dir_io.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/recovery/log_files.h"
#include "kvstore/recovery/log_rewrite.h"
#include "kvstore/recovery/recovery_files.h"
#include "kvstore/recovery/state_rewrite.h"
#include "kvstore/recovery/state_survey.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace troupe::recovery {
namespace {

constexpr char kNothingHere[] =
    "\n  keep this directory; recover from those of other nodes if there are any, or restore a backup into a new "
    "cluster";

absl::StatusOr<std::unique_ptr<RocksDbStateStore>> OpenStatesReadOnly(const DataDir& directory) {
  const std::string path = directory.path() + "/state";
  auto states = RocksDbStateStore::Open(path, /*env=*/nullptr, directory.node_id(), OpenMode::kReadOnly);
  // A store that was never flushed has no owner yet, and cannot be given one now.
  if (!absl::IsFailedPrecondition(states.status())) return states;
  return RocksDbStateStore::Open(path, /*env=*/nullptr, /*owner=*/"", OpenMode::kReadOnly);
}

bool HasStates(const DataDir& directory) {
  const auto states = OpenStatesReadOnly(directory);
  return states.ok() && !(*states)->States().value_or(std::vector<StateId>()).empty();
}

absl::StatusOr<RecoveryReport> ReportWithoutLog(const DataDir& directory, const absl::Status& damage,
                                                RecoveryReport report) {
  report.set_log_damage(absl::CHexEscape(damage.message()));
  const auto states = OpenStatesReadOnly(directory);
  absl::Status read = states.ok() ? SurveyStates(**states, report) : states.status();
  if (read.ok() && report.states().empty()) read = absl::DataLossError("nothing was flushed to it");
  if (read.ok()) return report;
  if (!absl::IsDataLoss(read)) return read;
  return absl::DataLossError(
      absl::StrCat(damage.message(), "\n  state/ cannot be used either: ", read.message(), kNothingHere));
}

// Most plans leave state/ alone, and it may then be damaged.
absl::StatusOr<RewrittenStates> RewriteStateFiles(const DataDir& directory, const Plan& plan,
                                                  const RecoveryReport& report, LogStore& logs) {
  if (!RewritesStates(plan, report)) return RewrittenStates();
  const auto states = RocksDbStateStore::Open(directory.path() + "/state", /*env=*/nullptr, directory.node_id());
  if (states.ok()) return RewriteStates(plan, report, logs, **states);
  if (!absl::IsDataLoss(states.status())) return states.status();
  return absl::DataLossError(absl::StrCat(states.status().message(),
                                          "\n  if state/ was already damaged when it was inspected, the plan uses none "
                                          "of it: move it aside, and repeat this command"));
}

const RecoveryReport* ReportOf(const Plan& plan, const DataDir& directory) {
  const auto found = std::ranges::find_if(
      plan.reports(), [&](const RecoveryReport& report) { return report.node_id() == directory.node_id(); });
  return found == plan.reports().end() ? nullptr : &*found;
}

// Files that another user creates, such as root, would be unreadable for the node.
absl::Status CheckUser(const DataDir& directory) {
  struct stat node {};
  if (stat((directory.path() + "/NODE").c_str(), &node) != 0 || node.st_uid == geteuid()) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat("the files in ", directory.path(), " belong to user ", node.st_uid,
                                                    "\n  run this command as that user"));
}

absl::Status Interrupted(const DataDir& directory) {
  return absl::FailedPreconditionError(absl::StrCat("a recovery of ", directory.path(),
                                                    " was interrupted\n  finish it: troupe-node recover apply ",
                                                    directory.recovery_path(), " ", directory.path()));
}

}  // namespace

absl::StatusOr<Survivor> Survivor::Open(const std::string& path) {
  absl::StatusOr<std::unique_ptr<DataDir>> opened = DataDir::OpenStopped(path);
  if (!opened.ok()) return opened.status();
  const DataDir& directory = **opened;
  if (directory.format() < kOldestClusterVersion) {
    return absl::FailedPreconditionError(
        absl::StrCat(path, " has format ", directory.format(), "\n  start troupe-node on it once, which upgrades it"));
  }
  if (directory.cluster_id().empty() || !directory.store_made()) {
    return absl::FailedPreconditionError(absl::StrCat(path, " has never been part of a cluster", kNothingHere));
  }
  if (!data_dir_io::Exists(directory.recovery_path())) return Survivor(*std::move(opened), std::nullopt);
  absl::StatusOr<Plan> plan = ReadPlan(directory.recovery_path());
  if (!plan.ok()) return plan.status();
  return Survivor(*std::move(opened), *std::move(plan));
}

absl::StatusOr<RecoveryReport> Survivor::Inspect() const {
  if (unfinished_.has_value()) return Interrupted(*directory_);
  RecoveryReport report;
  report.set_cluster_id(directory_->cluster_id());
  report.set_node_id(directory_->node_id());
  report.set_node_name(directory_->node_name());
  report.set_generation(directory_->generation());
  report.set_format(directory_->format());
  report.set_lineage(directory_->SavedLineage().value_or(""));
  for (const std::string& peer : directory_->peers()) report.add_peers(peer);
  const auto logs = OpenLogsToRead(*directory_);
  if (absl::IsDataLoss(logs.status())) return ReportWithoutLog(*directory_, logs.status(), std::move(report));
  if (!logs.ok()) return logs.status();
  if ((*logs)->highest_state() == StateId() && HasStates(*directory_)) {
    return ReportWithoutLog(*directory_, absl::DataLossError("the log is empty, but state/ is not"), std::move(report));
  }
  if (absl::Status read = ReportLogs(**logs, report); !read.ok()) return read;
  const auto states = OpenStatesReadOnly(*directory_);
  absl::Status read =
      ReportStates(**logs, states.ok() ? absl::StatusOr<StateStore*>(states->get()) : states.status(), report);
  if (!read.ok()) return read;
  return report;
}

bool Survivor::HasFinished(const Plan& plan) const {
  return !unfinished_.has_value() && directory_->cluster_id() == plan.new_cluster_id();
}

absl::StatusOr<bool> Survivor::StoresMatch(const RecoveryReport& report) const {
  if (!HasLostLog(report)) {
    const auto logs = OpenLogsToRead(*directory_);
    if (absl::IsDataLoss(logs.status())) return false;
    return logs.ok() ? LogsMatch(**logs, report) : logs.status();
  }
  const absl::StatusOr<RecoveryReport> now = Inspect();
  if (!now.ok()) return now.status();
  const auto position = [](const RecoveryReport::State& state) {
    return std::tuple(state.id(), state.term(), state.index(), state.rows(), state.damage().empty());
  };
  return HasLostLog(*now) && std::ranges::equal(now->states(), report.states(), {}, position, position);
}

std::optional<std::string> Survivor::DamagedLogPath(const Plan& plan) const {
  const RecoveryReport* report = ReportOf(plan, *directory_);
  if (report == nullptr || !HasLostLog(*report)) return std::nullopt;
  return absl::StrCat(directory_->path(), "/log/damaged-", plan.new_cluster_id().substr(0, 8));
}

absl::Status Survivor::Check(const Plan& plan) const {
  const std::string& path = directory_->path();
  if (HasFinished(plan)) return absl::OkStatus();
  const RecoveryReport* report = ReportOf(plan, *directory_);
  if (report == nullptr) {
    return absl::FailedPreconditionError(absl::StrCat(path, " (node ", directory_->node_name(),
                                                      ") is not in the plan\n  plan again with its report, or keep it, "
                                                      "and start the node with another, empty --data-dir "
                                                      "and --join after the recovery"));
  }
  if (absl::Status user = CheckUser(*directory_); !user.ok()) return user;
  if (unfinished_.has_value()) {
    return unfinished_->SerializeAsString() == plan.SerializeAsString() ? absl::OkStatus() : Interrupted(*directory_);
  }
  const absl::StatusOr<bool> match = StoresMatch(*report);
  if (!match.ok()) return match.status();
  if (*match && report->cluster_id() == directory_->cluster_id() && report->generation() == directory_->generation()) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(absl::StrCat(
      path, " has changed since it was inspected\n  keep all survivors stopped, inspect them again, and plan again"));
}

absl::Status Survivor::Begin(const Plan& plan) {
  if (HasFinished(plan)) return absl::OkStatus();
  const absl::StatusOr<ClusterMap> map = DecodeSavedMap(plan.saved_map());
  if (!map.ok()) return map.status();
  // The new entries have the format of the new cluster version, which may come from another survivor.
  absl::Status begun = directory_->RaiseFormat(map->version);
  if (begun.ok()) begun = directory_->BeginRecovery(ToJson(plan));
  if (begun.ok()) unfinished_ = plan;
  return begun;
}

absl::Status Survivor::Finish(const Plan& plan) {
  if (HasFinished(plan)) return absl::OkStatus();
  if (const std::optional<std::string> aside = DamagedLogPath(plan); aside.has_value()) {
    if (absl::Status moved = SetLogsAside(*directory_, *aside); !moved.ok()) return moved;
  }
  const auto logs = OpenLogsToWrite(*directory_);
  if (!logs.ok()) return logs.status();
  const RecoveryReport& report = *ReportOf(plan, *directory_);
  const absl::StatusOr<RewrittenStates> rewritten = RewriteStateFiles(*directory_, plan, report, **logs);
  if (!rewritten.ok()) return rewritten.status();
  absl::Status status = RewriteLogs(plan, report, **logs, *rewritten);
  if (status.ok())
    status = directory_->FinishRecovery(plan.new_cluster_id(), {plan.peers().begin(), plan.peers().end()});
  if (status.ok()) unfinished_.reset();
  return status;
}

}  // namespace troupe::recovery
