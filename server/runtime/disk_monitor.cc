#include "server/runtime/disk_monitor.h"

#include <chrono>
#include <future>
#include <set>
#include <thread>
#include <utility>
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
constexpr std::chrono::seconds kLastRepairTimeout(5);

// A path may be any bytes, and an error's second line is a remedy for a node that does not start.
std::string FirstLineShown(absl::string_view text) {
  const std::string line(text.substr(0, text.find("\n  ")));
  return Harmless(line);
}

const char* RemedyAfterBackup(const absl::Status& cause, const ClusterMap& map) {
  if (absl::IsResourceExhausted(cause)) return "free space on its disk, and it resumes by itself";
  if (!absl::IsDataLoss(cause)) return "undo that change, and it resumes by itself";
  return IsReplicated(map) ? "restart it with --reinitialize, so that it gets the lost data from the other replicas"
                           : "restore that into a new cluster. If the backup fails, this file's keys are lost: read "
                             "the others one by one before you stop the node";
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

Problem RewriteWarning(const std::string& damage, size_t others) {
  return {.summary = "the node rewrote data files that another program had changed",
          .remedy = "keep cleanup jobs, log rotation and other programs out of the data directory",
          .details = FirstLineShown(damage) + (others > 0 ? absl::StrCat(", and ", others, " more") : "")};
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
  StopRepairing();
  if (status.ok()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the data directory is incomplete: ", FirstLineShown(status.message())));
}

// The caller may be a thread that the repair would wait for, and the disk may hang.
void DiskMonitor::RepairBeforeExit() {
  if (!repairing_) return;
  std::packaged_task<void()> repair([this] { disk_.RepairFiles([](const std::string&) {}).IgnoreError(); });
  const std::future<void> done = repair.get_future();
  std::thread(std::move(repair)).detach();
  done.wait_for(kLastRepairTimeout);
}

// The time of a report matters only for problems that end by themselves.
absl::Status DiskMonitor::CheckFiles(TroupeNode& node) {
  if (!repairing_) return absl::OkStatus();
  Health& health = node.health();
  std::set<std::string> found;
  absl::Status status = disk_.RepairFiles([&](const std::string& damage) {
    found.insert(damage);
    if (!files_lost_) health.Report(Instant(), kFilesSubject, RewritingProblem(node, damage));
  });
  files_lost_ = !status.ok();
  if (files_lost_) {
    health.Report(Instant(), kFilesSubject, LostFilesProblem(node, status));
    return status;
  }
  health.End(kFilesSubject, "all data files are in place again");
  if (!found.empty()) {
    health.Warn(kFilesSubject, RewriteWarning(*found.begin(), found.size() - 1));
    checks_until_warning_ends_ = kChecksWithRewriteWarning;
  } else if (checks_until_warning_ends_ > 0) {
    if (--checks_until_warning_ends_ == 0)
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
