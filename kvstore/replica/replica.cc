#include "kvstore/replica/replica.h"

#include <glog/logging.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/mutants.h"

namespace troupe {
namespace {

// The limit of the values in one entry; a single larger write passes.
constexpr size_t kMaxCommandBytes = 1 << 20;
// What is remembered of the answer to a write, about. So a thousand small writes are not taken for nothing.
constexpr size_t kBytesForAnswer = 64;

constexpr size_t kMaxBacklogBytes = 8 << 20;
constexpr Duration kAnswerBefore = absl::Milliseconds(120);
constexpr Duration kViewLasts = absl::Seconds(60);
// A view keeps deleted rows on disk.
constexpr Duration kViewLastsOnFullDisk = absl::Seconds(20);

size_t BytesOf(const WriteKeys& request) {
  size_t bytes = request.writes.size() * kBytesForAnswer;
  for (const WriteKey& write : request.writes) {
    bytes += write.key.size() + (write.value.has_value() ? write.value->size() : 0) + write.condition.value.size();
  }
  return bytes;
}

}  // namespace

// A start.

void Replica::Started(Context& context) {
  // The write without content is a fence: what this actor's former incarnations gave the disk is there, or will never
  // be, when it is called back. A log that was read earlier could lack entries that were acknowledged.
  if (host_.beats != nullptr) {
    // A former incarnation may have led, or rested.
    host_.beats->EndRest(shard_);
    host_.beats->LeadNoMore(shard_);
  }
  auto [fenced, reply] = MakeFuture<void>();
  host_.disk.writer.Write({.shard = shard_}, [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  context.Then(std::move(fenced), [this, context](absl::Status passed) mutable {
    if (!passed.ok()) return;  // the disk has failed, and the process ends
    context.RunBlocking([shard = shard_, disk = host_.disk] { return Restore(shard, disk.logs, disk.states); },
                        [this, context](absl::StatusOr<RestoredCopy> restored) mutable {
                          // The blocking threads had no room.
                          if (absl::IsResourceExhausted(restored.status())) return context.Fail(restored.status());
                          // Without its log the copy does not know what it has promised.
                          if (!restored.ok()) return host_.disk.exit(LogDamaged(restored.status()));
                          if (restored->copy.state.value() == *host_.condemned) {
                            restored->damage = absl::DataLossError("its data is damaged");
                          }
                          if (restored->damage.ok()) return Begin(*std::move(restored), context);
                          damaged_ = *std::move(restored);
                          AskForState(context);
                        });
  });
}

void Replica::Begin(RestoredCopy restored, Context& context) {
  absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(restored.answers, restored.applied);
  if (!answered.ok()) {
    restored.damage = answered.status();
    damaged_ = std::move(restored);
    return AskForState(context);
  }
  answered_ = *std::move(answered);
  next_expiry_ = restored.next_expiry;
  raft::Options options = host_.options;
  options.id = restored.copy.replica;
  options.seed += shard_;
  state_ = restored.copy.state;
  applied_ = restored.applied;
  if (Planted(ReplicaMutant::kForgetsRevision)) applied_.revision = 0;
  host_.clock->AtLeast(applied_.clock, context.Now());
  raft_.emplace(options, restored.raft);
  UpdateClock(context.Now());
  for (const raft::EntryPtr& entry : restored.raft.entries) {
    if (entry->index <= applied_.point.index) uncut_bytes_ += entry->bytes();
  }
  *host_.uncut_bytes += uncut_bytes_;
  // Nobody else can lead, so there is nothing to wait for.
  const raft::Configuration& configuration = raft_->configuration();
  if (configuration.voters.size() == 1 && configuration.IsVoter(options.id)) raft_->Campaign();
  Work(context);
}

// What comes in.

void Replica::Handle(RaftTick, Context& context) {
  if (damaged_.has_value()) return AskForState(context);
  if (!raft_.has_value()) return;
  TickCore(context.Now());
  stalled_ = false;
  read_in_turn_ = 0;
  ++ticks_;
  const bool disk_full = !views_.empty() && host_.beats != nullptr && host_.beats->own_disk().room != DiskRoom::kEnough;
  const Duration view_lasts = disk_full ? kViewLastsOnFullDisk : kViewLasts;
  std::erase_if(views_, [&](const auto& view) { return context.Now() - view.second.second > view_lasts; });
  RefuseLate(context.Now());
  SkipClockLagIfHarmless(context.Now());
  const bool passes = gives_up_lead_ || !IsFit(raft_->options().id, context.Now());
  passes ? PassToAnyone(context.Now()) : PassToPreferredLeader(context.Now());
  PassIfDiskHangs(context.Now());
  EndKeys(context);
  Work(context);
}

void Replica::Handle(RaftMessages messages, Context& context) {
  if (!raft_.has_value()) return;
  EndRest();
  if (messages.shard_clock.has_value()) host_.shard_clock->Merge(*messages.shard_clock, context.Now());
  for (raft::Message& message : messages.messages) {
    if (message.to != raft_->options().id) continue;  // it is for a former copy
    if (HasForgotten(message)) return;
    heard_[message.from] = ticks_;
    has_legacy_clock_[message.from] = messages.legacy_clock;
    NoteCommitted(message, messages.clock, context.Now());
    if (IsBetterCandidateThan(message, context.Now())) continue;
    // The state cannot follow. Raft takes this for a loss, and the leader sees that this replica is behind.
    if (!message.entries.empty() && backlog_bytes_ > kMaxBacklogBytes) continue;
    if (message.kind == raft::MessageKind::kSnapshot) {
      TakeOffer(std::move(message), context);
    } else {
      raft_->Step(message);
    }
  }
  UpdateClock(context.Now());
  Work(context);
}

void Replica::Handle(WantedCopies wanted, Context& context) {
  if (wanted == wanted_) return;
  wanted_ = std::move(wanted);
  if (raft_.has_value()) EndRest();
  Work(context);
}

void Replica::Handle(NodeGone gone, Context& context) {
  if (!raft_.has_value() || raft_->leader() == raft::kNobody || NodeOf(raft_->leader()) != gone.node) return;
  EndRest();
  ticks_in_doubt_ = 0;
  raft_->LeaderGone(raft_->leader());
  Work(context);
}

absl::Status Replica::CheckMine(std::string_view key) const {
  const uint16_t slot = SlotOf(key);
  if (slots_.first <= slot && slot <= slots_.last) return absl::OkStatus();
  return absl::UnavailableError(absl::StrCat(ShardName(shard_), " does not hold slot ", slot, "; nothing was done"));
}

absl::Status Replica::Busy() const {
  return absl::ResourceExhaustedError(
      absl::StrCat("shard ", shard_, " has too much waiting; nothing was done, try again in a moment"));
}

void Replica::Handle(Batch<WriteKeys>& writes, Context& context) {
  EndRest();
  for (auto& [write, reply] : writes) {
    if (Planted(ReplicaMutant::kRepeatsAsNew)) write.id = {};
    const size_t bytes = BytesOf(write);
    absl::Status mine;
    for (const WriteKey& each : write.writes) {
      if (mine.ok()) mine = CheckMine(each.key);
    }
    if (mine.ok() && raft_.has_value() && raft_->role() == raft::Role::kLeader) mine = CheckRoom(write, context.Now());
    if (!mine.ok()) {
      reply(std::move(mine));
    } else if (writes_.size() >= kMaxWaitingWrites || write_bytes_ + bytes > kMaxWaitingWriteBytes) {
      reply(Busy());
    } else {
      write_bytes_ += bytes;
      writes_.push_back({std::move(write), std::move(reply)});
    }
  }
  Work(context);
}

void Replica::Handle(Batch<ReadKey>& reads, Context& context) {
  EndRest();
  Reads fresh;
  size_t waiting = reads_.keys.size();
  for (const auto& [round, asked] : asked_) waiting += asked.keys.size();
  for (const auto& [index, confirmed] : confirmed_) waiting += confirmed.keys.size();
  for (auto& [read, reply] : reads) {
    if (absl::Status mine = CheckMine(read.key); !mine.ok()) {
      reply(std::move(mine));
    } else if (IsFresh(read.freshness, context.Now())) {
      fresh.keys.emplace_back(std::move(read), std::move(reply));
    } else if (!MayWait(read.freshness, reply)) {
      continue;
    } else if (waiting >= kMaxWaitingReads) {
      reply(Busy());
    } else {
      ++waiting;
      reads_.keys.emplace_back(std::move(read), std::move(reply));
    }
  }
  if (!fresh.empty()) confirmed_.emplace_front(applied_.point.index, std::move(fresh));
  Work(context);
}

void Replica::Handle(ScanShard scan, Reply<ScanResult> reply, Context& context) {
  if (scans_ >= kMaxScans) return reply(Busy());
  if (IsFresh(scan.freshness, context.Now())) {
    ++scans_;
    return ServeScan(std::move(scan), std::move(reply), context);
  }
  if (!MayWait(scan.freshness, reply)) return;
  EndRest();
  ++scans_;
  reads_.scans.emplace_back(std::move(scan), std::move(reply));
  Work(context);
}

template <typename R>
bool Replica::MayWait(const Freshness& wanted, Reply<R>& reply) {
  if (wanted.linearizable() || (raft_.has_value() && raft_->role() == raft::Role::kLeader)) return true;
  reply(absl::UnavailableError(absl::StrCat("the copy of ", ShardName(shard_), " here is older than asked for")));
  return false;
}

// What goes to the core.

void Replica::Work(Context& context) {
  if (damaged_.has_value()) return RefuseWhileDamaged();
  if (!raft_.has_value()) return;
  Propose(context.Now());
  AskToRead();
  BringToMap(context.Now());
  UpdateClock(context.Now());
  while (raft_->HasReady()) CarryOut(raft_->TakeReady(), context);
  Apply(context);
  ServeReads(context);
  if (Planted(ReplicaMutant::kRefusesWhatIsProposed) && raft_->role() != raft::Role::kLeader) {
    for (auto& [place, replies] : std::exchange(proposals_, {})) {
      for (Reply<Outcomes>& reply : replies) reply(absl::UnavailableError("nothing was done"));
    }
  }
  if (raft_->leader() == told_leader_) return;
  told_leader_ = raft_->leader();
  host_.leader_changed(shard_, told_leader_, raft_->term());
}

bool Replica::Leads() {
  if (raft_->role() == raft::Role::kLeader) return true;
  if (raft_->leader() == raft::kNobody) return false;
  const absl::Status elsewhere =
      absl::UnavailableError(absl::StrCat(ShardName(shard_), " is led by another node; nothing was done"));
  for (WaitingWrite& waiting : std::exchange(writes_, {})) waiting.reply(elsewhere);
  write_bytes_ = 0;
  Reads reads = std::exchange(reads_, {});
  for (auto& [key, reply] : reads.keys) reply(elsewhere);
  for (auto& [scan, reply] : reads.scans) reply(elsewhere);
  scans_ -= reads.scans.size();
  return false;
}

// What still waits for a leader shortly before its deadline is answered in time: its caller can then say that nothing
// was done, and why.
void Replica::RefuseLate(Instant now) {
  const absl::Status late = absl::UnavailableError(absl::StrCat(ShardName(shard_), " has no leader; nothing was done"));
  const auto refuse = [&](auto& reply) {
    if (!reply.awaited() || reply.deadline() - now > kAnswerBefore) return false;
    reply(late);
    return true;
  };
  std::erase_if(writes_, [&](WaitingWrite& waiting) {
    if (!refuse(waiting.reply)) return false;
    write_bytes_ -= BytesOf(waiting.write);
    return true;
  });
  std::erase_if(reads_.keys, [&](auto& read) { return refuse(read.second); });
  scans_ -= std::erase_if(reads_.scans, [&](auto& scan) { return refuse(scan.second); });
}

void Replica::Propose(Instant now) {
  // Nobody waits for these any more, so they must not happen later.
  std::erase_if(writes_, [this](const WaitingWrite& waiting) {
    if (waiting.reply.awaited()) return false;
    write_bytes_ -= BytesOf(waiting.write);
    return true;
  });
  while (!writes_.empty() && Leads()) {
    // The state cannot follow, so what comes has to wait or be refused.
    if (backlog_bytes_ > kMaxBacklogBytes) return;
    std::vector<const WriteKeys*> command;
    size_t bytes = 0;
    for (const WaitingWrite& waiting : writes_) {
      const size_t more = BytesOf(waiting.write);
      if (!command.empty() && bytes + more > kMaxCommandBytes) break;
      bytes += more;
      command.push_back(&waiting.write);
    }
    const raft::Proposed proposed = raft_->Propose(EncodeCommand(host_.shard_clock->Now(now), command));
    // Too much is uncommitted, or leadership is on its way to another: the writes wait.
    if (proposed.refusal != raft::Refusal::kNone) return;
    std::vector<Reply<Outcomes>>& replies = proposals_[{proposed.index, proposed.term}];
    const auto end = writes_.begin() + static_cast<std::ptrdiff_t>(command.size());
    for (auto waiting = writes_.begin(); waiting != end; ++waiting) {
      replies.push_back(std::move(waiting->reply));
    }
    writes_.erase(writes_.begin(), end);
    write_bytes_ -= bytes;
  }
}

void Replica::DropUnawaited(Reads& reads) {
  std::erase_if(reads.keys, [](const auto& read) { return !read.second.awaited(); });
  scans_ -= std::erase_if(reads.scans, [](const auto& scan) { return !scan.second.awaited(); });
}

void Replica::AskToRead() {
  DropUnawaited(reads_);
  if (reads_.empty() || !Leads()) return;
  if (Planted(ReplicaMutant::kReadsWithoutRound)) {
    confirmed_.emplace_back(applied_.point.index, std::exchange(reads_, {}));
    return;
  }
  if (raft_->ReadIndex(last_round_ + 1) != raft::Refusal::kNone) return;  // nothing of this term is committed yet
  asked_[++last_round_] = std::exchange(reads_, {});
}

// What the core wants done (kvstore/raft/raft.h names the duties).

void Replica::WriteLog(raft::Ready& ready, Context& context) {
  LogWrite write{.shard = shard_, .append = std::move(ready.append), .sync = ready.must_sync};
  if (ready.must_sync) write.hard_state = ready.hard_state;
  if (Planted(ReplicaMutant::kAcksUnsynced)) {
    host_.disk.writer.Write(std::move(write), [] {});
    if (!ready.send_after.empty()) host_.send(shard_, std::move(ready.send_after));
    return raft_->Persisted(ready.ack);
  }
  auto [durable, reply] = MakeFuture<void>();
  host_.disk.writer.Write(std::move(write), [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  context.Then(std::move(durable),
               [this, context, ack = ready.ack, send = std::move(ready.send_after)](absl::Status written) mutable {
                 if (!written.ok()) return;  // the disk has failed, and the process ends
                 if (!send.empty()) host_.send(shard_, std::move(send));
                 raft_->Persisted(ack);
                 Work(context);
               });
}

void Replica::CarryOut(raft::Ready ready, Context& context) {
  if (!ready.send_now.empty()) host_.send(shard_, std::move(ready.send_now));
  for (raft::ReplicaId replica : ready.snapshots_wanted) raft_->OfferSnapshot(replica, applied_.point.index, "");
  if (ready.install.has_value()) return Install(std::move(ready), context);

  // A commit index alone is not worth a write, since it is learnt again. Without messages there is then nothing to wait
  // for either: an ack that names no new entry says nothing.
  if (ready.must_sync || !ready.send_after.empty()) WriteLog(ready, context);
  for (const raft::EntryPtr& entry : ready.apply) backlog_bytes_ += entry->bytes();
  if (!ready.apply.empty()) committed_.push_back(std::move(ready.apply));
  for (const auto& [round, index] : ready.reads) {
    confirmed_.emplace_back(index, std::move(asked_.extract(round).mapped()));
  }
  // A read changes nothing, so it may be asked again, of whoever leads next.
  for (uint64_t round : ready.failed_reads) {
    Reads reads = std::move(asked_.extract(round).mapped());
    std::move(reads.keys.begin(), reads.keys.end(), std::back_inserter(reads_.keys));
    std::move(reads.scans.begin(), reads.scans.end(), std::back_inserter(reads_.scans));
  }
}

}  // namespace troupe
