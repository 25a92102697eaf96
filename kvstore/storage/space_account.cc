#include "kvstore/storage/space_account.h"

#include <algorithm>
#include <functional>

namespace troupe {
namespace {

// An entry is written to the write-ahead log, to a table of the log store, to the state, and to the history of watches.
// A flush or a compaction holds the last two twice for a moment.
constexpr uint64_t kDiskBytesPerEntryByte = 6;
// The history may always take this fraction of the disk reserve. Trimming it further would cost watchers their
// positions, and free next to nothing.
constexpr uint64_t kReservePerMinHistory = 16;

// While work keeps waiting, users may have deleted or overwritten rows.
constexpr int kMeasurementsBetweenCompactions = 10;
// Writes may be rejected meanwhile, so this waits only for the deletion of a dropped state's tables, not for
// compaction.
constexpr int kMeasurementsBetweenHistoryDrops = 3;

uint64_t MinusOrZero(uint64_t a, uint64_t b) { return a - std::min(a, b); }

}  // namespace

void SpaceAccount::SetVolumes(const VolumeSpace& volumes) {
  MutexLock lock(mutex_);
  volumes_ = volumes;
  capacities_.push_back(volumes.spare_bytes + static_cast<int64_t>(volumes.stored_bytes));
  if (capacities_.size() > kMeasurementsOfCapacity) capacities_.pop_front();
}

void SpaceAccount::SetStates(std::map<ShardId, StateId> replicas, std::map<StateId, StateSize> sizes) {
  MutexLock lock(mutex_);
  replicas_ = std::move(replicas);
  sizes_ = std::move(sizes);
  ++now_;
  recent_.OnMeasurement();
  for (Running& work : running_) {
    work.recent.OnMeasurement();
    if (work.admitted_bytes == 0) continue;
    const uint64_t stored = std::min(StoredBytes(work), work.admitted_bytes);
    work.stored_share = static_cast<double>(stored) / static_cast<double>(work.admitted_bytes);
  }
  const int64_t forgotten = now_ - kMeasurementsUntilForgotten;
  std::erase_if(waiting_, [forgotten](const auto& work) { return work.second.last_asked < forgotten; });
  std::erase_if(outdated_, [forgotten](const auto& state) { return state.second < forgotten; });
  if (now_ >= restore_until_) restore_bytes_ = 0;
}

std::vector<StateId> SpaceAccount::TrackedStates() const {
  MutexLock lock(mutex_);
  std::vector<StateId> states;
  for (const Running& work : running_) states.insert(states.end(), work.states.begin(), work.states.end());
  return states;
}

uint64_t SpaceAccount::BytesOf(StateId state) const {
  const auto found = sizes_.find(state);
  return found == sizes_.end() ? 0 : found->second.bytes;
}

uint64_t SpaceAccount::StoredBytes(const Running& work) const {
  uint64_t bytes = 0;
  for (const StateId state : work.states) bytes += BytesOf(state);
  return bytes;
}

uint64_t SpaceAccount::UnwrittenBytes(const Running& work) const {
  return MinusOrZero(work.claim.bytes, StoredBytes(work));
}

uint64_t SpaceAccount::ReservedBytes() const {
  uint64_t bytes = restore_bytes_;
  for (const Running& work : running_) bytes += UnwrittenBytes(work);
  return bytes;
}

uint64_t SpaceAccount::MissingFor(uint64_t bytes) const {
  if (!volumes_.has_value()) return 0;
  return NodeSpace{.spare_bytes = volumes_->spare_bytes, .reserved_bytes = ReservedBytes()}.MissingFor(bytes);
}

bool SpaceAccount::FitsOrWait(const SpaceClaim& claim, uint64_t written) {
  const std::pair key(claim.use, claim.shard);
  if (MissingFor(MinusOrZero(claim.bytes, written)) == 0) {
    waiting_.erase(key);
    return true;
  }
  const auto [entry, is_new] = waiting_.try_emplace(key, Waiting{.since = now_});
  entry->second.claim = claim;
  entry->second.last_asked = now_;
  wants_compaction_ |= is_new || (now_ - entry->second.since) % kMeasurementsBetweenCompactions == 0;
  return false;
}

std::unique_ptr<SpaceReservation> SpaceAccount::Reserve(SpaceClaim claim, std::optional<StateId> begun) {
  MutexLock lock(mutex_);
  if (!FitsOrWait(claim, begun.has_value() ? BytesOf(*begun) : 0)) return nullptr;
  Running work{.claim = claim};
  if (begun.has_value()) work.states.push_back(*begun);
  return Begin(std::move(work));
}

std::unique_ptr<SpaceReservation> SpaceAccount::ReserveWithinReserve(SpaceClaim claim) {
  MutexLock lock(mutex_);
  if (std::cmp_less(BytesUntil(Limit::kUsableReserve), claim.bytes + ReservedBytes())) return nullptr;
  return Begin({.claim = claim, .limit = Limit::kUsableReserve});
}

std::unique_ptr<SpaceReservation> SpaceAccount::ReserveRegardless(SpaceClaim claim) {
  MutexLock lock(mutex_);
  return Begin({.claim = claim, .limit = Limit::kNone});
}

std::unique_ptr<SpaceReservation> SpaceAccount::Begin(Running work) {
  waiting_.erase({work.claim.use, work.claim.shard});
  const auto begun = running_.insert(running_.end(), std::move(work));
  return std::unique_ptr<SpaceReservation>(new SpaceReservation(shared_from_this(), begun));
}

int64_t SpaceAccount::BytesUntil(Limit limit) const {
  if (!volumes_.has_value() || limit == Limit::kNone) return INT64_MAX;
  if (limit == Limit::kSpareSpace) return volumes_->spare_bytes;
  return std::max<int64_t>(volumes_->spare_bytes, 0) +
         static_cast<int64_t>(std::min(volumes_->usable_reserve, volumes_->reserve_bytes));
}

void SpaceAccount::Expect(SpaceClaim claim) {
  MutexLock lock(mutex_);
  FitsOrWait(claim, /*written=*/0);
}

uint64_t SpaceAccount::ReserveForRestore(uint64_t bytes) {
  MutexLock lock(mutex_);
  restore_bytes_ = 0;
  if (bytes == 0) return 0;
  if (!FitsOrWait({.use = SpaceUse::kRestore, .bytes = bytes}, /*written=*/0)) return MissingFor(bytes);
  restore_bytes_ = bytes;
  restore_until_ = now_ + kMeasurementsPerRestoreClaim;
  return 0;
}

uint64_t SpaceAccount::EstimateWrite(const Running& work, uint64_t bytes) const {
  const uint64_t written = StoredBytes(work) + work.recent.bytes();
  const uint64_t total = std::max(work.claim.bytes, work.source_bytes);
  if (written >= total) return bytes;
  // The claim and the source count bytes after compression, so what is left of them may cover a write that looks
  // larger. Both are estimates, so a write is also expected to compress no better than the earlier ones have.
  const auto like_earlier_writes = static_cast<uint64_t>(static_cast<double>(bytes) * work.stored_share);
  return std::max(std::min(bytes, total - written), like_earlier_writes);
}

Admission SpaceAccount::Admit(Running& work, uint64_t bytes) {
  MutexLock lock(mutex_);
  const uint64_t cost = EstimateWrite(work, bytes);
  // Once its reservation is used up, the work may go on with space that no other work has reserved.
  const uint64_t unwritten = UnwrittenBytes(work);
  const uint64_t of_others = unwritten > work.recent.bytes() ? 0 : ReservedBytes() - unwritten;
  const int64_t left = BytesUntil(work.limit);
  if (std::cmp_less(left, cost + of_others + recent_.bytes())) {
    return recent_.bytes() > 0 && left > 0 ? Admission::kRetry : Admission::kNoSpace;
  }
  work.has_written = true;
  work.admitted_bytes += bytes;
  work.recent.since_measurement += cost;
  recent_.since_measurement += cost;
  return Admission::kGranted;
}

// Reservations are ignored here, because a replica that is behind puts its shard at risk.
bool SpaceAccount::AdmitCatchUp(uint64_t entry_bytes) {
  MutexLock lock(mutex_);
  const uint64_t cost = kDiskBytesPerEntryByte * entry_bytes;
  const bool fits = std::cmp_greater_equal(BytesUntil(Limit::kSpareSpace), cost + recent_.bytes());
  if (fits) recent_.since_measurement += cost;
  // The entries have probably overwritten rows, whose space a compaction can free.
  if (std::exchange(catching_up_, fits) && !fits) wants_compaction_ = true;
  return fits;
}

bool SpaceAccount::AdmitCatchUpWithinReserve(uint64_t entry_bytes) {
  MutexLock lock(mutex_);
  const uint64_t cost = kDiskBytesPerEntryByte * entry_bytes;
  // The cost is an upper bound, and the shard waits. So a single append may exceed what is left, once the earlier
  // writes have been measured. The last quarter of a reserve of the default size has space for that append.
  if (recent_.bytes() > 0 && std::cmp_less(BytesUntil(Limit::kUsableReserve), cost + recent_.bytes())) return false;
  recent_.since_measurement += cost;
  return true;
}

void SpaceAccount::End(std::list<Running>::iterator work) {
  MutexLock lock(mutex_);
  // Work that has finished drops the state that it replaces, and work that has failed drops its own.
  if (work->has_written && work->claim.shard != kMapShard) reclaiming_until_ = now_ + kMeasurementsToReclaim;
  running_.erase(work);
}

uint64_t SpaceAccount::OutdatedBytes() const {
  uint64_t bytes = 0;
  for (const auto& [state, offered] : outdated_) bytes += BytesOf(state);
  return bytes;
}

bool SpaceAccount::MayFreeSpaceFor(const Running& running, const Waiting& waiting) const {
  // A transfer that holds nothing may be asking again and again for a shard that no other node has any more.
  if (running.claim.use != SpaceUse::kSplit) return running.claim.bytes > 0 || running.has_written;
  // The snapshot will replace the state that is being copied, and that state cannot be dropped during the copy.
  if (waiting.claim.use == SpaceUse::kTransfer && waiting.claim.shard == running.claim.shard) return true;
  // A split can last for any time, as during a pause, so it must not hide a shortage that it does not cause.
  const uint64_t held = UnwrittenBytes(running) + StoredBytes(running);
  return MissingFor(waiting.claim.bytes) <= held + OutdatedBytes();
}

bool SpaceAccount::IsStuck(const Waiting& work) const {
  for (const Running& running : running_) {
    if (MayFreeSpaceFor(running, work)) return false;
  }
  return now_ >= std::max(reclaiming_until_, work.since + kMeasurementsUntilReported) &&
         MissingFor(work.claim.bytes) > 0;
}

bool SpaceAccount::SplitShouldGiveWay() const {
  MutexLock lock(mutex_);
  for (const auto& [key, waiting] : waiting_) {
    if (waiting.claim.use != SpaceUse::kTransfer || MissingFor(waiting.claim.bytes) == 0) continue;
    for (const Running& running : running_) {
      if (running.claim.use == SpaceUse::kSplit && MayFreeSpaceFor(running, waiting)) return true;
    }
  }
  return false;
}

bool SpaceAccount::FillsDisk(uint64_t history) const {
  if (!volumes_.has_value()) return false;
  if (history <= volumes_->reserve_bytes / kReservePerMinHistory) return false;
  if (volumes_->spare_bytes >= 0) return std::cmp_less(volumes_->spare_bytes, history);
  // If the disk would be full even without that history, then something else has filled it.
  return std::cmp_less_equal(-volumes_->spare_bytes, history + MarginToResume(volumes_->reserve_bytes));
}

bool SpaceAccount::ShouldDrop(ShardId shard, StateId outdated) {
  MutexLock lock(mutex_);
  const auto transfer = waiting_.find({SpaceUse::kTransfer, shard});
  if (transfer == waiting_.end() || BytesOf(outdated) == 0) return false;
  outdated_[outdated] = now_;
  // Outdated data is still better than none after a disaster, so it stays unless dropping it helps.
  if (!IsStuck(transfer->second) || MissingFor(transfer->second.claim.bytes) > OutdatedBytes()) return false;
  outdated_.erase(outdated);
  reclaiming_until_ = now_ + kMeasurementsToReclaim;
  return true;
}

// A trim is a log entry, which an outdated replica cannot apply. So its history can only go with its whole state.
bool SpaceAccount::ShouldDropForHistory(StateId outdated) {
  MutexLock lock(mutex_);
  if (!outdated_.contains(outdated) || !sizes_.contains(outdated) || now_ < next_history_drop_) return false;
  uint64_t history = 0;
  for (const auto& [state, size] : sizes_) {
    if (!outdated_.contains(state)) continue;
    // The largest history goes first, and that may be enough.
    if (size.history_bytes > sizes_.at(outdated).history_bytes) return false;
    history += size.history_bytes;
  }
  if (!FillsDisk(history)) return false;
  outdated_.erase(outdated);
  next_history_drop_ = now_ + kMeasurementsBetweenHistoryDrops;
  reclaiming_until_ = now_ + kMeasurementsToReclaim;
  return true;
}

SpaceDemand SpaceAccount::TakeDemand() {
  MutexLock lock(mutex_);
  const bool writes = std::ranges::any_of(running_, &Running::has_written);
  return {.wants_compaction = std::exchange(wants_compaction_, false),
          .replaces_states = waiting_.empty() && (writes || now_ < reclaiming_until_),
          .reserved_bytes = ReservedBytes()};
}

// Trimmed history frees its space only after a compaction. So it gives way while twice as much is still free.
uint64_t SpaceAccount::HistoryAllowance(uint64_t history_bytes) const {
  if (!volumes_.has_value()) return history_bytes;
  const auto spare = static_cast<uint64_t>(std::max<int64_t>(volumes_->spare_bytes, 0));
  uint64_t allowance = MinusOrZero(spare, ReservedBytes()) / 2;
  for (const auto& [key, work] : waiting_) {
    const uint64_t missing = MissingFor(work.claim.bytes);
    if (missing <= history_bytes) allowance = std::min(allowance, history_bytes - missing);
  }
  return std::max(allowance, volumes_->reserve_bytes / kReservePerMinHistory);
}

NodeSpace SpaceAccount::Report() const {
  MutexLock lock(mutex_);
  NodeSpace report{.reserved_bytes = ReservedBytes()};
  if (volumes_.has_value()) {
    report.spare_bytes = volumes_->spare_bytes;
    report.capacity_bytes = std::max<int64_t>(std::ranges::max(capacities_), 0);
  }
  uint64_t history_bytes = 0;
  std::multimap<uint64_t, ShardId, std::greater<>> by_history;
  for (const auto& [shard, state] : replicas_) {
    if (shard == kMapShard || BytesOf(state) == 0) continue;
    const StateSize& size = report.replicas[shard] = sizes_.at(state);
    history_bytes += size.history_bytes;
    if (size.history_bytes > 0) by_history.emplace(size.history_bytes, shard);
  }
  const uint64_t allowance = HistoryAllowance(history_bytes);
  for (auto largest = by_history.begin(); history_bytes > allowance; ++largest) {
    report.excess_history.insert(largest->second);
    history_bytes -= largest->first;
  }
  for (const Running& work : running_) report.running.push_back(work.claim);
  for (const auto& [key, work] : waiting_) {
    if (IsStuck(work)) report.waiting.emplace_back(work.claim).missing_bytes = MissingFor(work.claim.bytes);
  }
  return report;
}

std::optional<VolumeSpace> SpaceAccount::volumes() const {
  MutexLock lock(mutex_);
  return volumes_;
}

StateSize SpaceAccount::SizeOf(StateId state) const {
  MutexLock lock(mutex_);
  const auto found = sizes_.find(state);
  return found == sizes_.end() ? StateSize() : found->second;
}

bool SpaceAccount::AwaitsSizeOf(StateId state) const {
  MutexLock lock(mutex_);
  // A state that was measured before it became a replica's may have held only the first part of a snapshot.
  const auto has_state = [state](const auto& replica) { return replica.second == state; };
  return volumes_.has_value() && std::ranges::none_of(replicas_, has_state);
}

void SpaceReservation::Track(StateId state) {
  MutexLock lock(account_->mutex_);
  work_->states.push_back(state);
}

void SpaceReservation::SetSourceBytes(uint64_t bytes) {
  MutexLock lock(account_->mutex_);
  work_->source_bytes = bytes;
}

}  // namespace troupe
