#include "kvstore/replica/proposal_queue.h"

#include <iterator>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/batch_input.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/traced_reply.h"
#include "kvstore/replica/transaction.h"

namespace troupe::replica {
namespace {

// A single larger write still gets an entry.
constexpr size_t kMaxCommandBytes = 1 << 20;
// Roughly what deduplication keeps per write, so that many small writes are not counted as free.
constexpr size_t kBytesPerOutcome = 64;

size_t RequestBytes(const WriteKeys& request) {
  return request.writes.size() * kBytesPerOutcome + PayloadBytesOf(request);
}

}  // namespace

void ProposalQueue::Add(WriteKeys&& write, Reply<Outcomes>&& reply) {
  if (Planted(ReplicaMutant::kRepeatsAsNew)) write.id = {};
  if (absl::Status fits = CheckEntrySize(write); !fits.ok()) return reply(std::move(fits));
  const size_t bytes = RequestBytes(write);
  if (waiting_.size() >= kMaxWaitingWrites || waiting_bytes_ + bytes > kMaxWaitingWriteBytes) {
    return reply(BusyError(shard_));
  }
  waiting_bytes_ += bytes;
  waiting_.push_back({std::move(write), std::move(reply)});
}

void ProposalQueue::Propose(raft::Raft& raft, const ShardClock& clock, Instant now, bool backlogged) {
  // A write whose caller has given up must not take effect later.
  std::erase_if(waiting_, [this](const Waiting& waiting) {
    if (waiting.reply.awaited()) return false;
    waiting_bytes_ -= RequestBytes(waiting.write);
    return true;
  });
  if (raft.role() != raft::Role::kLeader) {
    if (!waiting_.empty() && raft.leader() != raft::kNobody) RejectWaiting(NotLeaderError(shard_));
    return;
  }
  while (!waiting_.empty() && !backlogged) {
    std::vector<const WriteKeys*> command;
    size_t bytes = 0, result_bytes = 0, loaded_bytes = 0;
    for (const Waiting& waiting : waiting_) {
      const size_t more = RequestBytes(waiting.write);
      // The keys that a range delete matches are limited per entry.
      const bool alone = HasAction(waiting.write, TxnStep::Action::kDeletePrefix);
      const bool full = result_bytes >= kMaxCommandBytes || loaded_bytes >= kFullLoadBytes;
      if (!command.empty() && (alone || full || bytes + more > kMaxCommandBytes)) break;
      loaded_bytes += LoadedBytesOf(waiting.write);
      if (HasAction(waiting.write, TxnStep::Action::kRead)) result_bytes += kMaxTxnResultBytes;
      bytes += more;
      command.push_back(&waiting.write);
      if (alone) break;
    }
    const raft::Proposed proposed = raft.Propose(EncodeCommand(clock.Now(now), command));
    // Too much is uncommitted, or leadership is being transferred. The writes wait.
    if (proposed.refusal != raft::Refusal::kNone) return;
    std::vector<Reply<Outcomes>>& replies = proposed_[{proposed.index, proposed.term}];
    const auto end = waiting_.begin() + static_cast<std::ptrdiff_t>(command.size());
    for (auto waiting = waiting_.begin(); waiting != end; ++waiting) {
      if (!waiting->write.traceparent.empty() && tracer_ != nullptr) {
        const TraceSpan span = tracer_->Start(waiting->write.traceparent, "raft.replicate");
        span.SetAttribute("troupe.batch_size", absl::StrCat(command.size()));
        EndSpanWithReply(span, waiting->reply, MakeFuture<Outcomes>());
      }
      replies.push_back(std::move(waiting->reply));
    }
    waiting_.erase(waiting_.begin(), end);
    waiting_bytes_ -= bytes;
  }
}

void ProposalQueue::Complete(const std::vector<raft::EntryPtr>& entries,
                             const std::vector<std::vector<Outcomes>>& outcomes) {
  if (entries.empty()) return;
  const auto reject = [this](std::vector<Reply<Outcomes>>& replies) {
    for (Reply<Outcomes>& reply : replies) {
      reply(absl::UnavailableError(
          absl::StrCat("another leader took over ", ShardName(shard_), " first; nothing was done")));
    }
  };
  for (size_t i = 0; i < entries.size() && !proposed_.empty(); ++i) {
    const raft::Entry& entry = *entries[i];
    // This replica may have proposed at this index in several terms. At most one of those entries was committed.
    while (!proposed_.empty() && proposed_.begin()->first.first <= entry.index) {
      auto proposal = proposed_.extract(proposed_.begin());
      const bool committed = proposal.key() == std::pair(entry.index, entry.term) ||
                             (Planted(ReplicaMutant::kAnswersForAnotherTerm) && !outcomes[i].empty());
      if (!committed) reject(proposal.mapped());
      for (size_t k = 0; committed && k < proposal.mapped().size(); ++k) {
        if (outcomes[i].at(k).empty()) {
          proposal.mapped()[k](absl::AlreadyExistsError("this request ID was already acknowledged"));
        } else {
          proposal.mapped()[k](outcomes[i].at(k));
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

void ProposalQueue::RejectNearDeadline(Instant now) {
  std::erase_if(waiting_, [&](Waiting& waiting) {
    if (!RejectIfNearDeadline(shard_, waiting.reply, now)) return false;
    waiting_bytes_ -= RequestBytes(waiting.write);
    return true;
  });
}

void ProposalQueue::RejectProposed(const absl::Status& error) {
  for (auto& [position, replies] : std::exchange(proposed_, {})) {
    for (Reply<Outcomes>& reply : replies) reply(error);
  }
}

}  // namespace troupe::replica
