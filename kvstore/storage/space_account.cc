#include "kvstore/storage/space_account.h"

#include <algorithm>
#include <functional>
#include <numeric>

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
// A split is published and its parent erased some seconds after the copy has ended.
constexpr int kMeasurementsToFreeParent = 4 + SpaceAccount::kMeasurementsToReclaim;
constexpr int kMeasurementsToBeginSplit = 3;
// btrfs can take 30 s to show the space of a dropped state.
constexpr int kMeasurementsOfPromise = 40;
// Between measurements, a leader may charge half of the spare space, and a small part of the disk reserve so that it
// reaches the reserve at all. A follower's limit is far higher, because it has several leaders. If it dropped their
// appends, it would look emptier than it is.
constexpr uint64_t kLeaderPartsOfReserve = 16;
constexpr uint64_t kFollowerPartsOfReserve = 2;

uint64_t MinusOrZero(uint64_t a, uint64_t b) { return a - std::min(a, b); }

int64_t CapacityOf(const VolumeSpace& volumes) {
  return std::max<int64_t>(volumes.spare_bytes + static_cast<int64_t>(volumes.stored_bytes), 0);
}

}  // namespace

void SpaceAccount::SetVolumes(const VolumeSpace& volumes) {
  MutexLock lock(mutex_);
  volumes_ = volumes;
  for (Running& work : running_) work.ran_out_of_space |= volumes.room != DiskRoom::kEnough;
}

void SpaceAccount::SetStates(std::map<ShardId, StateId> replicas, std::map<StateId, StateSize> sizes) {
  MutexLock lock(mutex_);
  // A replica with another state than before has installed its snapshot.
  for (const auto& [shard, state] : replicas_) {
    if (replicas.contains(shard) && replicas.at(shard) != state) learned_needs_.erase(shard);
  }
  replicas_ = std::move(replicas);
  sizes_ = std::move(sizes);
  ++now_;
  if (volumes_.has_value()) capacities_.push_back(CapacityOf(*volumes_));
  if (capacities_.size() > kMeasurementsOfCapacity) capacities_.pop_front();
  recent_.OnMeasurement();
  unclaimed_.push_back(0);
  if (unclaimed_.size() > kMeasurementsUntilShown) unclaimed_.pop_front();
  new_entries_.OnMeasurement();
  catch_up_.OnMeasurement();
  for (Running& work : running_) {
    work.recent.OnMeasurement();
    if (work.admitted_bytes == 0) continue;
    const uint64_t stored = std::min(StoredBytes(work), work.admitted_bytes);
    work.stored_share = static_cast<double>(stored) / static_cast<double>(work.admitted_bytes);
  }
  const int64_t forgotten = now_ - kMeasurementsUntilForgotten;
  std::erase_if(waiting_, [forgotten](const auto& work) { return work.second.last_asked < forgotten; });
  std::erase_if(outdated_, [forgotten](const auto& state) { return state.second < forgotten; });
  std::erase_if(outdated_replicas_, [forgotten](const auto& replica) {
    return std::max(replica.second.log_asked, replica.second.drop_asked) < forgotten;
  });
  if (now_ >= restore_until_) restore_bytes_ = 0;
  std::erase_if(promises_, [now = now_](const auto& promise) { return promise.second.until <= now; });
  std::erase_if(learned_needs_, [now = now_](const auto& need) { return need.second.until <= now; });
  ExpectUnreportedNeeds();
  if (failed_split_.has_value() && !replicas_.contains(failed_split_->shard)) failed_split_.reset();
  // The abandoned copies are gone by now. If less is spare than before them, other writes have stopped the split, and
  // it need not wait for all of that space to return.
  if (failed_split_.has_value() && now_ == failed_split_->failed_at + kMeasurementsToReclaim) {
    failed_split_->spare_bytes =
        std::min(failed_split_->spare_bytes, std::optional(BytesUntil(SpaceLimit::kSpareSpace)));
  }
}

