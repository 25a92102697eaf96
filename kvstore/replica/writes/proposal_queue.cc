#include "kvstore/replica/writes/proposal_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <string_view>
#include <unordered_set>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/replica/commands/batch_input.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/transaction.h"
#include "kvstore/replica/policies.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/shard_capacities.h"
#include "kvstore/replica/writes/traced_reply.h"
#include "support/invariants.h"

namespace troupe::replica {
namespace {

// A single larger write still gets an entry.
constexpr size_t kMaxCommandBytes = 1 << 20;
// Roughly what deduplication keeps per write, so that many small writes are not counted as free.
constexpr size_t kBytesPerOutcome = 64;
// The sizes that separate the classes of ordinary writes (write_bytes.h).
constexpr size_t kMaxTinyWriteBytes = 512;
constexpr size_t kMaxSmallWriteBytes = 8 << 10;
constexpr size_t kMaxMediumWriteBytes = 128 << 10;
// The holder of a lease renews it with two thirds of the TTL left, so a shorter wait does not endanger the lease.
constexpr Duration kHarmlessRenewalDelay = absl::Milliseconds(600);

WriteClass ClassOfSize(size_t bytes) {
  if (bytes <= kMaxTinyWriteBytes) return WriteClass::kTiny;
  if (bytes <= kMaxSmallWriteBytes) return WriteClass::kSmall;
  return bytes <= kMaxMediumWriteBytes ? WriteClass::kMedium : WriteClass::kLarge;
}

// By how many quarters a write may exceed the limits of a paced queue. Each class has space beyond the next larger one.
size_t ExtraQuartersFor(size_t bytes) {
  switch (ClassOfSize(bytes)) {
    case WriteClass::kTiny:
      return 3;
    case WriteClass::kSmall:
      return 2;
    case WriteClass::kMedium:
      return 1;
    default:
      return 0;
  }
}

absl::Status ReturnedByPacing(ShardId shard) {
  absl::Status error = PacedError(shard);
  error.SetPayload(kReturnedByPacingPayload, absl::Cord());
  return error;
}

}  // namespace

// The writes that one call of Propose has left in the queue. It decides which later writes must stay behind them. It
// points into `waiting_`, which must not be rearranged while it is in use.
class ProposalQueue::HeldWrites {
 public:
  void Add(const Waiting& waiting) { unindexed_.push_back(&waiting.write); }

  // Whether `later` depends on a held write, and so must not pass it.
  bool Block(const Waiting& later) {
    // Most calls of Propose find no write with credit, so the keys are indexed only now.
    for (const WriteKeys* request : unindexed_) Index(*request);
    unindexed_.clear();
    if (names_.empty()) return false;
    const WriteKeys& request = later.write;
    // ParkedWrites lets a waiter go as soon as the end of its blocker is queued. If the waiter passed that end, it
    // would find its rows still locked.
    if (has_end_ && !later.may_overtake) return true;
    // The phases of one attempt keep their order.
    if (request.part != nullptr && names_.contains(request.part->attempt)) return true;
    if (has_actor_commit_ && IsActorBarrier(request)) return true;
    return std::ranges::any_of(request.writes, [this](const WriteKey& step) { return NamesHeldKey(step); });
  }

 private:
  // An actor's commit has a condition on its head. The owner's other writes may serve to wait for all earlier commits.
  static bool IsActorBarrier(const WriteKeys& request) {
    return !request.writes.empty() && request.writes.front().kind == SystemKind::kActor &&
           request.writes.front().condition.kind == Condition::Kind::kNone;
  }

  void Index(const WriteKeys& request) {
    if (request.part != nullptr) names_.insert(request.part->attempt);
    has_end_ |= request.part != nullptr && !request.Is(TxnPart::Phase::kLock);
    for (const WriteKey& step : request.writes) {
      names_.insert(step.key);
      if (step.step.action == TxnStep::Action::kDeletePrefix) prefixes_.push_back(step.key);
      has_actor_commit_ |= step.kind == SystemKind::kActor;
    }
  }

