#include "server/runtime/recover_command.h"

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <random>
#include <span>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "kvstore/recovery/plan_summary.h"
#include "kvstore/recovery/recovery_files.h"
#include "kvstore/recovery/survivor.h"
#include "support/text.h"

namespace troupe {
namespace {

using recovery::Plan;
using recovery::RecoveryReport;
using recovery::Survivor;
using Paths = std::span<const std::string>;

constexpr char kRecoverHelp[] =
    R"(Recovers a cluster that has lost most of its nodes for good, from the data directories of the rest.

Stop all surviving nodes and copy their directories first. Acknowledged writes may be lost; the plan says where.
The survivors get a new cluster ID, so the other nodes can return only with an empty --data-dir.
If a node has lost its Raft log in log/, its data in state/ is used as a last resort.

If all surviving directories are on this machine:
  troupe-node recover DIR...                      show the plan, and change nothing
  troupe-node recover --yes DIR...                apply it

Otherwise:
  troupe-node recover inspect DIR > REPORT        on each survivor; changes nothing
  troupe-node recover plan REPORT... > PLAN       once, anywhere; shows what may be lost
  troupe-node recover apply PLAN DIR...           on each survivor; repeat it if it was interrupted

Then start the survivors, and join new nodes until `troupe status` is healthy.

Flags:
  --yes               apply the plan (first form only)
  --allow-data-loss   go on although some shards have no replica left, and recreate them empty,
                      or have lost their Raft log, and keep what was flushed to state/
  --help              show this text
)";

struct RecoverArgs {
  std::string step;  // empty for the short form
  std::vector<std::string> paths;
  bool yes = false;
  bool allow_data_loss = false;
  uint32_t default_shards = 0;
};

absl::Status CheckUsage(const RecoverArgs& args) {
  if (args.yes && !args.step.empty()) return absl::InvalidArgumentError(absl::StrCat(args.step, " takes no --yes"));
  if (args.allow_data_loss && !args.step.empty() && args.step != "plan") {
    return absl::InvalidArgumentError(absl::StrCat(args.step, " takes no --allow-data-loss; give it to plan"));
  }
  if (args.step == "inspect" && args.paths.size() != 1) {
    return absl::InvalidArgumentError("inspect takes one data directory");
  }
  if (args.step == "apply" && args.paths.size() < 2) {
    return absl::InvalidArgumentError("apply takes a plan and at least one data directory");
  }
  if (!args.paths.empty()) return absl::OkStatus();
  return absl::InvalidArgumentError(args.step == "plan" ? "plan takes the report of each survivor"
                                                        : "recover takes the data directory of each survivor");
}

absl::StatusOr<RecoverArgs> ParseRecoverArgs(const std::vector<std::string>& words) {
  RecoverArgs args;
  for (const std::string& word : words) {
    const bool first = args.step.empty() && args.paths.empty();
    if (word == "--yes") {
      args.yes = true;
    } else if (word == "--allow-data-loss") {
      args.allow_data_loss = true;
    } else if (word.empty() || word.front() == '-') {
      return absl::InvalidArgumentError(absl::StrCat("recover does not take ", Quoted(word, 100)));
    } else if (first && (word == "inspect" || word == "plan" || word == "apply")) {
      args.step = word;
    } else {
      args.paths.push_back(word);
    }
  }
  if (absl::Status usage = CheckUsage(args); !usage.ok()) return usage;
  return args;
}

void PrintLines(const std::vector<std::string>& lines, std::ostream& out) {
  for (const std::string& line : lines) out << Harmless(line) << "\n";
  out.flush();
}

absl::Status PrintJson(const google::protobuf::Message& message) {
  if (std::cout << recovery::ToJson(message) << std::flush) return absl::OkStatus();
  return absl::UnavailableError("cannot write to standard output; is the disk full?");
}

absl::StatusOr<std::vector<Survivor>> OpenSurvivors(Paths paths) {
  std::vector<Survivor> survivors;
  for (const std::string& path : paths) {
    for (const Survivor& earlier : survivors) {
      if (std::error_code error; !std::filesystem::equivalent(earlier.directory().path(), path, error)) continue;
      return absl::InvalidArgumentError(absl::StrCat(path, " is given twice"));
    }
    absl::StatusOr<Survivor> survivor = Survivor::Open(path);
    if (!survivor.ok()) return survivor.status();
    survivors.push_back(*std::move(survivor));
  }
  return survivors;
}

absl::StatusOr<Plan> PlanAndShow(std::vector<RecoveryReport> reports, const RecoverArgs& args, std::ostream& out) {
  absl::StatusOr<Plan> plan = recovery::PlanRecovery(
      std::move(reports), {args.default_shards, std::random_device()(), absl::ToUnixMicros(absl::Now())});
  if (!plan.ok()) return plan;
  PrintLines(recovery::SummarizePlan(*plan), out);
  if (args.allow_data_loss) return plan;
  if (recovery::LosesShards(*plan)) {
    return absl::FailedPreconditionError(
        "some shards have no usable replica among these nodes\n  add more survivors, restore a backup into a new "
        "cluster, or pass --allow-data-loss to recreate these shards empty");
  }
  if (recovery::UsesAncestors(*plan)) {
    return absl::FailedPreconditionError(
        "some shards survive only as they were before a split\n  add any other survivors, or pass --allow-data-loss to "
        "give up their later writes");
  }
  if (!recovery::UsesStatesWithoutLogs(*plan)) return plan;
  return absl::FailedPreconditionError(
      "some shards have lost their Raft log, and may lack acknowledged writes\n  add any other survivors, or pass "
      "--allow-data-loss to keep what was flushed to state/");
}

// Every directory has the plan before the first one is finished, so an interrupted run can always be resumed.
absl::Status ApplyPlan(const Plan& plan, std::vector<Survivor>& survivors) {
  for (const Survivor& survivor : survivors) {
    if (absl::Status fits = survivor.Check(plan); !fits.ok()) return fits;
  }
  for (Survivor& survivor : survivors) {
    if (absl::Status begun = survivor.Begin(plan); !begun.ok()) return begun;
  }
  for (Survivor& survivor : survivors) {
    const bool repeated = survivor.HasFinished(plan);
    if (absl::Status finished = survivor.Finish(plan); !finished.ok()) return finished;
    PrintLines({absl::StrCat(survivor.directory().path(), ": node ", survivor.directory().node_name(),
                             repeated ? " is already" : " is now", " in cluster ", plan.new_cluster_id())},
               std::cout);
    if (const auto aside = survivor.DamagedLogPath(plan); aside.has_value()) {
      PrintLines({absl::StrCat("  what was left of its Raft log is in ", *aside)}, std::cout);
    }
  }
  std::cout << (std::ssize(survivors) < plan.reports_size() ? "Apply the plan to every survivor. Then start" : "Start")
            << " the survivors, and join new nodes until `troupe status` is healthy.\n";
  return absl::OkStatus();
}

absl::Status RunInspect(const RecoverArgs& args) {
  const absl::StatusOr<Survivor> survivor = Survivor::Open(args.paths.front());
  if (!survivor.ok()) return survivor.status();
  const absl::StatusOr<RecoveryReport> report = survivor->Inspect();
  return report.ok() ? PrintJson(*report) : report.status();
}

absl::Status RunPlan(const RecoverArgs& args) {
  std::vector<RecoveryReport> reports;
  for (const std::string& path : args.paths) {
    absl::StatusOr<RecoveryReport> report = recovery::ReadReport(path);
    if (!report.ok()) return report.status();
    reports.push_back(*std::move(report));
  }
  const absl::StatusOr<Plan> plan = PlanAndShow(std::move(reports), args, std::cerr);
  return plan.ok() ? PrintJson(*plan) : plan.status();
}

absl::Status RunApply(const RecoverArgs& args) {
  const absl::StatusOr<Plan> plan = recovery::ReadPlan(args.paths.front());
  if (!plan.ok()) return plan.status();
  absl::StatusOr<std::vector<Survivor>> survivors = OpenSurvivors(Paths(args.paths).subspan(1));
  return survivors.ok() ? ApplyPlan(*plan, *survivors) : survivors.status();
}

absl::StatusOr<Plan> PlanOrResume(const std::vector<Survivor>& survivors, const RecoverArgs& args) {
  for (const Survivor& survivor : survivors) {
    if (!survivor.unfinished().has_value()) continue;
    std::cout << "This is the plan of a recovery that was interrupted.\n";
    PrintLines(recovery::SummarizePlan(*survivor.unfinished()), std::cout);
    return *survivor.unfinished();
  }
  std::vector<RecoveryReport> reports;
  for (const Survivor& survivor : survivors) {
    absl::StatusOr<RecoveryReport> report = survivor.Inspect();
    if (!report.ok()) return report.status();
    reports.push_back(*std::move(report));
  }
  return PlanAndShow(std::move(reports), args, std::cout);
}

absl::Status RunAllSteps(const RecoverArgs& args) {
  absl::StatusOr<std::vector<Survivor>> survivors = OpenSurvivors(args.paths);
  if (!survivors.ok()) return survivors.status();
  const absl::StatusOr<Plan> plan = PlanOrResume(*survivors, args);
  if (!plan.ok()) return plan.status();
  if (args.yes) return ApplyPlan(*plan, *survivors);
  std::cout << "Nothing was changed. To apply this plan, repeat the command with --yes.\n";
  return absl::OkStatus();
}

absl::Status RunStep(const RecoverArgs& args) {
  if (args.step == "inspect") return RunInspect(args);
  if (args.step == "plan") return RunPlan(args);
  return args.step == "apply" ? RunApply(args) : RunAllSteps(args);
}

}  // namespace

int RunRecoverCommand(const std::vector<std::string>& args, uint32_t default_shards) {
  if (std::ranges::count(args, "--help") + std::ranges::count(args, "-h") > 0) {
    std::cout << kRecoverHelp;
    return 0;
  }
  absl::StatusOr<RecoverArgs> parsed = ParseRecoverArgs(args);
  if (!parsed.ok()) {
    std::cerr << "error: " << parsed.status().message() << "\n  see: troupe-node recover --help\n";
    return 2;
  }
  parsed->default_shards = default_shards;
  const absl::Status done = RunStep(*parsed);
  if (done.ok()) return 0;
  const std::string text = absl::StrCat("error: ", done.message());
  PrintLines(absl::StrSplit(text, '\n'), std::cerr);
  return 1;
}

}  // namespace troupe
