// A node's one account of its disk. Background work asks here before it writes, so that it never takes the space that
// users' writes need: the node rejects those once it reaches its disk reserve (disk_space.h).
//
//   New entries                     are charged until the disk is measured, and wait once the charges are too high.
//   Snapshot transfers and splits   reserve their peak need before they begin, and have each write admitted.
//   Restores                        reserve what they have yet to write. Their writes are ordinary ones.
//   Catching up by log              has each append admitted, since nobody knows in advance what it will take.
//   The history of watches          may take half as much as is spare. Beyond that, the shards' leaders trim it.
//
// The life of a reservation:
//
//   1. Reserve counts the whole claim as unwritten, and keeps it from other background work.
//   2. Admit charges each write as recent, until two measurements have been taken.
//   3. The measurements show what the tracked states hold, and the unwritten part shrinks by as much.
//   4. Destroying the reservation releases the rest. The states that it has replaced take some seconds to go.
//
// Users' writes reserve nothing, so they can use up reserved space. The work that had reserved it then gives up.
//
// The account does no I/O and reads no clock. Its store measures the disk about once a second, and all times here count
// those routine measurements. Without a measured volume, everything fits. Thread-safe.
//
// Read next: catch_up_plan.h, node_space.h (the report), kvstore/placement/planner.h, docs/internals/disk-space.md.
#ifndef TROUPE_KVSTORE_STORAGE_SPACE_ACCOUNT_H_
#define TROUPE_KVSTORE_STORAGE_SPACE_ACCOUNT_H_

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/catch_up_plan.h"
#include "kvstore/storage/copy.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/node_space.h"

namespace troupe {

class SpaceReservation;

enum class Admission : uint8_t {
  kGranted,
  kRetry,    // recent writes may have used the space, which the next measurements will show
  kNoSpace,  // the write would reach the disk reserve
};

// How far work may fill the disk.
enum class SpaceLimit : uint8_t {
  kSpareSpace,     // up to the disk reserve
  kUsableReserve,  // also the part of the disk reserve that deletes may use
  kNone,           // for work that others wait for; its writes are always admitted
};

class SpaceAccount : public std::enable_shared_from_this<SpaceAccount> {
 public:
  // Work is reported as waiting once it has been refused for this long, and is forgotten when it stops asking.
  static constexpr int kMeasurementsUntilReported = 3;
  static constexpr int kMeasurementsUntilForgotten = 5;
  // The time that a dropped state takes to free its space (space_reclaimer.h).
  static constexpr int kMeasurementsToReclaim = 8;
  static constexpr int kMeasurementsPerRestoreClaim = 30;
  // How long a split that has run out of space waits if no more becomes spare. Each failure adds as much again.
  static constexpr int kMeasurementsBetweenSplits = 120;
  // How long a transfer that has run out of space claims what it had turned out to need. The shard may shrink, and if
  // no node reports its size, only another transfer can find that out.
  static constexpr int kMeasurementsOfLearnedNeed = 60;
  static constexpr int kMeasurementsOfUnreportedNeed = 1800;
  // ZFS shows a write in the free space only after its next sync, which may be 5 s away.
  static constexpr size_t kMeasurementsUntilShown = 6;
  // A split that claims no more than this does not make the next one wait for the space of its parent.
  static constexpr uint64_t kSmallSplitBytes = 64 << 20;
  // A burst of writes fills a disk with logs, which are truncated soon afterwards. The node reports its largest
  // capacity of this period, or the planner would add the copying of replicas just when space is shortest.
  static constexpr size_t kMeasurementsOfCapacity = 30;

  // One measurement is a call of SetVolumes, if the disk has any, and then one of SetStates. Measure the states before
  // the volumes, so that a write in between counts twice instead of not at all.
  void SetVolumes(const VolumeSpace& volumes);
  // `sizes` has the states of `replicas` and of TrackedStates.
  void SetStates(std::map<ShardId, StateId> replicas, std::map<StateId, StateSize> sizes);
  std::vector<StateId> TrackedStates() const;