uint64_t SpaceAccount::BudgetForNewEntries(bool for_leader) const {
  if (!volumes_.has_value()) return UINT64_MAX;
  const uint64_t measured =
      std::min(static_cast<uint64_t>(std::max<int64_t>(volumes_->spare_bytes, 0)), volumes_->least_spare_bytes);
  const uint64_t spare = MinusOrZero(measured, recent_.bytes() + catch_up_.bytes());
  // A node at the end of its usable reserve must still take the deletes, for which the last quarter has space.
  const uint64_t reserve = std::clamp(volumes_->usable_reserve, volumes_->reserve_bytes / 4, volumes_->reserve_bytes);
  const uint64_t budget =
      for_leader ? spare / 2 + reserve / kLeaderPartsOfReserve : spare + reserve / kFollowerPartsOfReserve;
  return std::max(budget, kDiskBytesPerEntryByte);
}

void SpaceAccount::ChargeProposals(uint64_t entry_bytes) {
  MutexLock lock(mutex_);
  new_entries_.since_measurement += kDiskBytesPerEntryByte * entry_bytes;
}

uint64_t SpaceAccount::AllowanceForProposals() const {
  MutexLock lock(mutex_);
  return MinusOrZero(BudgetForNewEntries(/*for_leader=*/true), new_entries_.bytes()) / kDiskBytesPerEntryByte;
}

bool SpaceAccount::AdmitNewEntries(uint64_t entry_bytes) {
  MutexLock lock(mutex_);
  // The last append may exceed the budget, or one that is larger than the whole budget would never pass.
  if (new_entries_.bytes() >= BudgetForNewEntries(/*for_leader=*/false)) return false;
  new_entries_.since_measurement += kDiskBytesPerEntryByte * entry_bytes;
  return true;
}

bool SpaceAccount::WantsEarlyMeasurement() const {
  MutexLock lock(mutex_);
  // Charges last for two measurements, so these begin before any write has to wait.
  return new_entries_.bytes() + catch_up_.bytes() > BudgetForNewEntries(/*for_leader=*/true) / 4;
}

void SpaceAccount::OnEarlyMeasurement() {
  MutexLock lock(mutex_);
  new_entries_.OnMeasurement();
  catch_up_.OnMeasurement();
}

