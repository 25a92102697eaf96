#include "kvstore/replica/replica.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/conversion_step.h"
#include "kvstore/replica/disk_tasks.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/replica_parts.h"
#include "kvstore/replica/shard_capacities.h"
#include "kvstore/replica/writes/traced_reply.h"

namespace troupe {

Replica::Replica(ShardId shard, SlotRange slots, ReplicaHost host)
    : shard_(shard), slots_(slots), host_(std::move(host)), parts_(std::make_unique<Parts>(shard, slots, host_)) {}

Replica::~Replica() = default;

// Starting, stopping and damage.

void Replica::Started(Context& context) {
  parts_->quiescence.Withdraw();  // an earlier incarnation may have led, or been quiescent
  parts_->splitter.Withdraw();
  if (host_.listener != nullptr) host_.listener->OnLeadershipLost(shard_);
  const auto load = [shard = shard_, disk = host_.disk] { return Restore(shard, disk.logs, disk.states); };
  // The empty write is a fence behind the writes of earlier incarnations. A log that was read before it could lack
  // acknowledged entries.
  replica::WriteLogThen(host_.disk, {.shard = shard_}, context, [this, context, load]() mutable {
    context.RunBlocking(load, [this, context](absl::StatusOr<RestoredCopy> restored) mutable {
      if (absl::IsResourceExhausted(restored.status())) return context.Fail(restored.status());  // no thread was free
      if (absl::IsAborted(restored.status())) return context.Fail(restored.status());  // the node stays up for a backup
      // Without its log, the replica does not know its votes and acknowledgements.
      if (!restored.ok()) return host_.disk.exit(LogDamaged(restored.status()));
      const uint64_t state = restored->copy.state.value();
      if (state == *host_.condemned) restored->damage = absl::DataLossError("its data is damaged");
      if (state == *host_.dropped) restored->damage = absl::DataLossError("it has dropped its outdated data");
      Open(*std::move(restored), context);
    });
  });
}

void Replica::Open(RestoredCopy restored, Context& context) {
  Parts& p = *parts_;
  p.state_hold = host_.disk.holds->Hold(restored.copy.state);
  if (restored.damage.ok())
    restored.damage = p.state.Open(restored.copy.state, restored.applied, restored.answers, restored.txn_rows);
  if (!restored.damage.ok()) {
    p.repair.Begin(std::move(restored));
    return Repair(context);
  }
  raft::Options options = host_.options;
  options.id = restored.copy.replica;
  options.seed += shard_;
  p.raft.emplace(options, restored.raft);
  p.state.SetEarliestExpiry(restored.next_expiry);
  p.expiry.Reset(restored.next_expiry);
  p.truncator.OnRestored(restored.raft);
  host_.clock->AtLeast(p.state.applied().clock, context.Now());
  UpdateClock(context.Now());
  if (host_.splits.takes_over) p.raft->TakeOver();
  // A sole voter need not wait for an election timeout.
  const raft::Configuration& members = p.raft->configuration();
  if (members.voters.size() == 1 && members.IsVoter(options.id)) p.raft->Campaign();
  Advance(context);
  for (RaftMessages& messages : p.early_messages.Take()) Handle(std::move(messages), context);
}

// A replica that fails again and again, as on an entry that it cannot apply, must not count as having a leader.
void Replica::Restarting(const absl::Status&, Context&) {
  host_.terms->Set(shard_, std::nullopt);
  host_.leader_changed(shard_, raft::kNobody, raft::Term());
}

// Other requests get kUnknown when their replies are destroyed. The router retries after both errors.
void Replica::Stopping(Context&) {
  parts_->splitter.Withdraw();
  parts_->quiescence.Withdraw();
  host_.terms->Set(shard_, std::nullopt);
  if (parts_->notifier.Update(raft::Term())) parts_->changes.OnLeadershipLost();
  RejectWaiting(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is stopping on this node; nothing was done")));
}

void Replica::Repair(Context& context) {
  RejectWaiting(replica::DamagedError(shard_));
  const auto open = [this, context](RestoredCopy repaired) mutable { Open(std::move(repaired), context); };
  const absl::Status asked = parts_->repair.Tick(parts_->membership.wanted().copies, context, open);
  if (!asked.ok()) context.Fail(asked);
}

bool Replica::RestartIfDamaged(const absl::Status& error, Context& context) {
  if (!absl::IsDataLoss(error)) return false;
  host_.state_failed(error);
  const std::optional<raft::Raft>& raft = parts_->raft;
  // The only replica keeps serving what is still readable.
  if (!raft.has_value() || !OthersHave(raft->configuration(), raft->options().id)) return false;
  *host_.condemned = parts_->state.id().value();
  context.Fail(error);
  return true;
}

void Replica::FailWith(const absl::Status& error, Context& context) {
  if (!RestartIfDamaged(error, context)) context.Fail(error);
}

void Replica::Handle(Distrust, Context& context) {
  RestartIfDamaged(absl::DataLossError("its content differs from that of most replicas"), context);
}

void Replica::Handle(const StateDamaged& damaged, Context& context) {
  if (damaged.state == parts_->state.id()) RestartIfDamaged(damaged.error, context);
}

// Events from the node.

void Replica::Handle(RaftTick, Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  Parts& p = *parts_;
  if (p.repair.active()) return Repair(context);
  if (!p.raft.has_value()) return;
  // A restarted leader may need this replica's log to commit anything newer. A repair puts its snapshot under that log.
  if (p.snapshots.TakeDiscarded() && p.gate.state_dropped()) {
    return context.Fail(
        absl::UnavailableError("the replica has dropped its data, and the Raft snapshot is older than its log"));
  }
  const Instant now = context.Now();
  p.quiescence.SetStall(p.progress.Tick(*p.raft, p.state.applied_index()));
  p.quiescence.Tick(*p.raft, p.IsIdle(now), p.expiry.next(), now);
  p.peers.Tick(*p.raft);
  p.pacer.Tick(*p.raft, now);
  p.state.Tick();
  p.reader.Tick(now);
  p.notifier.Tick(p.state.locks(), now);
  if (p.leads()) p.parked.Tick(now);
  for (const auto& [serial, holder] : p.reader.locked().OverdueHolders(now)) p.parked.AskToYield(*holder);
  if (p.proposals.DelaysRenewals(now)) p.notifier.OnRenewalsDelayed(now);
  // The disks may have become full since these writes arrived.
  if (p.leads() && p.proposals.has_waiting()) p.proposals.RejectWithoutSpace(p.peers.Space(*p.raft, now));
  p.proposals.RejectNearDeadline(now);
  p.reads.RejectNearDeadline(now);
  if (p.splitter.has_split()) return Advance(context);
  p.splitter.Tick(*p.raft, now);
  if (p.leads() && p.trimmer.Tick(*p.raft, p.state.applied(), now)) p.Wake();
  if (p.leads() && p.cleaner.Tick(*p.raft, p.state.applied(), now)) p.Wake();
  p.transfer.Tick(*p.raft, p.desired(), now);
  ExpireKeys(context);
  Advance(context);
}

void Replica::Handle(RaftMessages messages, Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  Parts& p = *parts_;
  if (!p.raft.has_value()) return p.early_messages.Add(std::move(messages));
  // On a slow link, replies to a leader's last heartbeats arrive after it has become quiescent.
  const auto is_news = [&p](const raft::Message& message) {
    return message.kind != raft::MessageKind::kHeartbeatReply || message.term != p.led_term();
  };
  if (std::ranges::any_of(messages.messages, is_news)) p.Wake();
  const Instant now = context.Now();
  if (messages.shard_clock.has_value())
    p.notifier.OnClockAdvanced(host_.shard_clock->Merge(*messages.shard_clock, now));
  for (raft::Message& message : messages.messages) {
    if (message.to != p.raft->options().id) continue;  // it is for an earlier replica on this node
    if (const absl::Status complete = replica::CheckLogIsComplete(shard_, *p.raft, message); !complete.ok()) {
      (void)host_.disk.logs.GiveUp();
      return host_.disk.exit(LogDamaged(complete));
    }
    if (message.kind == raft::MessageKind::kHeartbeat) p.heartbeat_term = std::max(p.heartbeat_term, message.term);
    p.peers.OnMessage(message);
    p.freshness.OnMessage(*p.raft, message, messages.clock, now);
    // Backpressure: Raft treats the append as lost, and the leader sees that this replica is behind.
    if (!message.entries.empty() && p.state.backlogged()) continue;
    if (!p.gate.Admits(*p.raft, message, now)) continue;
    if (message.kind == raft::MessageKind::kSnapshot) {
      TakeOffer(std::move(message), context);
      continue;
    }
    p.raft->Step(message);
    if (std::optional<raft::Message> offer = p.gate.OfferFor(*p.raft, message, now))
      TakeOffer(*std::move(offer), context);
  }
  UpdateClock(now);
  Advance(context);
}

void Replica::TakeOffer(raft::Message offer, Context& context) {
  const bool needed_for_quorum = parts_->gate.IsAwaitedByLeader(*parts_->raft, context.Now());
  parts_->snapshots.OnOffer(std::move(offer), needed_for_quorum, *parts_->raft, context,
                            [this, context](const absl::Status& fetched) mutable {
                              if (absl::IsResourceExhausted(fetched)) DropOutdatedState(context);
                              if (fetched.ok()) Advance(context);
                            });
}

// The log, term and vote stay, so the replica goes on voting as before. It cannot win an election, because a quorum has
// a longer log. After a restart, its missing state is repaired like a damaged one.
void Replica::DropOutdatedState(Context& context) {
  Parts& p = *parts_;
  if (p.gate.state_dropped() || !p.gate.IsOutdated(*p.raft)) return;
  // A node that has any shard's only replica refuses to start when one of its states is missing.
  if (!host_.map->replicated) return;
  // A read that is under way would find its keys missing.
  if (!p.reads.idle() || !p.reader.idle() || p.splitter.copying() || p.splitter.has_split() || p.state.paused()) return;
  if (SpaceAccount& account = *host_.disk.space; !account.ShouldDrop(shard_, p.state.id())) {
    // The snapshot may not fit even after the drop, so a replica that its shard needs keeps the means to catch up by
    // log.
    if (!p.gate.OthersAcceptWrites(*p.raft, context.Now()) || !account.ShouldDropForHistory(p.state.id())) return;
  }
  p.gate.OnStateDropped();
  p.state.Pause();
  *host_.dropped = p.state.id().value();
  host_.healed(shard_, "drops its outdated data to make space, and waits for a Raft snapshot");
  // The log still names the state, so the sweeper would not drop it. If this fails, it does so after the install.
  context.RunBlocking([&states = host_.disk.states, state = p.state.id()] { return states.Drop(state); },
                      [](const absl::Status&) {});
}

void Replica::Handle(StatesFlushed message, Context& context) {
  Parts& p = *parts_;
  if (!p.raft.has_value()) return;
  context.RunBlocking([&states = host_.disk.states, state = p.state.id()] { return states.Flushed(state); },
                      [&p, context, message](const absl::StatusOr<std::optional<AppliedPoint>>& flushed) {
                        if (!flushed.ok() || !flushed->has_value()) return;
                        const raft::LogIndex index = (*flushed)->point.index;
                        if (message.keep_in_memory) return p.truncator.TruncateOnDisk(p.raft->log(), index);
                        p.truncator.Truncate(*p.raft, p.pacer.LimitTruncation(index),
                                             p.peers.Positions(*p.raft, context.Now()));
                      });
}

void Replica::Handle(const TransferProgress& progress, Context&) {
  Parts& p = *parts_;
  if (!p.raft.has_value()) return;
  p.pacer.OnTransferProgress(*p.raft, progress);
  if (!p.pacer.idle()) p.Wake();
}

void Replica::Handle(WantedCopies wanted, Context& context) {
  Parts& p = *parts_;
  if (wanted == p.membership.wanted()) return;
  p.membership.SetWanted(std::move(wanted));
  if (p.leads()) p.transfer.LeaveIfAsked(*p.raft, p.desired(), context.Now());
  p.Wake();
  Advance(context);
}

void Replica::Handle(NodeGone gone, Context& context) {
  Parts& p = *parts_;
  if (!p.raft.has_value() || p.raft->leader() == raft::kNobody || NodeOf(p.raft->leader()) != gone.node) return;
  p.Wake();
  p.quiescence.OnLeaderGone();
  p.raft->LeaderGone(p.raft->leader());
  Advance(context);
}

void Replica::Handle(GiveUpLead, Context& context) {
  Parts& p = *parts_;
  p.transfer.SetStopping();
  if (!p.raft.has_value()) return;
  p.transfer.LeaveIfAsked(*p.raft, p.desired(), context.Now());
  p.Wake();
  Advance(context);
}

// Requests.

void Replica::RejectWaiting(const absl::Status& error) {
  parts_->parked.RejectAll(error);
  parts_->proposals.RejectWaiting(error);
  parts_->reads.RejectWaiting(error);
  parts_->reader.locked().RejectAll(error);
}

void Replica::Handle(Batch<WriteKeys>& writes, Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  if (parts_->splitter.has_split()) return replica::RejectEach(writes, SplitError(shard_));
  Parts& p = *parts_;
  p.Wake();
  const Instant now = context.Now();
  const replica::VoterSpace space = p.leads() ? p.peers.Space(*p.raft, now) : replica::VoterSpace();
  const bool applied_earlier_terms = p.state.applied().point.term == p.led_term();
  for (auto& [request, reply] : writes) {
    replica::TraceArrival(host_.tracer, "replica.write", shard_, request, reply, context.system().executor());
    absl::Status admitted;
    for (const WriteKey& write : request.writes) admitted.Update(replica::CheckSlot(shard_, slots_, write.key));
    if (admitted.ok() && p.leads()) admitted = replica::CheckDiskSpace(shard_, request, space);
    if (!admitted.ok()) {
      if (absl::IsResourceExhausted(admitted) && replica::RenewsLeases(request)) p.notifier.OnRenewalsDelayed(now);
      reply(std::move(admitted));
    } else if (p.leads()) {
      p.parked.Add(std::move(request), std::move(reply), now, applied_earlier_terms);
    } else {
      p.parked.PassOn(std::move(request), std::move(reply));
    }
  }
  Advance(context);
}

void Replica::Handle(Batch<ReadKey>& reads, Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  if (parts_->splitter.has_split()) return replica::RejectEach(reads, SplitError(shard_));
  Parts& p = *parts_;
  replica::KeyReads fresh;
  for (auto& [read, reply] : reads) {
    if (!read.freshness.linearizable() || !p.leads()) p.Wake();
    replica::TraceArrival(host_.tracer, "replica.read", shard_, read, reply, context.system().executor());
    if (absl::Status admitted = replica::CheckSlot(shard_, slots_, read.key); !admitted.ok()) {
      reply(std::move(admitted));
    } else if (!read.freshness.linearizable() && p.IsFresh(read.freshness, context.Now())) {
      fresh.emplace_back(std::move(read), std::move(reply));
    } else if (read.freshness.linearizable() || p.leads()) {
      p.reads.Add(std::move(read), std::move(reply));
    } else {
      reply(replica::TooStaleError(shard_));
    }
  }
  p.reads.AddReady(std::move(fresh));
  Advance(context);
}

void Replica::Handle(ReadKeyBatch batch, Reply<KeyReadings> reply, Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  if (parts_->splitter.has_split()) return reply(SplitError(shard_));
  Parts& p = *parts_;
  const bool linearizable = batch.freshness.linearizable();
  if (!linearizable || !p.leads()) p.Wake();
  replica::TraceArrival(host_.tracer, "replica.read", shard_, batch, reply, context.system().executor());
  for (ReadKey& read : batch.reads) {
    read.freshness = batch.freshness;
    if (absl::Status admitted = replica::CheckSlot(shard_, slots_, read.key); !admitted.ok())
      return reply(std::move(admitted));
  }
  if (!linearizable && p.IsFresh(batch.freshness, context.Now())) {
    replica::KeyBatchReads fresh;
    fresh.emplace_back(std::move(batch), std::move(reply));
    p.reads.AddReady({}, std::move(fresh));
  } else if (linearizable || p.leads()) {
    p.reads.Add(std::move(batch), std::move(reply));
  } else {
    reply(replica::TooStaleError(shard_));
  }
  Advance(context);
}

void Replica::Handle(Batch<ListenerCall>& calls, Context& context) {
  const BusyTime::Scope busy(parts_->busy);
  if (parts_->splitter.has_split()) return replica::RejectEach(calls, SplitError(shard_));
  Parts& p = *parts_;
  if (!p.leads()) p.Wake();
  for (auto& [call, reply] : calls) {
    if (host_.listener == nullptr) {
      reply(absl::UnimplementedError(absl::StrCat(ShardName(shard_), " has no listener")));
    } else if (!call.writes) {
      p.reads.Add(std::move(call), std::move(reply));
    } else if (p.leads()) {
      host_.listener->OnCall(shard_, /*confirmed=*/nullptr, call, reply);
    } else {
      reply(replica::NotLeaderError(shard_));
    }
  }
  Advance(context);
}

void Replica::Handle(ScanShard scan, Reply<ScanResult> reply, Context& context) {
  Parts& p = *parts_;
  if (p.splitter.has_split() && scan.view == 0) return reply(SplitError(shard_));
  if (replica::kShardScans.IsFull(p.reads.scans() + p.reader.running_scans(), kMaxScans * host_.scale.requests, shard_))
    return reply(replica::BusyError(shard_));
  // A view never changes, so its holder need not lead any more.
  if (scan.view != 0 || (!scan.after_proposals && p.IsFresh(scan.freshness, context.Now()))) {
    const raft::Term term = p.raft.has_value() ? p.raft->term() : raft::Term();
    return p.reader.Scan(std::move(scan), std::move(reply), term, context, ReadErrorHandler(context));
  }
  if (!scan.freshness.linearizable() && !scan.after_proposals && !p.leads())
    return reply(replica::TooStaleError(shard_));
  if (!p.leads()) p.Wake();
  p.reads.Add(std::move(scan), std::move(reply));
  Advance(context);
}

void Replica::Handle(ConvertLayout, Reply<ConversionProgress> reply, Context& context) {
  if (!parts_->raft.has_value()) return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is loading")));
  if (parts_->splitter.copying()) return reply(absl::UnavailableError("a split is copying the rows"));
  if (parts_->gate.state_dropped()) return reply(absl::UnavailableError("the replica waits for a Raft snapshot"));
  auto done = [this, context, reply = std::move(reply)](absl::StatusOr<ConversionProgress> progress) mutable {
    if (!RestartIfDamaged(progress.status(), context)) Advance(context);
    reply(std::move(progress));
  };
  replica::RunConversionStep(host_.disk.states, parts_->state, context, std::move(done));
}

void Replica::Handle(ReadChanges read, Reply<ChangePage> reply, Context& context) {
  if (parts_->splitter.has_split()) return reply(SplitError(shard_));
  parts_->changes.Add(std::move(read), std::move(reply), parts_->leads(), context.Now());
  Advance(context);
}

void Replica::Handle(EndChangeWaits, Context& context) {
  parts_->changes.OnTimer(context.Now());
  Advance(context);
}

void Replica::Handle(GoOnReading, Context& context) {
  parts_->read_reminder_sent = false;
  parts_->reader.ResetBudget();
  Advance(context);
}

void Replica::Handle(ReadBucketPart read, Reply<BucketPart> reply, Context& context) {
  parts_->reader.ReadBucket(std::move(read), std::move(reply), context, ReadErrorHandler(context));
}

void Replica::Handle(GetShardState, Reply<ShardState> reply, Context& context) {
  if (parts_->splitter.has_split()) return reply(SplitError(shard_));
  const Parts& p = *parts_;
  if (!p.raft.has_value()) return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is loading")));
  if (!p.leads()) return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is led by another node")));
  // A split is published when both children answer, so that must prove that each has a quorum with data.
  if (p.state.applied().shard != 0 && p.raft->commit() == p.raft->log().start().index &&
      p.raft->log().start().term != p.raft->term()) {
    return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " has not committed an entry yet")));
  }
  ShardState state{.shard = shard_,
                   .revision = p.state.applied().revision,
                   .leader = NodeOf(p.raft->options().id),
                   .copies = p.peers.Report(*p.raft, context.Now()),
                   .term = p.raft->term().value(),
                   .reads = p.reader.reads_served(),
                   .settled_epoch = replica::MembershipChanger::SettledEpoch(*p.raft, p.state.applied()),
                   .intents = static_cast<uint32_t>(p.state.locks().intents()),
                   .lock_waiters = static_cast<uint32_t>(p.parked.size() + p.reader.locked().size())};
  if (const Intent* const oldest = p.state.locks().Oldest()) {
    state.oldest_intent_ms = std::max(host_.shard_clock->Now(context.Now()), oldest->clock) - oldest->clock;
    state.oldest_intent_home = TxnAttempt::Parse(oldest->lock.part->attempt).value().home;
  }
  state.backup = replica::ProgressOfBackup(p.state.applied().tracking, host_.shard_clock->Now(context.Now()));
  p.splitter.AddProgress(state, context.Now());
  reply(std::move(state));
}

void Replica::Handle(MarkContent, Reply<uint64_t> reply, Context& context) {
  if (parts_->splitter.has_split()) return reply(SplitError(shard_));
  Parts& p = *parts_;
  p.Wake();
  if (!p.leads()) return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is led by another node")));
  const raft::Proposed proposed = p.raft->Propose(EncodeContentMark(host_.shard_clock->Now(context.Now())));
  if (proposed.refusal != raft::Refusal::kNone) {
    return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " cannot accept a log entry right now")));
  }
  reply(proposed.index.value());
  Advance(context);
}

void Replica::Handle(TrackChanges track, Reply<uint64_t> reply, Context& context) {
  if (parts_->splitter.has_split()) return reply(SplitError(shard_));
  Parts& p = *parts_;
  p.Wake();
  if (!p.leads()) return reply(replica::NotLeaderError(shard_));
  const uint64_t clock = host_.shard_clock->Now(context.Now());
  if (p.tracker.Add(track, std::move(reply), *p.raft, p.state.applied(), clock)) Advance(context);
}

void Replica::Handle(GetContent get, Reply<CopyContent> reply, Context&) {
  parts_->checksums.Get(raft::LogIndex(get.index), parts_->state.applied_index(), std::move(reply));
}

}  // namespace troupe
