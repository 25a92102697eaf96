#include "kvstore/replica/writes/proposal_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>
#include <span>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/lock_keys.h"
#include "kvstore/replica/commands/batch_input.h"
#include "kvstore/replica/commands/command.h"
#include "kvstore/replica/commands/transaction.h"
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
// Any request of the lock service is smaller.
constexpr size_t kMaxUrgentBytes = 8 << 10;

}  // namespace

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
  auto position = std::find_if(waiting_.rbegin(), waiting_.rend(), stays_ahead).base();
  for (size_t yielded = 0; yielded < bytes && position != waiting_.end(); ++position) yielded += position->cost.bytes;
  return position;
}

bool ProposalQueue::Fits(size_t bytes, size_t factor) const {
  return waiting_.size() < factor * kMaxWaitingWrites * scale_.requests &&
         waiting_bytes_ + bytes <= factor * kMaxWaitingWriteBytes * scale_.memory;
}

void ProposalQueue::Add(WriteKeys&& write, Reply<Outcomes>&& reply, std::shared_ptr<void> claim,
                        const WriteKeys* intent, bool may_overtake) {
  if (absl::Status fits = CheckEntrySize(write); !fits.ok()) return reply(std::move(fits));
  const bool runs_intent = write.Is(TxnPart::Phase::kCommit) || write.Is(TxnPart::Phase::kFinish);
  Cost cost = CostOf(intent != nullptr ? *intent : write);
  cost.alone |= runs_intent && intent == nullptr;
  // What ends a transaction has a reserve, because other requests wait for it.
  const bool unlocks = write.writes.empty() || write.writes.front().kind == SystemKind::kTxn;
  Precedence precedence = may_overtake ? PrecedenceOf(write, cost.bytes) : Precedence::kOrdinary;
  // Behind paced writes, a transaction would keep its keys locked for seconds, in other shards too.
  if (paced_ && intent != nullptr && cost.bytes <= kMaxUrgentBytes) precedence = Precedence::kUrgent;
  const size_t factor = 1 + static_cast<size_t>(precedence);  // each has a reserve beyond the one below
  kQueuedWrites.Report(waiting_.size(), kMaxWaitingWrites * scale_.requests, shard_);
  kQueuedWrites.Report(waiting_bytes_ + cost.bytes, kMaxWaitingWriteBytes * scale_.memory, shard_);
  if (!Fits(cost.bytes, unlocks ? 4 : factor)) return reply(BusyError(shard_));
  waiting_bytes_ += cost.bytes;
  const auto position = PositionFor(precedence, cost.bytes);
  waiting_.insert(position, {{std::move(reply), std::move(claim)}, std::move(write), cost, precedence});
}