void SpaceAccount::KeepCharged(uint64_t queued_entry_bytes) {
  MutexLock lock(mutex_);
  new_entries_.before_measurement =
      std::max(new_entries_.before_measurement, kDiskBytesPerEntryByte * queued_entry_bytes);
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

SpaceClaim SpaceAccount::WithLearnedNeed(SpaceClaim claim) const {
  if (claim.use == SpaceUse::kTransfer) claim.bytes = std::max(claim.bytes, LearnedNeedOfTransfer(claim.shard));
  if (claim.use == SpaceUse::kSplit) claim.bytes = std::max(claim.bytes, LearnedNeedOfSplit(claim.shard));
  return claim;
}

uint64_t SpaceAccount::LearnedNeedOfTransfer(ShardId shard) const {
  const auto learned = learned_needs_.find(shard);
  return learned == learned_needs_.end() ? 0 : learned->second.bytes;
}

uint64_t SpaceAccount::LearnedNeedOfSplit(ShardId shard) const {
  if (!failed_split_.has_value() || failed_split_->shard != shard) return 0;
  if (now_ >= failed_split_->failed_at + int64_t{failed_split_->failures} * kMeasurementsBetweenSplits) return 0;
  // With less than its claim, the ordinary check holds the split back.
  const int64_t spare = failed_split_->spare_bytes.value_or(-1);
  if (std::cmp_less(spare, failed_split_->claimed_bytes)) return 0;
  // The margin keeps small changes of the free space from starting the split again.
  return static_cast<uint64_t>(spare) + failed_split_->claimed_bytes / 4;
}

void SpaceAccount::NoteFailedTransfer(const Running& transfer, uint64_t refused_bytes) {
  const int lasts = transfer.size_is_unreported ? kMeasurementsOfUnreportedNeed : kMeasurementsOfLearnedNeed;
  learned_needs_[transfer.claim.shard] = {.bytes = PeakBytes(StoredBytes(transfer) + refused_bytes),
                                          .until = now_ + lasts,
                                          .size_is_unreported = transfer.size_is_unreported};
}

// The planner must hear of a need that no report shows, or it would move the replica here again as soon as it has moved
// it away.
void SpaceAccount::ExpectUnreportedNeeds() {
  for (const auto& [shard, need] : learned_needs_) {
    const auto fetches_it = [id = shard](const Running& work) {
      return work.claim.use == SpaceUse::kTransfer && work.claim.shard == id;
    };
    if (need.size_is_unreported && std::ranges::none_of(running_, fetches_it)) FitsOrWait({.shard = shard}, 0);
  }
}

uint64_t SpaceAccount::PromisedBytes() const {
  uint64_t bytes = 0;
  for (const auto& [shard, promise] : promises_) bytes += promise.bytes;
  return bytes;
}

bool SpaceAccount::FitsOrWait(SpaceClaim claim, uint64_t written) {
  claim = WithLearnedNeed(claim);
  const std::pair key(claim.use, claim.shard);
  const bool is_promised = claim.use == SpaceUse::kTransfer && promises_.contains(claim.shard);
  if (MissingFor(MinusOrZero(claim.bytes, written) + (is_promised ? 0 : PromisedBytes())) == 0) {
    waiting_.erase(key);
    return true;
  }
  const auto [entry, is_new] = waiting_.try_emplace(key, Waiting{.since = now_});
  entry->second.claim = claim;
  entry->second.last_asked = now_;
  wants_compaction_ |= is_new || (now_ - entry->second.since) % kMeasurementsBetweenCompactions == 0;
  return false;
}

std::unique_ptr<SpaceReservation> SpaceAccount::Reserve(SpaceClaim claim, SpaceLimit limit,
                                                        std::optional<StateId> begun) {
  MutexLock lock(mutex_);
  const bool size_is_unreported = claim.bytes == 0;
  if (claim.use == SpaceUse::kTransfer) {
    // A size that is reported now is better than one that was guessed without a report, as just after a start.
    const auto learned = learned_needs_.find(claim.shard);
    if (learned != learned_needs_.end() && learned->second.size_is_unreported && !size_is_unreported) {
      learned_needs_.erase(learned);
    }
    claim = WithLearnedNeed(claim);
  }
  const bool fits = limit == SpaceLimit::kSpareSpace
                        ? FitsOrWait(claim, begun.has_value() ? BytesOf(*begun) : 0)
                        : std::cmp_greater_equal(BytesUntil(limit), claim.bytes + ReservedBytes());
  if (!fits) return nullptr;
  Running work{.claim = claim, .limit = limit, .spare_at_start = BytesUntil(SpaceLimit::kSpareSpace)};
  work.size_is_unreported = size_is_unreported;
  if (begun.has_value()) work.states.push_back(*begun);
  work.replaces_dropped_state = claim.use == SpaceUse::kTransfer && promises_.erase(claim.shard) > 0;
  // The failure stays on record only to lengthen the next wait.
  if (claim.use == SpaceUse::kSplit && failed_split_.has_value()) failed_split_->spare_bytes.reset();
  waiting_.erase({claim.use, claim.shard});
  const auto running = running_.insert(running_.end(), std::move(work));
  return std::unique_ptr<SpaceReservation>(new SpaceReservation(shared_from_this(), running));
}

int64_t SpaceAccount::BytesUntil(SpaceLimit limit) const {
  if (!volumes_.has_value() || limit == SpaceLimit::kNone) return INT64_MAX;
  if (limit == SpaceLimit::kSpareSpace) return volumes_->spare_bytes;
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
  if (!FitsOrWait({.use = SpaceUse::kRestore, .bytes = bytes}, /*written=*/0)) {
    return MissingFor(bytes + PromisedBytes());
  }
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
  const uint64_t unwritten = UnwrittenBytes(work);
  const bool has_outgrown_claim = unwritten <= work.recent.bytes();
  // The work may then go on with space that no other work has reserved. Nothing but the measurements vouches for that
  // space, so those writes count until even a late file system shows them.
  const uint64_t of_others = has_outgrown_claim ? ReservedBytes() - unwritten : 0;
  // Work that may use the reserve does not wait for a late file system, because its shard commits nothing meanwhile.
  const uint64_t late = work.limit == SpaceLimit::kSpareSpace ? std::reduce(unclaimed_.begin(), unclaimed_.end()) : 0;
  const uint64_t unshown = std::max(recent_.bytes(), late);
  const int64_t left = BytesUntil(work.limit);
  if (std::cmp_less(left, cost + of_others + unshown)) {
    if (unshown > 0 && left > 0) return Admission::kRetry;
    work.ran_out_of_space = true;
    if (work.claim.use == SpaceUse::kTransfer) NoteFailedTransfer(work, bytes);
    return Admission::kNoSpace;
  }
  if (has_outgrown_claim) unclaimed_.back() += cost;
  work.has_written = true;
  work.admitted_bytes += bytes;
  work.recent.since_measurement += cost;
  recent_.since_measurement += cost;
  return Admission::kGranted;
}

void SpaceAccount::NoteFailedSplit(const Running& split) {
  const bool again = failed_split_.has_value() && failed_split_->shard == split.claim.shard;
  failed_split_ = FailedSplit{.shard = split.claim.shard,
                              .claimed_bytes = split.claim.bytes,
                              .spare_bytes = split.spare_at_start,
                              .failed_at = now_,
                              .failures = again ? failed_split_->failures + 1 : 1};
}

bool SpaceAccount::AdmitCatchUp(uint64_t entry_bytes, SpaceLimit limit) {
  MutexLock lock(mutex_);
  const uint64_t cost = kDiskBytesPerEntryByte * entry_bytes;
  // New entries do not count, or a steady load on other shards could keep this one waiting for ever.
  const uint64_t unmeasured = recent_.bytes() + catch_up_.bytes();
  bool fits = false;
  if (limit == SpaceLimit::kSpareSpace) {
    // A replica that is behind puts its shard at risk, so it ignores reservations, except that of a replica without
    // data.
    uint64_t kept = PromisedBytes();
    for (const Running& work : running_) kept += work.replaces_dropped_state ? UnwrittenBytes(work) : 0;
    fits = std::cmp_greater_equal(BytesUntil(limit), cost + unmeasured + kept);
    // The entries have probably overwritten rows, whose space a compaction can free.
    if (std::exchange(catching_up_, fits) && !fits) wants_compaction_ = true;
  } else {
    // The cost is an upper bound, and the shard may be waiting. So a single append may exceed what is left, once the
    // earlier writes have been measured. The last quarter of a reserve of the default size has space for that append.
    fits = unmeasured == 0 || std::cmp_greater_equal(BytesUntil(limit), cost + unmeasured);
  }
  if (fits) catch_up_.since_measurement += cost;
  return fits;
}

void SpaceAccount::End(std::list<Running>::iterator work) {
  MutexLock lock(mutex_);
  // Work that has finished drops the state that it replaces, and work that has failed drops its own.
  if (work->has_written && work->claim.shard != kMapShard) reclaiming_until_ = now_ + kMeasurementsToReclaim;
  if (work->ran_out_of_space && work->claim.use == SpaceUse::kSplit) NoteFailedSplit(*work);
  if (work->has_written && work->claim.use == SpaceUse::kSplit && work->claim.bytes > kSmallSplitBytes) {
    // A fifth of a claim is the space for compactions, which need not be free again yet.
    const auto headroom = static_cast<int64_t>(work->claim.bytes / 5);
    ended_split_ = EndedSplit{.spare_without_parent = work->spare_at_start - headroom, .ended_at = now_};
  }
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

CatchUpPlan SpaceAccount::Plan() const {
  if (!volumes_.has_value()) return {};
  const int64_t forgotten = now_ - kMeasurementsUntilForgotten;
  std::map<ShardId, OutdatedReplica> replicas;
  for (const auto& [shard, outdated] : outdated_replicas_) {
    OutdatedReplica& replica = replicas[shard];
    if (outdated.log_asked >= forgotten) replica.log_bytes = outdated.log_bytes;
    if (outdated.drop_asked >= forgotten) replica.droppable_bytes = BytesOf(outdated.state);
    const auto transfer = waiting_.find({SpaceUse::kTransfer, shard});
    if (transfer != waiting_.end()) replica.snapshot_bytes = transfer->second.claim.bytes;
  }
  const int64_t unreserved = volumes_->spare_bytes - static_cast<int64_t>(ReservedBytes() + PromisedBytes());
  return PlanCatchUp(replicas, unreserved, std::min(volumes_->usable_reserve, volumes_->reserve_bytes));
}

bool SpaceAccount::ShouldCatchUpByLog(ShardId shard, uint64_t missing_entry_bytes) {
  MutexLock lock(mutex_);
  Outdated& replica = outdated_replicas_[shard];
  replica.log_bytes = kDiskBytesPerEntryByte * missing_entry_bytes;
  replica.log_asked = now_;
  return Plan().by_log.contains(shard);
}

bool SpaceAccount::ShouldDrop(ShardId shard, StateId outdated) {
  MutexLock lock(mutex_);
  const auto transfer = waiting_.find({SpaceUse::kTransfer, shard});
  if (transfer == waiting_.end() || BytesOf(outdated) == 0) return false;
  Outdated& replica = outdated_replicas_[shard];
  replica.state = outdated;
  replica.drop_asked = outdated_[outdated] = now_;
  // Outdated data is still better than none after a disaster, so it stays while other space may come.
  if (!IsStuck(transfer->second) || Plan().drop != shard) return false;
  outdated_.erase(outdated);
  outdated_replicas_.erase(shard);
  promises_[shard] = {.bytes = transfer->second.claim.bytes, .until = now_ + kMeasurementsOfPromise};
  reclaiming_until_ = now_ + kMeasurementsToReclaim;
  return true;
}

bool SpaceAccount::ShouldDropParent(ShardId heir, StateId parent) {
  MutexLock lock(mutex_);
  const auto transfer = waiting_.find({SpaceUse::kTransfer, heir});
  if (transfer == waiting_.end() || BytesOf(parent) == 0) return false;
  outdated_[parent] = now_;
  if (!IsStuck(transfer->second) || MissingFor(transfer->second.claim.bytes) > OutdatedBytes()) return false;
  outdated_.erase(parent);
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
  // A compaction that began between two splits would rewrite the store beside the next copy.
  const bool next_split_may_follow =
      ended_split_.has_value() &&
      now_ <= ended_split_->ended_at + kMeasurementsToFreeParent + kMeasurementsToBeginSplit;
  return {.wants_compaction = std::exchange(wants_compaction_, false),
          .replaces_states = waiting_.empty() && (writes || now_ < reclaiming_until_ || next_split_may_follow),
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
    report.capacity_bytes = capacities_.empty() ? CapacityOf(*volumes_) : std::ranges::max(capacities_);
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
  // The planner must hear of this at once, or it would order the split again as soon as it has withdrawn it.
  if (failed_split_.has_value() && report.WaitingSplitOf(failed_split_->shard) == nullptr) {
    SpaceClaim claim = WithLearnedNeed({.use = SpaceUse::kSplit, .shard = failed_split_->shard});
    claim.missing_bytes = MissingFor(claim.bytes);
    if (claim.bytes > 0 && claim.missing_bytes > 0) report.waiting.push_back(claim);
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

bool SpaceAccount::AwaitsSpaceOfLastSplit() const {
  MutexLock lock(mutex_);
  if (!volumes_.has_value() || !ended_split_.has_value()) return false;
  // Other writes may have taken the space for good, so the wait has a limit.
  if (now_ > ended_split_->ended_at + kMeasurementsToFreeParent) return false;
  const bool shows_children = now_ > ended_split_->ended_at;
  return !shows_children || volumes_->spare_bytes < ended_split_->spare_without_parent;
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
