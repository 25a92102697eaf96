// A replica's Raft loop. kvstore/raft/raft.h prescribes its order.
#include <optional>
#include <utility>

#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/disk_tasks.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/replica_parts.h"
#include "support/invariants.h"

namespace troupe {

void Replica::Advance(Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  Parts& p = *parts_;
  if (p.repair.active()) return RejectWaiting(replica::DamagedError(shard_));
  if (!p.raft.has_value()) return;
  if (p.notifier.Update(p.led_term())) p.changes.OnLeadershipLost();
  if (!p.leads() && p.parked.size() + p.reader.locked().size() > 0) {
    p.parked.RejectAll(replica::NotLeaderError(shard_));
    p.reader.locked().RejectAll(replica::NotLeaderError(shard_));
  }
  if (p.barrier.active()) p.barrier.Update(p.led_term(), context.Now());
  p.parked.Wake(context.Now());
  p.ProposeWrites(*host_.shard_clock, context.Now());
  RequestReadIndex(context);
  DriveRaft(context);
  const raft::LogIndex applied_before = p.state.applied_index();
  Apply(context);
  p.tracker.Update(p.led_term(), p.state.applied());
  if (!p.splitter.idle()) AdvanceSplit(context);
  // Expiries are not paced, so they keep to one entry in a tick while a follower catches up.
  if (p.expiry.backlogged() && p.leads() && p.pacer.idle()) ExpireKeys(context);
  // Parked writes, a barrier or a move may have been waiting for these entries.
  const bool woken = p.parked.Wake(context.Now());
  if (woken) p.ProposeWrites(*host_.shard_clock, context.Now());
  if (p.barrier.active()) p.barrier.Update(p.led_term(), context.Now());
  if (woken ||
      (p.leads() && p.state.applied_index() != applied_before && !p.membership.IsIdle(*p.raft, p.state.applied()))) {
    DriveRaft(context);
  }
  // If the mailbox has no space for the reminder, the next tick continues.
  if (!p.reader.Serve(p.reads, p.raft->term(), context, ReadErrorHandler(context)) && !p.read_reminder_sent) {
    p.read_reminder_sent = context.self().Tell(GoOnReading{});
  }
  ServeChanges(context);
  if (!p.reads.idle()) p.Wake();
  if (Invariants::enabled()) p.CheckInvariants();
  if (std::exchange(p.reported_leader, p.raft->leader()) != p.raft->leader()) {
    host_.leader_changed(shard_, p.raft->leader(), p.raft->term());
  }
}

void Replica::RequestReadIndex(Context& context) {
  auto round = parts_->reads.RequestReadIndex(*parts_->raft, host_.begin_read_round);
  if (!round.has_value()) return;
  context.Then(std::move(round->confirmed),
               [this, context, id = round->id](const absl::StatusOr<raft::LogIndex>& confirmed) mutable {
                 parts_->reads.OnSharedRound(id, confirmed.ok(), *parts_->raft);
                 Advance(context);
               });
}

// A follower's entry stands in for replies to heartbeats, so it waits for one: that would have shown that the log was
// rolled back. A leader's entry gives followers their read indexes, so it waits for a commit in this term: until then,
// an earlier leader may have committed more.
void Replica::PublishTerm() {
  Parts& p = *parts_;
  const raft::Raft& raft = *p.raft;
  const bool follows = raft.leader() != raft::kNobody && p.heartbeat_term == raft.term();
  const bool has_read_index = raft.role() == raft::Role::kLeader && raft.log().Matches(raft.commit(), raft.term());
  std::optional<ReplicaTerm> entry;
  if (follows || has_read_index) entry = {raft.options().id, raft.term()};
  if (std::exchange(p.published_term, entry) != entry) host_.terms->Set(shard_, entry);
  if (has_read_index && std::exchange(p.published_commit, raft.commit()) != raft.commit()) {
    host_.terms->SetCommit(shard_, raft.commit());
  }
}

void Replica::ExpireKeys(Context& context) {
  parts_->expiry.Tick(*parts_->raft, context, [this, context](const absl::Status& proposed) mutable {
    if (!proposed.ok()) return FailWith(proposed, context);
    parts_->Wake();
    Advance(context);
  });
}

void Replica::ServeChanges(Context& context) {
  Parts& p = *parts_;
  p.changes.AddConfirmed(p.reader.TakeConfirmedChanges(), p.leads());
  p.changes.ReadFromDisk(context, ReadErrorHandler(context));
  if (p.changes.NeedsTimer()) context.After(replica::ChangeReader::kWaitResolution, EndChangeWaits{});
  if (!p.changes.RenewHistory(*p.raft, context.Now())) return;
  p.Wake();
  Advance(context);
}

void Replica::DriveRaft(Context& context) {
  Parts& p = *parts_;
  const Instant now = context.Now();
  p.transfer.TransferTo(*p.raft, p.membership.Advance(*p.raft, p.state.applied(), now), now);
  UpdateClock(now);
  PublishTerm();
  while (p.raft->HasReady()) {
    raft::Ready ready = p.raft->TakeReady();
    p.gate.AnnounceRefusal(ready.send_now);
    p.gate.AnnounceRefusal(ready.send_after);
    if (!ready.send_now.empty()) host_.send(shard_, std::move(ready.send_now));
    for (const raft::ReplicaId to : ready.snapshots_wanted) p.raft->OfferSnapshot(to, p.state.applied_index(), "");
    if (ready.install.has_value()) {
      Install(ready, context);
    } else {
      // A commit index alone is not worth a write, since it can be learned again.
      if (ready.must_sync || !ready.send_after.empty()) Persist(ready, context);
      p.state.Enqueue(std::move(ready.apply));
    }
    p.reads.OnReady(ready);
  }
}

void Replica::Persist(raft::Ready& ready, Context& context) {
  // CatchUpGate has charged a follower's entries.
  if (parts_->raft->role() == raft::Role::kLeader && parts_->space != nullptr) {
    uint64_t bytes = 0;
    for (const raft::EntryPtr& entry : ready.append) bytes += entry->bytes();
    parts_->space->ChargeProposals(bytes);
  }
  LogWrite write{.shard = shard_, .append = std::move(ready.append), .sync = ready.must_sync};
  if (ready.must_sync) write.hard_state = ready.hard_state;
  auto acknowledge = [this, context, ack = ready.ack, send = std::move(ready.send_after)]() mutable {
    if (!send.empty()) host_.send(shard_, std::move(send));
    parts_->raft->Persisted(ack);
    Advance(context);
  };
  replica::WriteLogThen(host_.disk, std::move(write), context, std::move(acknowledge));
}

void Replica::Install(raft::Ready& ready, Context& context) {
  Parts& p = *parts_;
  replica::SnapshotReceiver::Install install = p.snapshots.TakeInstall(*p.raft, ready);
  if (const absl::Status begun = p.state.BeginInstall(install.snapshot); !begun.ok()) return context.Fail(begun);
  p.expiry.Reset(install.snapshot.next_expiry);
  p.proposals.AbandonProposed();  // the snapshot may or may not contain them
  p.truncator.Reset();
  auto finish = [this, &p, context, snapshot = std::move(install.snapshot), ack = ready.ack,
                 send = std::move(ready.send_after)]() mutable {
    p.state.FinishInstall(snapshot);
    p.state_hold = host_.disk.holds->Hold(p.state.id());
    if (p.gate.state_dropped()) p.state.Resume();
    p.gate.OnInstalled();
    p.checksums.SkipTo(p.state.applied_index());
    if (!send.empty()) host_.send(shard_, std::move(send));
    p.raft->Persisted(ack);
    Advance(context);
  };
  replica::WriteLogThen(host_.disk, std::move(install.write), context, std::move(finish));
}

void Replica::Apply(Context& context) {
  using Step = replica::ShardStateMachine::Step;
  Parts& p = *parts_;
  while (true) {
    const bool urgent = p.leads() || p.proposals.has_proposed() || p.splitter.awaits_seal() ||
                        p.state.applied_index() < p.follower_read_index;
    Step step = p.state.ApplyNext(*p.raft, urgent);
    switch (step.kind) {
      case Step::Kind::kIdle:
        return;
      case Step::Kind::kBadEntry:
        return context.Fail(step.error);
      case Step::Kind::kReadFailed:
        return FailWith(step.error, context);
      case Step::Kind::kNeedsDiskRead:
        return context.RunBlocking(p.state.DiskRead(),
                                   [this, context](absl::StatusOr<replica::BatchInput> found) mutable {
                                     const absl::Status read = parts_->state.OnDiskRead(std::move(found));
                                     if (absl::IsResourceExhausted(read))
                                       return;  // no thread was free, and the next tick retries
                                     read.ok() ? Advance(context) : FailWith(read, context);
                                   });
      case Step::Kind::kApplied:
        host_.clock->AtLeast(p.state.applied().clock, context.Now());
        p.expiry.OnApplied(step.batch->change.writes);
        if (step.batch->takes_checksums) {
          p.checksums.Compute(p.state.id(), p.state.applied_index(), context, ReadErrorHandler(context));
        }
        p.truncator.OnApplied(step.batch->bytes);
        p.raft->Applied(p.state.applied_index());
        p.proposals.Complete(step.batch->entries, step.batch->outcomes);
        p.changes.OnApplied(std::move(step.batch->recorded), p.leads());
        p.notifier.OnApplied(step.batch->change.writes);
        p.splitter.OnApplied(std::move(step.batch->change));
        if (p.state.sealed()) p.proposals.RejectProposed(SplitError(shard_));
    }
  }
}

void Replica::UpdateClock(Instant now) {
  const Parts& p = *parts_;
  host_.shard_clock->Follow(p.raft->log(), p.state.applied().clock, p.led_term(), now);
}

}  // namespace troupe
