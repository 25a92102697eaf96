#include "kvstore/service/scan_table.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "cluster/health/capacity.h"
#include "kvstore/service/snapshot_keeper.h"

namespace troupe {
namespace {

constexpr Duration kScanIdleAfter = absl::Seconds(30);
// A snapshot cannot be resumed, so its reader gets the time to consume what its library has buffered: 4 MiB at 5 kB/s.
constexpr Duration kSnapshotIdleAfter = absl::Minutes(15);
// A view expires after 60 s, or 20 s on a full disk. So that of an idle scan does not keep a disk full.
constexpr Duration kViewRenewalPeriod = absl::Seconds(3);
constexpr Duration kIdleViewRenewalPeriod = absl::Seconds(24);
constexpr Capacity kOpenScans{.what = "open scans",
                              .remedy = "end the scans that nobody reads, or spread them over more nodes"};

}  // namespace

absl::StatusOr<uint64_t> ScanTable::Open(PageRequest request, const ClusterSnapshot& snapshot,
                                         std::weak_ptr<EndScan> reader) {
  for (const ScanResult& shard : snapshot.shards) request.pinned_views.push_back(shard.view);
  const absl::StatusOr<std::shared_ptr<KeyListing>> listing = router_.BeginScan(std::move(request));
  if (!listing.ok()) return listing.status();
  const Instant now = router_.executor().Now();
  ReleasableMutexLock lock(mutex_);
  const std::vector<OpenScan> removed = MakeRoom(now);
  const uint64_t id = ++last_id_;
  kOpenScans.Report(scans_.size(), router_.budget().scans);
  const bool admitted = scans_.size() < router_.budget().scans;
  if (admitted) scans_.emplace(id, OpenScan{*listing, snapshot, std::move(reader), now});
  lock.Unlock();
  for (const OpenScan& scan : removed) {
    DropViews(scan);
    if (const std::shared_ptr<EndScan> end = scan.reader.lock())
      (*end)(absl::AbortedError("the reader of the scan had stalled, and this node needed its place for another"));
  }
  if (!admitted) return absl::ResourceExhaustedError("too many scans are running on this node; try again in a moment");
  RenewLater(id);
  return id;
}

std::vector<ScanTable::OpenScan> ScanTable::MakeRoom(Instant now) {
  std::vector<OpenScan> removed;
  for (auto next = scans_.begin(); next != scans_.end();) {
    const auto scan = next++;
    if (scan->second.reader.expired()) removed.push_back(std::move(scans_.extract(scan).mapped()));
  }
  if (scans_.size() < router_.budget().scans) return removed;
  // Plain scans go first, because their clients can resume.
  const auto victim = std::ranges::min_element(scans_, {}, [now](const auto& entry) {
    const OpenScan& scan = entry.second;
    return std::tuple(now < scan.idle_from, !scan.snapshot.shards.empty(), scan.idle_from.nanos());
  });
  if (victim != scans_.end() && now >= victim->second.idle_from)
    removed.push_back(std::move(scans_.extract(victim).mapped()));
  return removed;
}

void ScanTable::Pause(uint64_t id) {
  MutexLock lock(mutex_);
  OpenScan& scan = scans_.at(id);
  scan.idle_from = router_.executor().Now() + (scan.snapshot.shards.empty() ? kScanIdleAfter : kSnapshotIdleAfter);
}

std::shared_ptr<KeyListing> ScanTable::Resume(uint64_t id) {
  MutexLock lock(mutex_);
  const auto scan = scans_.find(id);
  if (scan == scans_.end()) return nullptr;
  scan->second.idle_from = Instant::Never();
  return scan->second.listing;
}

void ScanTable::Close(uint64_t id) {
  ReleasableMutexLock lock(mutex_);
  const auto scan = scans_.extract(id);
  lock.Unlock();
  if (!scan.empty()) DropViews(scan.mapped());
}

void ScanTable::DropViews(const OpenScan& scan) {
  // Other scans may still read a snapshot's views. They are dropped with the SharedSnapshot.
  if (!scan.snapshot.shards.empty()) return;
  for (const auto& [shard, view] : scan.listing->views()) DropHeldView(router_, shard, view);
}

void ScanTable::RenewLater(uint64_t id) {
  (void)router_.executor().RunAt(router_.executor().Now() + kViewRenewalPeriod, [this, id] { Renew(id); });
}

void ScanTable::Renew(uint64_t id) {
  const Instant now = router_.executor().Now();
  ReleasableMutexLock lock(mutex_);
  const auto found = scans_.find(id);
  if (found == scans_.end()) return;
  OpenScan& scan = found->second;
  kOpenScans.Report(scans_.size(), router_.budget().scans);
  const bool abandoned = scan.reader.expired();
  ClusterSnapshot due;
  if (now < scan.idle_from || now - scan.renewed >= kIdleViewRenewalPeriod) {
    scan.renewed = now;
    due = scan.snapshot;
  }
  lock.Unlock();
  if (abandoned) return Close(id);
  for (size_t i = 0; i < due.shards.size(); ++i) {
    const ShardId shard = due.ShardAt(i, router_.map());
    (void)router_.ReadPart(shard, ViewRenewal(router_, shard, due.shards[i].view), kViewRenewalPeriod);
  }
  RenewLater(id);
}

}  // namespace troupe
