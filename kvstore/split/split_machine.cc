#include "kvstore/split/split_machine.h"

#include <algorithm>
#include <utility>

#include "kvstore/raft/broken.h"

namespace troupe::split {
namespace {

constexpr uint64_t kMaxPieceBytes = 256 << 10;
constexpr uint64_t kMinPiecesPerSecond = 8;
// While the shard takes writes, the copy pauses if it has had to wait for threads, since clients' requests then wait
// for them too. On a saturated node it works a quarter of the time.
constexpr int kPausePerWait = 16;
constexpr int kMaxPausePerWork = 3;
constexpr Duration kMaxOwedPause = absl::Seconds(1);
constexpr Duration kRetryDelay = absl::Milliseconds(10);
constexpr Duration kMinBackoff = absl::Seconds(1);
constexpr Duration kMaxBackoff = absl::Minutes(1);

// Whether users' writes could soon take the space that this split or the next one needs.
bool IsSpaceScarce(const SplitFacts& facts) {
  constexpr uint64_t kAmpleSparePerNeededByte = 4;
  return std::cmp_less(facts.spare_bytes, kAmpleSparePerNeededByte * facts.needed_bytes);
}

}  // namespace

SplitAction SplitMachine::Next(const SplitFacts& facts, Instant now) {
  if (running_ != SplitAction::kWait) return SplitAction::kWait;
  if (!std::exchange(sealed_, facts.sealed) && sealed_) {
    retry_at_ = next_piece_ = Instant();
    sealed_at_ = now;
  }
  may_use_reserve_ = sealed_ && facts.order != SplitOrder::kPublished && now >= sealed_at_ + kTimeBeforeUsingReserve;
  // With pauses, a copy can be slower than a steady load, which then fills the disk until no shard can split any more.
  yields_ = !IsSpaceScarce(facts) && (yields_ || facts.unmirrored_bytes > 0);
  const SplitAction action = Choose(facts, now);
  if (action != SplitAction::kRelease) running_ = action;
  began_ = now;
  CheckInvariants();
  return action;
}

SplitAction SplitMachine::Choose(const SplitFacts& facts, Instant now) {
  if (stage_ == Stage::kEnded) return SplitAction::kWait;
  if (stage_ == Stage::kIdle) return Begin(facts, now);
  if (stage_ == Stage::kDivided) return Release(Stage::kEnded);
  if (stage_ == Stage::kFailed || facts.replaced) return Release(Stage::kIdle);
  // The other replicas have finished the split. Snapshots of the children will fit once this parent is erased.
  if (sealed_ && out_of_space_ && facts.order == SplitOrder::kPublished) return Release(Stage::kIdle);
  if (sealed_) return Continue(facts, now);
  if (stage_ == Stage::kGivingUp) return GiveUpForSpace(facts, now);
  // Once the split is published, the peers that could send the seal may be gone.
  if (facts.order == SplitOrder::kNone || facts.order == SplitOrder::kPublished) return Release(Stage::kIdle);
  if (facts.room == DiskRoom::kEnough && !out_of_space_ && !facts.transfer_needs_space) return Continue(facts, now);
  return GiveUpForSpace(facts, now);
}

SplitAction SplitMachine::GiveUpForSpace(const SplitFacts& facts, Instant now) {
  if (stage_ == Stage::kFlushed) {
    stage_ = Stage::kGivingUp;
    retry_at_ = now + kTimeToStopSeal;
  }
  // Changes are not mirrored on a full disk. If they kept piling up in memory, the replica would stop applying entries.
  const bool can_wait = facts.unmirrored_bytes < kMirrorBytesDuringCopy;
  if (stage_ == Stage::kGivingUp && now < retry_at_ && can_wait) return SplitAction::kWait;
  // The copy itself may have filled the disk, and would do so again.
  needs_space_ = true;
  BackOff(now);
  return Release(Stage::kIdle);
}

SplitAction SplitMachine::Begin(const SplitFacts& facts, Instant now) {
  // The node has created empty children by then, which get snapshots.
  const bool wanted = facts.order != SplitOrder::kPublished && (sealed_ || facts.order == SplitOrder::kWanted);
  if (!wanted) {
    // The controller orders no new attempt while a replica says that it needs space, so this is the backoff.
    if (now >= retry_at_) needs_space_ = false;
    return SplitAction::kWait;
  }
  const bool has_space = facts.room <= (may_use_reserve_ ? DiskRoom::kLow : DiskRoom::kEnough);
  needs_space_ |= !has_space;
  return has_space && facts.may_begin && now >= retry_at_ ? SplitAction::kReserve : SplitAction::kWait;
}

SplitAction SplitMachine::Continue(const SplitFacts& facts, Instant now) const {
  if (now < retry_at_ || facts.room == DiskRoom::kLost) return SplitAction::kWait;
  if (stage_ == Stage::kFinished) return SplitAction::kDivide;
  if (sealed_ && stage_ != Stage::kCopying) return SplitAction::kFinish;
  // A sealed replica may use the reserve, but not its end: a failed write to the log would stop the node.
  if (sealed_) return facts.room == DiskRoom::kNone ? SplitAction::kWait : SplitAction::kCopy;
  if (stage_ == Stage::kCopied) return SplitAction::kFlush;
  if (stage_ == Stage::kCopying && facts.order == SplitOrder::kWanted && now >= next_piece_) return SplitAction::kCopy;
  const size_t mirror_bytes = stage_ == Stage::kCopying ? kMirrorBytesDuringCopy : kMirrorBytes;
  return facts.unmirrored_bytes >= mirror_bytes ? SplitAction::kMirror : SplitAction::kWait;
}

SplitAction SplitMachine::Release(Stage next) {
  stage_ = next;
  copied_bytes_ = 0;
  out_of_space_ = false;
  return SplitAction::kRelease;
}

void SplitMachine::OnDone(const SplitOutcome& outcome, Instant now) {
  const SplitAction action = std::exchange(running_, SplitAction::kWait);
  switch (outcome.kind) {
    case SplitOutcome::Kind::kDone:
      OnSuccess(action, outcome, now);
      break;
    case SplitOutcome::Kind::kRetry:
      retry_at_ = now + kRetryDelay;
      break;
    case SplitOutcome::Kind::kNoSpace:
      OnNoSpace(now);
      break;
    case SplitOutcome::Kind::kChildrenExist:
      stage_ = Stage::kEnded;
      break;
    case SplitOutcome::Kind::kFailed:
      if (HasStates()) stage_ = Stage::kFailed;
      BackOff(now);
  }
  CheckInvariants();
}

void SplitMachine::OnNoSpace(Instant now) {
  (HasStates() ? out_of_space_ : needs_space_) = true;
  retry_at_ = now + kMinBackoff;
}

void SplitMachine::OnSuccess(SplitAction action, const SplitOutcome& outcome, Instant now) {
  out_of_space_ = false;
  switch (action) {
    case SplitAction::kReserve:
      stage_ = Stage::kCopying;
      needs_space_ = false;
      break;
    case SplitAction::kMirror:
      break;
    case SplitAction::kCopy: {
      copied_bytes_ += outcome.bytes;
      const Duration at_rate = absl::Seconds(static_cast<double>(outcome.bytes) / static_cast<double>(rate_));
      const Duration took = now - began_;
      // Even on a saturated node most pieces get a thread at once, so one long wait must slow the next pieces too.
      owed_pause_ = std::min(owed_pause_ + kPausePerWait * (took - outcome.work), kMaxOwedPause);
      const Duration pause = std::min(owed_pause_, kMaxPausePerWork * took);
      owed_pause_ -= pause;
      if (!sealed_) next_piece_ = std::max(began_ + at_rate, std::exchange(yields_, false) ? now + pause : now);
      if (outcome.last) stage_ = Stage::kCopied;
      break;
    }
    case SplitAction::kFlush:
      stage_ = Stage::kFlushed;
      break;
    case SplitAction::kFinish:
      stage_ = Stage::kFinished;
      break;
    case SplitAction::kDivide:
      stage_ = Stage::kDivided;
      break;
    case SplitAction::kWait:
    case SplitAction::kRelease:
      raft::Broken("an outcome without a running action");
  }
}

void SplitMachine::BackOff(Instant now) {
  backoff_ = sealed_ ? kMinBackoff : std::clamp(2 * backoff_, kMinBackoff, kMaxBackoff);
  retry_at_ = now + backoff_;
}

Instant SplitMachine::next_step() const {
  return stage_ == Stage::kCopying ? std::max(retry_at_, next_piece_) : retry_at_;
}

size_t SplitMachine::piece_bytes() const {
  return sealed_ ? kMaxPieceBytes : std::clamp<uint64_t>(rate_ / kMinPiecesPerSecond, 1, kMaxPieceBytes);
}

CopyStatus SplitMachine::status() const {
  if (stage_ == Stage::kGivingUp || (stage_ == Stage::kIdle && needs_space_)) return CopyStatus::kNeedsSpace;
  if (stage_ == Stage::kCopying || stage_ == Stage::kCopied) return CopyStatus::kCopying;
  return stage_ == Stage::kIdle || stage_ == Stage::kFailed ? CopyStatus::kNone : CopyStatus::kCopied;
}

void SplitMachine::CheckInvariants() const {
  using raft::Require;
  const bool complete = stage_ == Stage::kCopied || stage_ == Stage::kFlushed || stage_ == Stage::kGivingUp;
  Require(running_ != SplitAction::kReserve || stage_ == Stage::kIdle, "a second pair of states is reserved");
  Require(running_ <= SplitAction::kReserve || HasStates(), "a split writes without having states");
  Require(running_ != SplitAction::kFinish || (sealed_ && complete), "a copy is finished too early");
  Require(running_ != SplitAction::kDivide || stage_ == Stage::kFinished, "a log would name an unfinished state");
  Require(stage_ != Stage::kFinished || sealed_, "the copy of an unsealed state is finished");
  Require(!HasStates() || !needs_space_, "a copy is kept on a full disk");
}

}  // namespace troupe::split