  // Writes of one key keep their order, or a stream of small ones could make a large one's condition fail every time.
  bool NamesHeldKey(const WriteKey& step) const {
    if (std::ranges::any_of(prefixes_, [&](std::string_view prefix) { return step.key.starts_with(prefix); }))
      return true;
    if (step.step.action != TxnStep::Action::kDeletePrefix) return names_.contains(step.key);
    return std::ranges::any_of(names_, [&](std::string_view name) { return name.starts_with(step.key); });
  }

  std::vector<const WriteKeys*> unindexed_;     // held writes that the fields below do not cover yet
  std::unordered_set<std::string_view> names_;  // of keys and attempts; a chance match only keeps a write in order
  std::vector<std::string_view> prefixes_;      // of range deletes
  bool has_end_ = false;                        // whether a Commit, Finish or Release is held
  bool has_actor_commit_ = false;               // whether a write of an actor's row is held
};

WriteClass ProposalQueue::Waiting::write_class() const {
  if (precedence == Precedence::kOrdinary) return ClassOfSize(cost.bytes);
  return precedence == Precedence::kUrgent ? WriteClass::kUrgent : WriteClass::kKeyspace;
}

size_t RequestBytes(const WriteKeys& request) {
  return request.writes.size() * kBytesPerOutcome + PayloadBytesOf(request);
}

ProposalQueue::Cost ProposalQueue::CostOf(const WriteKeys& steps) {
  return {.bytes = RequestBytes(steps),
          .loaded_bytes = LoadedBytesOf(steps),
          .result_bytes = HasAction(steps, TxnStep::Action::kRead) ? kMaxTxnResultBytes : 0,
          // The keys that a range delete matches are limited per entry.
          .alone = HasAction(steps, TxnStep::Action::kDeletePrefix)};
}

// A lease that waited behind a busy tag's writes would expire, and a lock would stay idle.
ProposalQueue::Precedence ProposalQueue::PrecedenceOf(const WriteKeys& request, size_t bytes) {
  if (request.writes.empty()) return Precedence::kOrdinary;
  if (RenewsLeases(request)) return Precedence::kUrgent;
  const WriteKey& first = request.writes.front();
  const bool small = bytes <= kMaxUrgentBytes;
  if (first.kind == SystemKind::kEtcd) return small ? Precedence::kUrgent : Precedence::kAlternating;
  const bool coordinates =
      first.kind == SystemKind::kLease || (first.kind == SystemKind::kNone && IsLockKey(first.key));
  return small && coordinates ? Precedence::kUrgent : Precedence::kOrdinary;
}

std::vector<ProposalQueue::Waiting>::iterator ProposalQueue::PositionFor(Precedence precedence, size_t bytes) {
  if (precedence == Precedence::kOrdinary) return waiting_.end();
  const auto stays_ahead = [precedence](const Waiting& other) { return other.precedence >= precedence; };
  if (precedence == Precedence::kUrgent) return std::ranges::partition_point(waiting_, stays_ahead);
  // A large commit lets as many bytes of ordinary writes go first, or busy keyspaces would starve those.
  auto position = std::find_if(waiting_.rbegin(), waiting_.rend(), stays_ahead).base();
  size_t yielded_bytes = 0;
  while (yielded_bytes < bytes && position != waiting_.end()) {
    yielded_bytes += position->cost.bytes;
    ++position;
  }
  return position;
}

// A full queue must still admit the writes that others wait for. Otherwise a flood of sets would let leases expire, and
// keep transactions from releasing their locks. So each kind of write may fill the queue further than the one below.
size_t ProposalQueue::LimitMultipleFor(const WriteKeys& write, Precedence precedence) {
  // A Commit, Finish or Release has no writes of its own. The resolver ends an attempt by writing a fence, a kTxn row.
  const bool ends_transaction = write.writes.empty() || write.writes.front().kind == SystemKind::kTxn;
  if (ends_transaction) return kUnlockingLimitMultiple;
  if (precedence == Precedence::kUrgent) return kUrgentLimitMultiple;
  if (precedence == Precedence::kAlternating) return kAlternatingLimitMultiple;
  return kOrdinaryLimitMultiple;
}

bool ProposalQueue::Fits(size_t bytes, size_t limit_multiple) const {
  constexpr size_t kQuartersPerLimit = 4;
  size_t quarters = kQuartersPerLimit * limit_multiple;
  // Held writes fill the queue, and must not keep out the smaller ones that could pass them.
  if (paced_ && limit_multiple == kOrdinaryLimitMultiple) quarters += ExtraQuartersFor(bytes);
  return kQuartersPerLimit * waiting_.size() < quarters * kMaxWaitingWrites * scale_.requests &&
         kQuartersPerLimit * (waiting_bytes_ + bytes) <= quarters * kMaxWaitingWriteBytes * scale_.memory;
}

void ProposalQueue::Add(WriteKeys&& write, Reply<Outcomes>&& reply, ClaimGuard claim, const WriteKeys* intent,
                        bool may_overtake) {
  if (absl::Status fits = CheckEntrySize(write); !fits.ok()) return reply(std::move(fits));
  const bool runs_intent = write.Is(TxnPart::Phase::kCommit) || write.Is(TxnPart::Phase::kFinish);
  Cost cost = CostOf(intent != nullptr ? *intent : write);
  // The cost of an unknown intent could be anything, so no other write may add to its entry.
  if (runs_intent && intent == nullptr) cost.alone = true;
  // A write that overtook the request that unlocks its rows would be blocked again each time.
  Precedence precedence = may_overtake ? PrecedenceOf(write, cost.bytes) : Precedence::kOrdinary;
  // Behind paced writes, a transaction would keep its keys locked for seconds, in other shards too.
  if (paced_ && intent != nullptr && cost.bytes <= kMaxUrgentBytes) precedence = Precedence::kUrgent;
  kQueuedWrites.Report(waiting_.size(), kMaxWaitingWrites * scale_.requests, shard_);
  kQueuedWrites.Report(waiting_bytes_ + cost.bytes, kMaxWaitingWriteBytes * scale_.memory, shard_);
  if (!Fits(cost.bytes, LimitMultipleFor(write, precedence))) return reply(BusyError(shard_));
  waiting_bytes_ += cost.bytes;
  const auto position = PositionFor(precedence, cost.bytes);
  waiting_.insert(position, {{std::move(reply), std::move(claim)}, std::move(write), cost, precedence, may_overtake});
}

WriteBytes ProposalQueue::Propose(raft::Raft& raft, const ShardClock& clock, Instant now, bool backlogged,
                                  const WriteBytes& allowance, uint64_t disk_allowance) {
  paced_ = false;
  DropAbandonedWrites();
  if (raft.role() != raft::Role::kLeader) {
    // While no leader is known, the writes wait, because this replica may win the election.
    if (!waiting_.empty() && raft.leader() != raft::kNobody) RejectWaiting(NotLeaderError(shard_));
    return {};
  }
  WriteBytes used;
  HeldWrites held;
  size_t next = 0;
  const auto used_bytes = [&used] { return static_cast<uint64_t>(used.ordinary + used.urgent); };
  while (next < waiting_.size() && !backlogged) {
    const uint64_t disk_bytes_left = disk_allowance - std::min(disk_allowance, used_bytes());
    // Urgent writes are small, and a lease must not expire while the disk is being measured.
    if (disk_bytes_left == 0 && waiting_[next].precedence != Precedence::kUrgent) break;
    const size_t max_bytes = std::min<uint64_t>(kMaxCommandBytes, disk_bytes_left);
    // The entry is charged to a copy, so that it costs no credit if Raft refuses it.
    WriteBytes with_entry = used;
    const std::vector<Waiting*> entry = ChooseEntry(next, held, with_entry, allowance, max_bytes, now);
    if (entry.empty()) break;
    const raft::Proposed proposed = ProposeEntry(raft, entry, clock, now);
    // Too much is uncommitted, or leadership is being transferred. The writes wait.
    if (proposed.refusal != raft::Refusal::kNone) break;
    used = with_entry;
    MarkProposed(entry, proposed);
  }
  RemoveLeavingWrites();
  return used;
}

// A write whose caller has given up must not take effect later.
void ProposalQueue::DropAbandonedWrites() {
  std::erase_if(waiting_, [this](const Waiting& waiting) {
    if (waiting.reply.awaited()) return false;
    waiting_bytes_ -= waiting.cost.bytes;
    return true;
  });
}

std::vector<ProposalQueue::Waiting*> ProposalQueue::ChooseEntry(size_t& next, HeldWrites& held, WriteBytes& used,
                                                                const WriteBytes& allowance, size_t max_bytes,
                                                                Instant now) {
  std::vector<Waiting*> entry;
  Cost sum;
  for (; next < waiting_.size(); ++next) {
    Waiting& waiting = waiting_[next];
    const Cost& cost = waiting.cost;
    const WriteClass kind = waiting.write_class();
    if (!HasCredit(kind, used, allowance) || held.Block(waiting)) {
      paced_ = true;
      if (kind == WriteClass::kKeyspace) {
        // A keyspace has one commit in flight, so holding this one would hold up the keyspace's renewals too.
        waiting.reply(ReturnedByPacing(shard_));
        waiting.leaves = true;
      } else {
        waiting.held_since = std::min(waiting.held_since, now);
        held.Add(waiting);
      }
      continue;
    }
    const bool full = sum.alone || sum.result_bytes >= kMaxCommandBytes || sum.loaded_bytes >= kFullLoadBytes;
    // The first write is always taken, or one that exceeds a limit by itself would never be proposed.
    if (!entry.empty() && (cost.alone || full || sum.bytes + cost.bytes > max_bytes)) break;
    Charge(kind, cost.bytes, used, allowance);
    sum.bytes += cost.bytes;
    sum.loaded_bytes += cost.loaded_bytes;
    sum.result_bytes += cost.result_bytes;
    sum.alone = cost.alone;
    entry.push_back(&waiting);
  }
  return entry;
}

raft::Proposed ProposalQueue::ProposeEntry(raft::Raft& raft, const std::vector<Waiting*>& entry,
                                           const ShardClock& clock, Instant now) const {
  std::vector<const WriteKeys*> command(entry.size());
  std::ranges::transform(entry, command.begin(), [](const Waiting* waiting) { return &waiting->write; });
  return raft.Propose(
      EncodeCommand(clock.Now(now), command, cluster_version_ == nullptr ? 0 : cluster_version_->load()));
}

void ProposalQueue::MarkProposed(const std::vector<Waiting*>& entry, const raft::Proposed& proposed) {
  std::vector<Proposal>& proposals = proposed_[{proposed.index, proposed.term}];
  for (Waiting* waiting : entry) {
    if (!waiting->write.traceparent.empty() && tracer_ != nullptr) {
      const TraceSpan span = tracer_->Start(waiting->write.traceparent, "raft.replicate");
      span.SetAttribute("troupe.batch_size", absl::StrCat(entry.size()));
      EndSpanWithReply(span, waiting->reply, MakeFuture<Outcomes>());
    }
    proposals.push_back({std::move(waiting->reply), std::move(waiting->claim)});
    waiting->leaves = true;
  }
}

void ProposalQueue::RemoveLeavingWrites() {
  std::erase_if(waiting_, [this](const Waiting& waiting) {
    if (waiting.leaves) waiting_bytes_ -= waiting.cost.bytes;
    return waiting.leaves;
  });
}

void ProposalQueue::Complete(const std::vector<raft::EntryPtr>& entries,
                             const std::vector<std::vector<Outcomes>>& outcomes) {
  if (entries.empty()) return;
  for (size_t i = 0; i < entries.size() && !proposed_.empty(); ++i) {
    const raft::Entry& entry = *entries[i];
    // This replica may have proposed at this index in several terms. At most one of those entries was committed.
    while (!proposed_.empty() && proposed_.begin()->first.first <= entry.index) {
      auto proposal = proposed_.extract(proposed_.begin());
      const bool committed = proposal.key() == std::pair(entry.index, entry.term);
      if (committed) {
        ReplyWithOutcomes(proposal.mapped(), outcomes[i]);
      } else {
        RejectSuperseded(proposal.mapped());
      }
    }
  }
  // Terms never decrease along a log, so a proposal of an earlier term can no longer commit.
  for (auto proposal = proposed_.begin(); proposal != proposed_.end();) {
    const auto next = std::next(proposal);
    const raft::Term proposed_in = proposal->first.second;
    if (proposed_in < entries.back()->term) RejectSuperseded(proposed_.extract(proposal).mapped());
    proposal = next;
  }
}

void ProposalQueue::ReplyWithOutcomes(std::vector<Proposal>& proposals, const std::vector<Outcomes>& outcomes) {
  for (size_t i = 0; i < proposals.size(); ++i) {
    Reply<Outcomes>& reply = proposals[i].reply;
    const Outcomes& answer = outcomes.at(i);
    if (answer.empty()) {
      // AnsweredRequests::Known::kInUse.
      reply(absl::AlreadyExistsError(
          "this request ID belongs to another write, or has been acknowledged; nothing was done; give each write its "
          "own ID"));
    } else if (answer.front().progress == TxnProgress::kBlocked) {
      // The leader did not foresee that lock, as after an election. The router's retry waits in ParkedWrites.
      reply(absl::UnavailableError("a key is locked by a transaction; nothing was done"));
    } else {
      reply(answer);
    }
  }
}

void ProposalQueue::RejectSuperseded(std::vector<Proposal>& proposals) const {
  for (Proposal& proposal : proposals) {
    proposal.reply(absl::UnavailableError(
        absl::StrCat("another leader took over ", ShardName(shard_), " first; nothing was done")));
  }
}

bool ProposalQueue::DelaysRenewals(Instant now) const {
  if (!paced_) return false;
  return std::ranges::any_of(waiting_, [now](const Waiting& waiting) {
    if (waiting.precedence != Precedence::kUrgent || waiting.held_since == Instant::Never()) return false;
    if (now - waiting.held_since < kHarmlessRenewalDelay && !IsNearDeadline(waiting.reply, now)) return false;
    // A keyspace's owner answers a reported delay with a fence, which may write only the head. Such a commit does not
    // count, or each report could cause the next.
    const std::vector<WriteKey>& writes = waiting.write.writes;
    return RenewsLeases(waiting.write) || (writes.size() > 1 && writes.front().kind == SystemKind::kEtcd);
  });
}

void ProposalQueue::RejectWaiting(const absl::Status& error) {
  for (Waiting& waiting : std::exchange(waiting_, {})) waiting.reply(error);
  waiting_bytes_ = 0;
}

void ProposalQueue::RejectWithoutSpace(const VoterSpace& space) {
  if (space.with_space == space.voters) return;
  for (Waiting& waiting : waiting_) {
    absl::Status admitted = CheckDiskSpace(shard_, waiting.write, space);
    waiting.leaves = !admitted.ok();
    if (waiting.leaves) waiting.reply(std::move(admitted));
  }
  RemoveLeavingWrites();
}

void ProposalQueue::RejectProposed(const absl::Status& error) {
  for (auto& [entry, proposals] : std::exchange(proposed_, {})) {
    for (Proposal& proposal : proposals) proposal.reply(error);
  }
}

void ProposalQueue::RejectNearDeadline(Instant now) {
  std::erase_if(waiting_, [&](Waiting& waiting) {
    if (!IsNearDeadline(waiting.reply, now)) return false;
    waiting.reply(paced_ ? PacedError(shard_) : NoLeaderError(shard_));
    waiting_bytes_ -= waiting.cost.bytes;
    return true;
  });
}

void ProposalQueue::CheckInvariants() const {
  if (waiting_.size() > Invariants::kMaxRecounted) return;
  size_t bytes = 0;
  for (const Waiting& waiting : waiting_) bytes += waiting.cost.bytes;
  CHECK_EQ(waiting_bytes_, bytes);
  CHECK(std::ranges::none_of(waiting_, &Waiting::leaves)) << "no write is proposed twice";
  const auto is_urgent = [](const Waiting& waiting) { return waiting.precedence == Precedence::kUrgent; };
  CHECK(std::ranges::is_partitioned(waiting_, is_urgent)) << "PositionFor needs the urgent writes at the front";
}

}  // namespace troupe::replica
