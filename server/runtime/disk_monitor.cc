#include "server/runtime/disk_monitor.h"

#include <cerrno>
#include <chrono>
#include <future>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/store/store_health.h"
#include "support/file.h"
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

// systemd's StateDirectory and a container's volume are mounts that only the node sees. Once such a directory is
// deleted from outside, the node is left with the deleted one, or with the read-only tree around the former mount.
bool MayHaveLostMount(const absl::Status& cause, bool directory_is_deleted) {
  return directory_is_deleted || absl::StrContains(cause.message(), file::ErrnoStatus(EROFS).message());
}

std::string RemedyAfterBackup(const absl::Status& cause, const ClusterMap& map, bool directory_is_deleted) {
  if (absl::IsResourceExhausted(cause)) return "free space on its disk, and it resumes by itself";
  if (MayHaveLostMount(cause, directory_is_deleted)) {
    return absl::StrCat(
        "undo that change, and it resumes by itself. Under systemd or in a container, creating a deleted data "
        "directory "
        "again does not help: ",
        IsReplicated(map) ? "restart the node with --join, so that it gets its data from the other replicas"
                          : "restore the backup into a new cluster");
  }
  if (!absl::IsDataLoss(cause)) return "undo that change, and it resumes by itself";
  return IsReplicated(map) ? "restart it with --reinitialize, so that it gets the lost data from the other replicas"
                           : "restore that into a new cluster. If the backup fails, this file's keys are lost: read "
                             "the others one by one before you stop the node";
}

Problem LostFilesProblem(TroupeNode& node, const absl::Status& cause, bool directory_is_deleted) {
  return {.summary = absl::StrCat("node ", node.identity().name, " has lost data files, and acknowledges no writes"),
          .remedy = absl::StrCat("run `troupe backup DIR` while the node still runs; then ",
                                 RemedyAfterBackup(cause, node.map(), directory_is_deleted)),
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

DiskMonitor::DiskMonitor(NodeDisk& disk, const DiskReserve& reserve, std::function<StopProgress()> stop_progress,
                         Duration removal_patience)
    : disk_(disk),
      guard_(disk.guard()),
      reserve_(reserve),
      stop_progress_(std::move(stop_progress)),
      removal_patience_(removal_patience) {
  // Otherwise the first file that a store creates would bring back its directory.
  guard_->directories().SuspendCreationWhile([this] { return repairs_during_stop_ == 0 && DeletedAfterSignal(); });
}

DiskMonitor::~DiskMonitor() { guard_->directories().SuspendCreationWhile(nullptr); }

DiskRoom DiskMonitor::Check() {
  TroupeNode* const node = node_;
  if (node != nullptr && (!CheckFiles(*node).ok() || removed_)) return DiskRoom::kLost;
  const DiskRoom room = disk_.Look(reserve_);
  if (node != nullptr) WarnOfLowSpace(*node);
  return room;
}

const DirectoryRemoval& DiskMonitor::removal() {
  std::call_once(stop_began_, [this] { removal_.emplace(guard_, removal_patience_); });
  return *removal_;
}

void DiskMonitor::BeginStop() {
  if (stop_progress_() != StopProgress::kRunning) removal();
}

absl::Status DiskMonitor::RepairUnlessRemoved(FileGuard::OnDamage on_damage) {
  if (stop_progress_() == StopProgress::kRunning) return disk_.RepairFiles(on_damage);
  const DirectoryRemoval::Outcome outcome = removal().Await();
  if (outcome == DirectoryRemoval::Outcome::kRemoved && DeletedAfterSignal()) removed_ = true;
  if (removed_) return absl::OkStatus();
  // RepairFiles would check the files once more, and rewrite those that a removal has reached by then.
  if (outcome == DirectoryRemoval::Outcome::kIntact) return guard_->directories().Restore();
  ++repairs_during_stop_;
  absl::Status status = disk_.RepairFiles(on_damage);
  --repairs_during_stop_;
  return status;
}

bool DiskMonitor::FinishStop() {
  if (stop_progress_() == StopProgress::kRunning) return false;
  // A removal may have begun since the last check, while the stores were writing their last files.
  if (!removed_) {
    removed_ = removal().Await() == DirectoryRemoval::Outcome::kRemoved && DeletedAfterSignal();
  }
  if (removed_) removal().DeleteLeftovers();
  return removed_;
}

absl::Status DiskMonitor::CheckAtStop() {
  const absl::Status status = CheckFiles(*node_);
  StopRepairing();
  if (status.ok()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("the data directory is incomplete: ", FirstLineShown(status.message())));
}

// The caller may be a thread that the repair would wait for, and the disk may hang.
bool DiskMonitor::RepairBeforeExit() {
  std::packaged_task<void()> repair([this] {
    if (repairing_) RepairUnlessRemoved([](const std::string&) {}).IgnoreError();
    if (removed_) removal().DeleteLeftovers();
  });
  const std::future<void> done = repair.get_future();
  std::thread(std::move(repair)).detach();
  done.wait_for(absl::ToChronoNanoseconds(removal_patience_) + kLastRepairTimeout);
  return removed_;
}

// The time of a report matters only for problems that end by themselves.
absl::Status DiskMonitor::CheckFiles(TroupeNode& node) {
  if (!repairing_) return absl::OkStatus();
  Health& health = node.health();
  std::set<std::string> found;
  absl::Status status = RepairUnlessRemoved([&](const std::string& damage) {
    found.insert(damage);
    if (!files_lost_) health.Report(Instant(), kFilesSubject, RewritingProblem(node, damage));
  });
  if (removed_) return absl::OkStatus();
  files_lost_ = !status.ok();
  if (files_lost_) {
    health.Report(Instant(), kFilesSubject, LostFilesProblem(node, status, guard_->directories().RootWasDeleted()));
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
  bool filled_by_others = true;
  for (const Volume& volume : disk_.last_report().volumes) {
    if (volume.use.free / 2 >= volume.reserved_bytes) continue;
    filled_by_others &= HoldsLittleData(volume.use);
    low.push_back(absl::StrCat(FirstLineShown(volume.directory), " has ", volume.use.free >> 20,
                               " MiB free, and a reserve of ", volume.reserved_bytes >> 20, " MiB"));
  }
  if (low.empty()) {
    node.health().EndWarning(kSpaceSubject, "all volumes have enough free space again");
    return;
  }
  const char* const advice = filled_by_others ? "enlarge it, remove other programs' files, or lower --disk-reserve"
                                              : "enlarge it, or delete data";
  node.health().Warn(kSpaceSubject,
                     {.summary = "a volume is running out of space",
                      .remedy = absl::StrCat(
                          advice, "; below its reserve, it takes no more data until 1.25 times the reserve is free"),
                      .details = absl::StrJoin(low, "; ")});
}

}  // namespace troupe