WriteBytes ProposalQueue::Propose(raft::Raft& raft, const ShardClock& clock, Instant now, bool backlogged,
                                  WriteBytes allowance) {
  paced_ = false;
  // A write whose caller has given up must not take effect later.
  std::erase_if(waiting_, [this](const Waiting& waiting) {
    if (waiting.reply.awaited()) return false;
    waiting_bytes_ -= waiting.cost.bytes;
    return true;
  });
  if (raft.role() != raft::Role::kLeader) {
    if (!waiting_.empty() && raft.leader() != raft::kNobody) RejectWaiting(NotLeaderError(shard_));
    return {};
  }
  WriteBytes used;
  while (!waiting_.empty() && !backlogged) {
    std::vector<const WriteKeys*> command;
    WriteBytes with_command = used;
    size_t bytes = 0, result_bytes = 0, loaded_bytes = 0;
    // Urgent writes that have used up their allowance must not starve the others.
    const auto is_urgent = [](const Waiting& waiting) { return waiting.precedence == Precedence::kUrgent; };
    paced_ = used.urgent >= allowance.urgent;
    const auto first = paced_ ? std::ranges::partition_point(waiting_, is_urgent) : waiting_.begin();
    for (const Waiting& waiting : std::span(first, waiting_.end())) {
      const Cost& cost = waiting.cost;
      const bool full = result_bytes >= kMaxCommandBytes || loaded_bytes >= kFullLoadBytes;
      if (!command.empty() && (cost.alone || full || bytes + cost.bytes > kMaxCommandBytes)) break;
      const bool urgent = is_urgent(waiting);
      int64_t& spent = urgent ? with_command.urgent : with_command.ordinary;
      paced_ = spent >= (urgent ? allowance.urgent : allowance.ordinary);
      if (paced_) break;
      spent += static_cast<int64_t>(cost.bytes);
      bytes += cost.bytes;
      loaded_bytes += cost.loaded_bytes;
      result_bytes += cost.result_bytes;
      command.push_back(&waiting.write);
      if (cost.alone) break;
    }
    if (command.empty()) break;
    const bool scales_limits = scales_replicated_limits_ != nullptr && *scales_replicated_limits_;
    const raft::Proposed proposed = raft.Propose(EncodeCommand(clock.Now(now), command, scales_limits));
    // Too much is uncommitted, or leadership is being transferred. The writes wait.
    if (proposed.refusal != raft::Refusal::kNone) break;
    used = with_command;
    std::vector<Proposal>& proposals = proposed_[{proposed.index, proposed.term}];
    const auto end = first + static_cast<std::ptrdiff_t>(command.size());
    for (auto waiting = first; waiting != end; ++waiting) {
      if (!waiting->write.traceparent.empty() && tracer_ != nullptr) {
        const TraceSpan span = tracer_->Start(waiting->write.traceparent, "raft.replicate");
        span.SetAttribute("troupe.batch_size", absl::StrCat(command.size()));
        EndSpanWithReply(span, waiting->reply, MakeFuture<Outcomes>());
      }
      proposals.push_back({std::move(waiting->reply), std::move(waiting->claim)});
    }
    waiting_.erase(first, end);
    waiting_bytes_ -= bytes;
  }
  return used;
}

void ProposalQueue::Complete(const std::vector<raft::EntryPtr>& entries,
                             const std::vector<std::vector<Outcomes>>& outcomes) {
  if (entries.empty()) return;
  const auto reject = [this](std::vector<Proposal>& proposals) {
    for (Proposal& proposal : proposals) {
      proposal.reply(absl::UnavailableError(
          absl::StrCat("another leader took over ", ShardName(shard_), " first; nothing was done")));
    }
  };
  for (size_t i = 0; i < entries.size() && !proposed_.empty(); ++i) {
    const raft::Entry& entry = *entries[i];
    // This replica may have proposed at this index in several terms. At most one of those entries was committed.
    while (!proposed_.empty() && proposed_.begin()->first.first <= entry.index) {
      auto proposal = proposed_.extract(proposed_.begin());
      const bool committed = proposal.key() == std::pair(entry.index, entry.term);
      if (!committed) reject(proposal.mapped());
      for (size_t k = 0; committed && k < proposal.mapped().size(); ++k) {
        Reply<Outcomes>& reply = proposal.mapped()[k].reply;
        const Outcomes& answer = outcomes[i].at(k);
        if (answer.empty()) {
          reply(absl::AlreadyExistsError("this request ID was already acknowledged"));
        } else if (answer.front().progress == TxnProgress::kBlocked) {
          // The leader did not foresee that lock, as after an election. The router's retry waits in ParkedWrites.
          reply(absl::UnavailableError("a key is locked by a transaction; nothing was done"));
        } else {
          reply(answer);
        }
      }
    }
  }
  // Terms never decrease along a log, so a proposal of an earlier term can no longer commit.
  for (auto proposal = proposed_.begin(); proposal != proposed_.end();) {
    const auto next = std::next(proposal);
    if (proposal->first.second < entries.back()->term) reject(proposed_.extract(proposal).mapped());
    proposal = next;
  }
}

void ProposalQueue::RejectWaiting(const absl::Status& error) {
  for (Waiting& waiting : std::exchange(waiting_, {})) waiting.reply(error);
  waiting_bytes_ = 0;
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
}

}  // namespace troupe::replica
