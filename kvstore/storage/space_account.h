// A node's one account of its disk. Background work asks here before it writes, so that it never takes the space that
// users' writes need: the node rejects those once it reaches its disk reserve (disk_space.h).
//
//   Snapshot transfers and splits   reserve their peak need before they begin, and have each write admitted.
//   Restores                        reserve what they have yet to write. Their writes are ordinary ones.
//   Catching up by log              has each append admitted, since nobody knows in advance what it will take.
//   The history of watches          may take half as much as is spare. Beyond that, the shards' leaders trim it.
//
// Users' writes reserve nothing, so they can use up reserved space. The work that had reserved it then gives up.
//
// The account does no I/O and reads no clock. Its store measures the disk about once a second, and all times here count
// those measurements. Without a measured volume, everything fits. Thread-safe.
//
// Read next: node_space.h (the report), kvstore/placement/planner.h, docs/internals/disk-space.md.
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

class SpaceAccount : public std::enable_shared_from_this<SpaceAccount> {
 public:
  // Work is reported as waiting once it has been refused for this long, and is forgotten when it stops asking.
  static constexpr int kMeasurementsUntilReported = 3;
  static constexpr int kMeasurementsUntilForgotten = 5;
  // The time that a dropped state takes to free its space (space_reclaimer.h).
  static constexpr int kMeasurementsToReclaim = 8;
  static constexpr int kMeasurementsPerRestoreClaim = 30;
  // A burst of writes fills a disk with logs, which are truncated soon afterwards. The node reports its largest
  // capacity of this period, or the planner would add the copying of replicas just when space is shortest.
  static constexpr size_t kMeasurementsOfCapacity = 30;

  // One measurement is a call of SetVolumes, if the disk has any, and then one of SetStates. Measure the states before
  // the volumes, so that a write in between counts twice instead of not at all.
  void SetVolumes(const VolumeSpace& volumes);
  // `sizes` has the states of `replicas` and of TrackedStates.
  void SetStates(std::map<ShardId, StateId> replicas, std::map<StateId, StateSize> sizes);
  std::vector<StateId> TrackedStates() const;

  // Returns null if the claim does not fit, and then counts it as waiting. `begun` is a state that an earlier attempt
  // has partly written.
  std::unique_ptr<SpaceReservation> Reserve(SpaceClaim claim, std::optional<StateId> begun = std::nullopt);
  // For a transfer that its shard cannot do without. It may also use the part of the disk reserve that deletes may use.
  // Returns null if even that is not enough.
  std::unique_ptr<SpaceReservation> ReserveWithinReserve(SpaceClaim claim);
  // For work that others wait for, and that may therefore use the disk reserve. Its writes are always admitted.
  std::unique_ptr<SpaceReservation> ReserveRegardless(SpaceClaim claim);
  // Counts the claim as waiting if it does not fit, but reserves nothing.
  void Expect(SpaceClaim claim);
  // Replaces the restore's reservation, which 0 ends. Returns the missing bytes; unless those are 0, none is left.
  uint64_t ReserveForRestore(uint64_t bytes);
  // Whether a follower may append entries of this size that a quorum has committed without it.
  bool AdmitCatchUp(uint64_t entry_bytes);
  // The same for a follower that its shard cannot do without. It may also use the part of the disk reserve that deletes
  // may use.
  bool AdmitCatchUpWithinReserve(uint64_t entry_bytes);

  // Call this repeatedly while a transfer of `shard` waits, and a quorum has confirmed that `outdated` is not needed.
  // Returns true if that state should be dropped now, because nothing else will make the transfer fit.
  bool ShouldDrop(ShardId shard, StateId outdated);
  // For a state that ShouldDrop has just kept: whether it should be dropped anyway, because its history fills the disk.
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
  enum class Limit : uint8_t { kSpareSpace, kUsableReserve, kNone };
  struct Running {
    SpaceClaim claim;
    std::vector<StateId> states = {};  // what they hold has been written
    Limit limit = Limit::kSpareSpace;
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

  Admission Admit(Running& work, uint64_t bytes);
  void End(std::list<Running>::iterator work);
  std::unique_ptr<SpaceReservation> Begin(Running work) TROUPE_REQUIRES(mutex_);
  int64_t BytesUntil(Limit limit) const TROUPE_REQUIRES(mutex_);
  bool FitsOrWait(const SpaceClaim& claim, uint64_t written) TROUPE_REQUIRES(mutex_);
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
  RecentWrites recent_ TROUPE_GUARDED_BY(mutex_);
  std::list<Running> running_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::pair<SpaceUse, ShardId>, Waiting> waiting_ TROUPE_GUARDED_BY(mutex_);
  std::map<StateId, int64_t> outdated_ TROUPE_GUARDED_BY(mutex_);  // when each was last passed to ShouldDrop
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