  // An early measurement is a call of SetVolumes, and then one of OnEarlyMeasurement.
  bool WantsEarlyMeasurement() const;
  void OnEarlyMeasurement();
  // Call this after a measurement of either kind, with what waited for the log's disk before it. It stays charged.
  void KeepCharged(uint64_t queued_entry_bytes);

  // New entries are those that no quorum has committed yet. Their charges may exceed the spare space only by a small
  // part of the disk reserve, so the node finds its disk full while most of the reserve is left.
  // A leader may propose this many bytes before the next measurement, and then charges what it has proposed.
  uint64_t AllowanceForProposals() const;
  void ChargeProposals(uint64_t entry_bytes);
  // Whether a follower may append. Its limit is higher, because a leader can wait at less cost than it can resend.
  bool AdmitNewEntries(uint64_t entry_bytes);

  // Returns null if the claim does not fit. A claim on the spare space then counts as waiting. `begun` is a state that
  // an earlier attempt has partly written.
  std::unique_ptr<SpaceReservation> Reserve(SpaceClaim claim, SpaceLimit limit = SpaceLimit::kSpareSpace,
                                            std::optional<StateId> begun = std::nullopt);
  // Counts the claim as waiting if it does not fit, but reserves nothing.
  void Expect(SpaceClaim claim);
  // Replaces the restore's reservation, which 0 ends. Returns the missing bytes; unless those are 0, none is left.
  uint64_t ReserveForRestore(uint64_t bytes);
  // Whether a follower may append entries of this size that a quorum has committed without it.
  bool AdmitCatchUp(uint64_t entry_bytes, SpaceLimit limit = SpaceLimit::kSpareSpace);

  // These two ask the node's CatchUpPlan, and must be repeated while the replica waits.
  // Whether a replica that lacks entries of this size should append them within the disk reserve.
  bool ShouldCatchUpByLog(ShardId shard, uint64_t missing_entry_bytes);
  // Whether the replica should drop its state now, which a quorum has confirmed as outdated. The freed space is then
  // kept for its waiting transfer.
  bool ShouldDrop(ShardId shard, StateId outdated);
  // The same for the parent of a split, whose heir waits for a transfer. A parent serves nobody, so it also goes if the
  // transfer fits only without further outdated states.
  bool ShouldDropParent(ShardId heir, StateId parent);
  // For a state that one of those has just kept: whether it should be dropped anyway, because its history fills the
  // disk.
  bool ShouldDropForHistory(StateId outdated);
  // Whether a transfer waits for the space that a split holds. A replica that is behind puts its shard at risk, and the
  // split may even be waiting for that replica.
  bool SplitShouldGiveWay() const;
  // Each wish for a compaction is returned only once.
  SpaceDemand TakeDemand();

  NodeSpace Report() const;
  std::optional<VolumeSpace> volumes() const;
  // As of the last measurement; zeros for a state that it did not include.
  StateSize SizeOf(StateId state) const;
  // Whether a claim for the state would be too small, because no measurement has included the state yet.
  bool AwaitsSizeOf(StateId state) const;
  // Whether the parent of the last split still takes its space. If the next split began now, a doubling would hold more
  // and more parents beside their children.
  bool AwaitsSpaceOfLastSplit() const;

 private:
  friend class SpaceReservation;

  // Admitted bytes that a measurement may not show yet. A write may still be running during the next measurement, so it
  // counts until the one after that.
  struct RecentWrites {
    uint64_t bytes() const { return since_measurement + before_measurement; }
    void OnMeasurement() { before_measurement = std::exchange(since_measurement, 0); }

