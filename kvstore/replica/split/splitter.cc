#include "kvstore/replica/split/splitter.h"

#include <glog/logging.h>

#include <algorithm>
#include <vector>

#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/inheritance_cleanup.h"

namespace troupe::replica {

using split::SplitAction;
using split::SplitOutcome;

static absl::Status NoSpaceForCopy() { return absl::FailedPreconditionError("the disk has no space for the copy"); }

SplitAction Splitter::NextAction(const raft::Raft& raft, Instant now) {
  if (host_.splits.reserve == nullptr) return SplitAction::kWait;
  const AppliedPoint& applied = state_.applied();
  const bool votes =
      (applied.sealed.has_value() ? *applied.sealed : applied.point).configuration.IsVoter(raft.options().id);
  split::SplitFacts facts{.order = order(),
                          .sealed = state_.sealed(),
                          .may_begin = votes && !state_.paused(),
                          .replaced = copy_ != nullptr && copy_->parent != state_.id(),
                          .room = host_.beats->own_disk().room,
                          .unmirrored_bytes = unmirrored_bytes()};
  // Every step of every replica passes here, and they would all contend for the account's lock.
  if (!idle()) {
    const SpaceAccount& account = *host_.disk.space;
    facts.may_begin &= !account.AwaitsSizeOf(state_.id());
    // Before the cleanup, both children would get the history of the shard's sibling too. A sealed shard serves nobody,
    // so it waits for neither.
    if (!facts.sealed) facts.may_begin &= !NeedsCleanup(applied) && !account.AwaitsSpaceOfLastSplit();
    facts.needed_bytes = Claim().bytes;
    facts.transfer_needs_space = account.SplitShouldGiveWay();
    if (const std::optional<VolumeSpace> volumes = account.volumes()) facts.spare_bytes = volumes->spare_bytes;
  }
  const SplitAction action = machine_.Next(facts, now);
  if (std::exchange(announced_, machine_.status()) != machine_.status()) host_.beats->SetCopyStatus(shard_, announced_);
  if (action != SplitAction::kRelease) return action;
  copy_ = nullptr;
  collected_ = {};
  handed_bytes_ = 0;
  UpdateBackpressure();
  return NextAction(raft, now);
}

std::optional<Instant> Splitter::TakeTimer(Instant now) {
  const Instant next = machine_.next_step();
  return next > now && std::exchange(timer_, next) != next ? std::optional(next) : std::nullopt;
}

SpaceClaim Splitter::Claim() const {
  return {.use = SpaceUse::kSplit, .shard = shard_, .bytes = SplitPeakBytes(host_.disk.space->SizeOf(state_.id()))};
}

Future<ChildStates> Splitter::Reserve() {
  SpaceAccount& account = *host_.disk.space;
  reserved_ = account.Reserve(Claim(), machine_.may_use_reserve() ? SpaceLimit::kNone : SpaceLimit::kSpareSpace);
  return reserved_ == nullptr ? ResolvedFuture<ChildStates>(NoSpaceForCopy())
                              : host_.splits.reserve({.parent = shard_});
}

absl::Status Splitter::CopySpace::Admit(size_t bytes) const {
  const Admission admission = reservation->Admit(bytes);
  if (admission == Admission::kGranted || may_use_reserve) return absl::OkStatus();
  return admission == Admission::kRetry ? absl::UnavailableError("the disk has to be measured") : NoSpaceForCopy();
}

SplitOutcome Splitter::OnReserved(absl::StatusOr<ChildStates> children) {
  const auto space = std::make_shared<CopySpace>(CopySpace{std::move(reserved_)});
  if (absl::IsAlreadyExists(children.status())) return {SplitOutcome::Kind::kChildrenExist};
  if (children.status() == NoSpaceForCopy()) return {SplitOutcome::Kind::kNoSpace};
  if (!children.ok()) return {SplitOutcome::Kind::kFailed};
  for (const split::ChildState& child : **children) space->reservation->Track(child.state);
  StateStore& states = host_.disk.states;
  split::StateDivider divider(states, state_.id(), state_.applied().revision, states, **children,
                              {.import_bytes = host_.splits.import_bytes,
                               .queued_bytes = split::SplitMachine::kMirrorBytesDuringCopy,
                               .admit = [space](size_t bytes) { return space->Admit(bytes); }});
  copy_ = std::make_shared<RunningCopy>(RunningCopy{*std::move(children), state_.id(), space, std::move(divider)});
  return {};
}

std::function<absl::StatusOr<SplitOutcome>()> Splitter::DiskWork(SplitAction action) {
  copy_->divider.queue().Append(collected_);
  handed_bytes_ = copy_->divider.queue().bytes();
  // The last few rows are not worth keeping the shard's keys waiting.
  copy_->space->may_use_reserve = machine_.may_use_reserve() || action == SplitAction::kFinish;
  const auto outcome = [](const absl::Status& status) {
    return status.ok() ? absl::StatusOr<SplitOutcome>(SplitOutcome()) : status;
  };
  if (action == SplitAction::kMirror) return [=, copy = copy_] { return outcome(copy->divider.Mirror()); };
  if (action == SplitAction::kFlush) return [=, copy = copy_] { return outcome(copy->divider.Flush()); };
  if (action == SplitAction::kFinish) {
    return [=, copy = copy_, applied = state_.applied(), answers = state_.answered().Export(state_.applied().clock)] {
      return outcome(copy->divider.Finish(applied, answers));
    };
  }
  return [&states = host_.disk.states, now = host_.splits.now, copy = copy_,
          bytes = machine_.piece_bytes()]() -> absl::StatusOr<SplitOutcome> {
    const Instant began = now();
    // The claim follows from the last measurement, and the shard may have grown since then.
    copy->space->reservation->SetSourceBytes(SplitPeakBytes(states.Sizes({copy->parent})[copy->parent]));
    const absl::StatusOr<split::CopiedPiece> piece = copy->divider.CopyPiece(bytes);
    if (!piece.ok()) return piece.status();
    return SplitOutcome{.bytes = piece->bytes, .last = piece->last, .work = now() - began};
  };
}

Future<void> Splitter::Divide(const raft::Raft& raft) const {
  return host_.splits.divide({.children = copy_->children,
                              .id = raft.options().id,
                              .seal = state_.applied().sealed.value(),
                              .led = raft.role() == raft::Role::kLeader});
}

void Splitter::OnDone(const absl::StatusOr<SplitOutcome>& outcome, Instant now) {
  if (outcome.status() == NoSpaceForCopy()) return OnDone(SplitOutcome{SplitOutcome::Kind::kNoSpace}, now);
  // The store is behind with its flushes, or full, or no thread was free.
  const bool passes = absl::IsUnavailable(outcome.status()) || absl::IsResourceExhausted(outcome.status());
  LOG_IF(WARNING, !outcome.ok() && !passes)
      << "the split of " << ShardName(shard_) << " starts over: " << outcome.status().message();
  machine_.OnDone(outcome.value_or(SplitOutcome{passes ? SplitOutcome::Kind::kRetry : SplitOutcome::Kind::kFailed}),
                  now);
  if (copy_ != nullptr) handed_bytes_ = copy_->divider.queue().bytes();
  UpdateBackpressure();
}

void Splitter::Mirror(StateChange change) {
  collected_.Add(std::move(change));
  UpdateBackpressure();
}

void Splitter::UpdateBackpressure() {
  const bool pauses = unmirrored_bytes() > kMaxUnmirroredBytes;
  if (std::exchange(pauses_state_, pauses) != pauses) pauses ? state_.Pause() : state_.Resume();
}

void Splitter::ProposeWithdrawal(raft::Raft& raft, Instant now) {
  if (withdrawal_entry_.term == raft.term() && state_.applied_index() < withdrawal_entry_.index) return;
  withdrawal_entry_ =
      raft.Propose(EncodeWithdrawSplit(host_.shard_clock->Now(now), membership_.wanted().split_attempt));
}

void Splitter::Tick(raft::Raft& raft, Instant now) {
  if (order() == split::SplitOrder::kWithdrawing && raft.role() == raft::Role::kLeader) ProposeWithdrawal(raft, now);
  if (order() != split::SplitOrder::kWanted || raft.role() != raft::Role::kLeader || state_.sealed()) {
    gate_ = {};
    return;
  }
  const AppliedPoint& applied = state_.applied();
  const bool in_flight = seal_entry_.term == raft.term() && applied.point.index < seal_entry_.index;
  split::SealFacts facts{.settled = applied.point.term == raft.term() && !in_flight && !raft.ChangePending() &&
                                    membership_.IsIdle(raft, applied),
                         .foreign_intents = state_.locks().HasForeignIntents(shard_),
                         .own = machine_.status()};
  for (const raft::ReplicaId voter : raft.configuration().voters) {
    if (voter == raft.options().id) continue;
    facts.followers.push_back(
        {StatusOf(NodeOf(voter), now), peers_.IsResponsive(voter, now), peers_.IsInSync(raft, voter, now)});
  }
  if (!gate_.ShouldSeal(facts, now)) return;
  // The children's clocks go on from the stamp.
  seal_entry_ = raft.Propose(EncodeSeal(host_.shard_clock->Now(now), shard_, membership_.wanted().split_attempt));
}

bool Splitter::AnnounceSeal(raft::Raft& raft) {
  if (!state_.sealed() || std::exchange(seal_announced_, true)) return false;
  host_.splits.sealed();
  // Otherwise the followers would learn only from the next heartbeat that the Seal is committed.
  return raft.Propose(EncodeCommand(/*clock=*/0, {})).refusal == raft::Refusal::kNone;
}

void Splitter::Withdraw() {
  if (host_.beats != nullptr) host_.beats->SetCopyStatus(shard_, split::CopyStatus::kNone);
}

split::CopyStatus Splitter::StatusOf(uint32_t node, Instant now) const {
  return host_.beats == nullptr ? split::CopyStatus::kNone : host_.beats->CopyStatusOf(node, shard_, now);
}

void Splitter::AddProgress(ShardState& report, Instant now) const {
  report.split_copied_bytes = machine_.copied_bytes();
  report.split_attempt = state_.applied().split_attempt;
  for (CopyState& each : report.copies)
    each.split = each.node == report.leader ? machine_.status() : StatusOf(each.node, now);
}

}  // namespace troupe::replica
