#include "kvstore/replica/read_queue.h"

#include <algorithm>
#include <iterator>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/replica/replica_errors.h"

namespace troupe::replica {

template <typename Predicate>
void ReadQueue::RemoveIf(ReadBatch& batch, Predicate remove) {
  keys_ -= std::erase_if(batch.keys, remove);
  scans_ -= std::erase_if(batch.scans, remove) + std::erase_if(batch.confirmations, remove);
  changes_ -= std::erase_if(batch.changes, remove);
}

void ReadQueue::Add(ReadKey&& read, Reply<KeyReading>&& reply) {
  if (keys_ >= kMaxWaitingReads) return reply(BusyError(shard_));
  ++keys_;
  waiting_.keys.emplace_back(std::move(read), std::move(reply));
}

void ReadQueue::Add(ReadChanges&& read, Reply<ChangePage>&& reply) {
  if (changes_ >= kMaxWaitingReads) return reply(BusyError(shard_));
  ++changes_;
  waiting_.changes.emplace_back(std::move(read), std::move(reply));
}

void ReadQueue::Add(ScanShard&& scan, Reply<ScanResult>&& reply) {
  ++scans_;
  waiting_.scans.emplace_back(std::move(scan), std::move(reply));
}

void ReadQueue::Add(ConfirmRead confirm, Reply<ConfirmedState>&& reply) {
  ++scans_;
  waiting_.confirmations.emplace_back(std::move(confirm), std::move(reply));
}

void ReadQueue::AddReady(KeyReads reads) {
  if (reads.empty()) return;
  keys_ += reads.size();
  confirmed_.emplace_front(raft::LogIndex(), ReadBatch{.keys = std::move(reads)});
}

void ReadQueue::RequestReadIndex(raft::Raft& raft) {
  DropAbandoned(waiting_);
  if (waiting_.empty()) return;
  if (raft.role() != raft::Role::kLeader) {
    if (raft.leader() != raft::kNobody) RejectWaiting(NotLeaderError(shard_));
    return;
  }
  if (Planted(ReplicaMutant::kReadsWithoutRound)) {
    confirmed_.emplace_back(raft::LogIndex(), std::exchange(waiting_, {}));
    return;
  }
  if (raft.ReadIndex(last_round_ + 1) != raft::Refusal::kNone) return;  // nothing of this term is committed yet
  rounds_[++last_round_] = std::exchange(waiting_, {});
}

void ReadQueue::OnReady(const raft::Ready& ready) {
  for (const auto& [round, index] : ready.reads) {
    confirmed_.emplace_back(index, std::move(rounds_.extract(round).mapped()));
  }
  // Reads have no effect, so they can be retried under the next leader.
  for (const uint64_t round : ready.failed_reads) {
    ReadBatch batch = std::move(rounds_.extract(round).mapped());
    std::move(batch.keys.begin(), batch.keys.end(), std::back_inserter(waiting_.keys));
    std::move(batch.scans.begin(), batch.scans.end(), std::back_inserter(waiting_.scans));
    std::move(batch.changes.begin(), batch.changes.end(), std::back_inserter(waiting_.changes));
    std::ranges::move(batch.confirmations, std::back_inserter(waiting_.confirmations));
  }
}

std::optional<ReadBatch> ReadQueue::TakeReady(raft::LogIndex applied) {
  if (confirmed_.empty()) return std::nullopt;
  if (confirmed_.front().first > applied && !Planted(ReplicaMutant::kReadsBeforeApplied)) return std::nullopt;
  ReadBatch batch = std::move(confirmed_.front().second);
  confirmed_.pop_front();
  DropAbandoned(batch);
  keys_ -= batch.keys.size();
  scans_ -= batch.scans.size() + batch.confirmations.size();
  changes_ -= batch.changes.size();
  return batch;
}

void ReadQueue::RejectWaiting(const absl::Status& error) {
  ReadBatch batch = std::exchange(waiting_, {});
  RemoveIf(batch, [&](auto& read) {
    read.second(error);
    return true;
  });
}

void ReadQueue::RejectNearDeadline(Instant now) {
  RemoveIf(waiting_, [&](auto& read) { return RejectIfNearDeadline(shard_, read.second, now); });
}

void ReadQueue::DropAbandoned(ReadBatch& batch) {
  RemoveIf(batch, [](const auto& read) { return !read.second.awaited(); });
}

}  // namespace troupe::replica
