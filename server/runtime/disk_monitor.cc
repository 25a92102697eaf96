#include "server/runtime/disk_monitor.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/store/store_health.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr char kFilesSubject[] = "data files";
constexpr char kSpaceSubject[] = "disk space";
// A day, so that the work of a nightly job is still seen in the morning.
constexpr int kChecksWithRewriteWarning = 24 * 3600;

// A path may be any bytes, and an error's second line is a remedy for a node that does not start.
std::string FirstLineShown(absl::string_view text) {
  const std::string line(text.substr(0, text.find('\n')));
  return IsUtf8(line) ? line : Escaped(line);
}

const char* RemedyAfterBackup(const absl::Status& cause, const ClusterMap& map) {
  if (absl::IsResourceExhausted(cause)) return "free space on its disk, and it resumes by itself";
  if (!absl::IsDataLoss(cause)) return "undo that change, and it resumes by itself";
  return IsReplicated(map) ? "restart it with --reinitialize, so that it gets the lost data from the other replicas"
                           : "restore the newest complete backup into a new cluster, since this file's keys are lost";
}

Problem LostFilesProblem(TroupeNode& node, const absl::Status& cause) {
  return {.summary = absl::StrCat("node ", node.identity().name, " has lost data files, and acknowledges no writes"),
          .remedy = absl::StrCat("run `troupe backup DIR` while the node still runs; then ",
                                 RemedyAfterBackup(cause, node.map())),
          .details = FirstLineShown(cause.message()),
          .own = true};
}

Problem RewritingProblem(TroupeNode& node, const std::string& damage) {
  return {.summary = absl::StrCat("node ", node.identity().name, " is rewriting data files"),
          .remedy = "do not stop it until it has finished",
          .details = FirstLineShown(damage),
          .own = true};
}

Problem RewriteWarning(const std::string& damage) {
  return {.summary = "the node rewrote data files that another program had changed",
          .remedy = "keep cleanup jobs, log rotation and other programs out of the data directory",
          .details = FirstLineShown(damage)};
}

}  // namespace

DiskRoom DiskMonitor::Check() {
  TroupeNode* const node = node_;
  if (node != nullptr && !CheckFiles(*node).ok()) return DiskRoom::kLost;
  const DiskRoom room = disk_.Look(reserve_);
  if (node != nullptr) WarnOfLowSpace(*node);
  return room;
}

absl::Status DiskMonitor::CheckAtStop() {
  const absl::Status status = CheckFiles(*node_);
  if (status.ok()) return status;
  return absl::DataLossError(absl::StrCat("the data directory is incomplete: ", FirstLineShown(status.message())));
}

// The time of a report matters only for problems that end by themselves.
absl::Status DiskMonitor::CheckFiles(TroupeNode& node) {
  if (!repairing_) return absl::OkStatus();
  Health& health = node.health();
  std::string first_damage;
  absl::Status status = disk_.RepairFiles([&](const std::string& damage) {
    if (first_damage.empty()) first_damage = damage;
    if (!files_lost_) health.Report(Instant(), kFilesSubject, RewritingProblem(node, damage));
  });
  files_lost_ = !status.ok();
  if (files_lost_) {
    health.Report(Instant(), kFilesSubject, LostFilesProblem(node, status));
    return status;
  }
  health.End(kFilesSubject, "all data files are in place again");
  if (!first_damage.empty()) {
    health.Warn(kFilesSubject, RewriteWarning(first_damage));
    checks_until_warning_ends_ = kChecksWithRewriteWarning;
  } else if (checks_until_warning_ends_ > 0 && --checks_until_warning_ends_ == 0) {
    health.EndWarning(kFilesSubject, "no data file had to be rewritten for a day");
  }
  return status;
}

void DiskMonitor::WarnOfLowSpace(TroupeNode& node) {
  std::vector<std::string> low;
  for (const Volume& volume : disk_.last_report().volumes) {
    if (volume.use.free / 2 >= volume.reserved_bytes) continue;
    low.push_back(absl::StrCat(FirstLineShown(volume.directory), " has ", volume.use.free >> 20,
                               " MiB free, and a reserve of ", volume.reserved_bytes >> 20, " MiB"));
  }
  if (low.empty()) {
    node.health().EndWarning(kSpaceSubject, "all volumes have enough free space again");
    return;
  }
  node.health().Warn(kSpaceSubject, {.summary = "a volume is running out of space",
                                     .remedy = "enlarge it, or delete data; below its reserve, it takes no more data",
                                     .details = absl::StrJoin(low, "; ")});
}

}  // namespace troupe