    uint64_t since_measurement = 0;
    uint64_t before_measurement = 0;
  };
  struct Running {
    SpaceClaim claim;
    std::vector<StateId> states = {};  // what they hold has been written
    SpaceLimit limit = SpaceLimit::kSpareSpace;
    int64_t spare_at_start = 0;
    bool replaces_dropped_state = false;
    bool size_is_unreported = false;  // it had asked for 0 bytes
    bool ran_out_of_space = false;
    RecentWrites recent = {};
    uint64_t source_bytes = 0;  // see SpaceReservation::SetSourceBytes
    bool has_written = false;
    uint64_t admitted_bytes = 0;  // before compression
    double stored_share = 0;      // how much of the admitted bytes its states took at the last measurement, at most 1
  };
  struct Waiting {
    SpaceClaim claim;
    int64_t since = 0;
    int64_t last_asked = 0;
  };

  // What an outdated replica has last told ShouldCatchUpByLog or ShouldDrop, and when.
  struct Outdated {
    uint64_t log_bytes = 0;
    StateId state = {};
    int64_t log_asked = INT64_MIN;
    int64_t drop_asked = INT64_MIN;
  };
  // A transfer for which a state was dropped, until it has its reservation.
  struct Promise {
    uint64_t bytes = 0;
    int64_t until = 0;
  };
  // What a transfer has turned out to need, if it ran out of space. Otherwise the same transfer would begin again.
  struct LearnedNeed {
    uint64_t bytes = 0;
    int64_t until = 0;
    bool size_is_unreported = false;
  };
  // The last large split, while its parent is expected to go.
  struct EndedSplit {
    int64_t spare_without_parent = 0;
    int64_t ended_at = 0;
  };
  // The last split that ran out of space although its claim had fitted, as on a volume that nodes share.
  struct FailedSplit {
    ShardId shard = 0;
    uint64_t claimed_bytes = 0;
    std::optional<int64_t> spare_bytes = std::nullopt;  // which was not enough; empty once the next attempt has begun
    int64_t failed_at = 0;
    int failures = 0;  // in a row
  };

  Admission Admit(Running& work, uint64_t bytes);
  void End(std::list<Running>::iterator work);
  void NoteFailedSplit(const Running& split) TROUPE_REQUIRES(mutex_);
  void NoteFailedTransfer(const Running& transfer, uint64_t refused_bytes) TROUPE_REQUIRES(mutex_);
  void ExpectUnreportedNeeds() TROUPE_REQUIRES(mutex_);
  int64_t BytesUntil(SpaceLimit limit) const TROUPE_REQUIRES(mutex_);
  // What new entries may be charged between measurements.
  uint64_t BudgetForNewEntries(bool for_leader) const TROUPE_REQUIRES(mutex_);
  CatchUpPlan Plan() const TROUPE_REQUIRES(mutex_);
  // Raises the claim of work that has run out of space, so that it does not begin again until something has changed.
  SpaceClaim WithLearnedNeed(SpaceClaim claim) const TROUPE_REQUIRES(mutex_);
  uint64_t LearnedNeedOfTransfer(ShardId shard) const TROUPE_REQUIRES(mutex_);
  uint64_t LearnedNeedOfSplit(ShardId shard) const TROUPE_REQUIRES(mutex_);
  uint64_t PromisedBytes() const TROUPE_REQUIRES(mutex_);
  bool FitsOrWait(SpaceClaim claim, uint64_t written) TROUPE_REQUIRES(mutex_);
  uint64_t BytesOf(StateId state) const TROUPE_REQUIRES(mutex_);
  uint64_t StoredBytes(const Running& work) const TROUPE_REQUIRES(mutex_);
  uint64_t UnwrittenBytes(const Running& work) const TROUPE_REQUIRES(mutex_);
  // The disk space that a write of `bytes`, counted before compression, is expected to take.
  uint64_t EstimateWrite(const Running& work, uint64_t bytes) const TROUPE_REQUIRES(mutex_);
  uint64_t ReservedBytes() const TROUPE_REQUIRES(mutex_);
  uint64_t MissingFor(uint64_t bytes) const TROUPE_REQUIRES(mutex_);
  uint64_t OutdatedBytes() const TROUPE_REQUIRES(mutex_);
  bool FillsDisk(uint64_t history) const TROUPE_REQUIRES(mutex_);
  // Whether `waiting` may fit once `running` has ended.
  bool MayFreeSpaceFor(const Running& running, const Waiting& waiting) const TROUPE_REQUIRES(mutex_);
  // Whether the work will not get its space from other work that ends, or from a state that was just dropped.
  bool IsStuck(const Waiting& work) const TROUPE_REQUIRES(mutex_);
  uint64_t HistoryAllowance(uint64_t history_bytes) const TROUPE_REQUIRES(mutex_);

  mutable Mutex mutex_;
  int64_t now_ TROUPE_GUARDED_BY(mutex_) = 0;  // the number of measurements
  std::optional<VolumeSpace> volumes_ TROUPE_GUARDED_BY(mutex_);
  std::deque<int64_t> capacities_ TROUPE_GUARDED_BY(mutex_);  // the latest sums of spare and stored bytes
  std::map<ShardId, StateId> replicas_ TROUPE_GUARDED_BY(mutex_);
  std::map<StateId, StateSize> sizes_ TROUPE_GUARDED_BY(mutex_);
  RecentWrites recent_ TROUPE_GUARDED_BY(mutex_);  // of work with a reservation
  // Its writes beyond its claims, for each of the last kMeasurementsUntilShown measurements, the newest last.
  std::deque<uint64_t> unclaimed_ TROUPE_GUARDED_BY(mutex_) = {0};
  // Early measurements count for these two as well.
  RecentWrites new_entries_ TROUPE_GUARDED_BY(mutex_);
  RecentWrites catch_up_ TROUPE_GUARDED_BY(mutex_);
  std::list<Running> running_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::pair<SpaceUse, ShardId>, Waiting> waiting_ TROUPE_GUARDED_BY(mutex_);
  std::map<StateId, int64_t> outdated_ TROUPE_GUARDED_BY(mutex_);  // when each was last offered for a drop
  std::map<ShardId, Outdated> outdated_replicas_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, Promise> promises_ TROUPE_GUARDED_BY(mutex_);
  std::map<ShardId, LearnedNeed> learned_needs_ TROUPE_GUARDED_BY(mutex_);
  std::optional<EndedSplit> ended_split_ TROUPE_GUARDED_BY(mutex_);
  std::optional<FailedSplit> failed_split_ TROUPE_GUARDED_BY(mutex_);
  int64_t reclaiming_until_ TROUPE_GUARDED_BY(mutex_) = 0;
  int64_t next_history_drop_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t restore_bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  int64_t restore_until_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool catching_up_ TROUPE_GUARDED_BY(mutex_) = true;  // whether the last AdmitCatchUp returned true
  bool wants_compaction_ TROUPE_GUARDED_BY(mutex_) = false;
};

// Holds space in an account until it is destroyed. Thread-safe.
class SpaceReservation {
 public:
  SpaceReservation(const SpaceReservation&) = delete;
  SpaceReservation& operator=(const SpaceReservation&) = delete;
  ~SpaceReservation() { account_->End(work_); }

  // Names a state that the work writes to. The reservation shrinks as that state grows.
  void Track(StateId state);
  // Tells the present size of the state that the work copies, which may have outgrown the claim. The reservation stays
  // as it is, because the excess may be rows that await compaction, which are not copied.
  void SetSourceBytes(uint64_t bytes);
  // Call this before writing so many bytes, counted before compression.
  Admission Admit(uint64_t bytes) { return account_->Admit(*work_, bytes); }

 private:
  friend class SpaceAccount;
  SpaceReservation(std::shared_ptr<SpaceAccount> account, std::list<SpaceAccount::Running>::iterator work)
      : account_(std::move(account)), work_(work) {}

  const std::shared_ptr<SpaceAccount> account_;
  const std::list<SpaceAccount::Running>::iterator work_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_SPACE_ACCOUNT_H_
