#include "kvstore/replica/reads/read_queue.h"

#include <glog/logging.h>

#include <algorithm>
#include <iterator>

#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/shard_capacities.h"
#include "support/invariants.h"

namespace troupe::replica {

template <typename Predicate>
void ReadQueue::RemoveIf(ReadBatch& batch, Predicate remove) {
  keys_ -=
      std::erase_if(batch.keys, remove) + std::erase_if(batch.key_batches, remove) + std::erase_if(batch.calls, remove);
  scans_ -= std::erase_if(batch.scans, remove) + std::erase_if(batch.confirmations, remove);
  changes_ -= std::erase_if(batch.changes, remove);
}

void ReadQueue::Add(ReadKey&& read, Reply<KeyReading>&& reply) {
  if (kQueuedReads.IsFull(keys_, kMaxWaitingReads * scale_.requests, shard_)) return reply(BusyError(shard_));
  ++keys_;
  waiting_.keys.emplace_back(std::move(read), std::move(reply));
}

void ReadQueue::Add(ReadKeyBatch&& read, Reply<KeyReadings>&& reply) {
  if (kQueuedReads.IsFull(keys_, kMaxWaitingReads * scale_.requests, shard_)) return reply(BusyError(shard_));
  ++keys_;
  waiting_.key_batches.emplace_back(std::move(read), std::move(reply));
}

void ReadQueue::Add(ReadChanges&& read, Reply<ChangePage>&& reply) {
  if (kQueuedReads.IsFull(changes_, kMaxWaitingReads * scale_.requests, shard_)) return reply(BusyError(shard_));
  ++changes_;
  waiting_.changes.emplace_back(std::move(read), std::move(reply));
}

void ReadQueue::Add(ListenerCall&& call, Reply<ListenerAnswer>&& reply) {
  if (kQueuedReads.IsFull(keys_, kMaxWaitingReads * scale_.requests, shard_)) return reply(BusyError(shard_));
  ++keys_;
  waiting_.calls.emplace_back(std::move(call), std::move(reply));
}

void ReadQueue::Add(ScanShard&& scan, Reply<ScanResult>&& reply) {
  ++scans_;
  waiting_.scans.emplace_back(std::move(scan), std::move(reply));
}

void ReadQueue::Add(ConfirmRead confirm, Reply<ConfirmedState>&& reply) {
  ++scans_;
  waiting_.confirmations.emplace_back(std::move(confirm), std::move(reply));
}

void ReadQueue::AddReady(KeyReads reads, KeyBatchReads batches) {
  if (reads.empty() && batches.empty()) return;
  keys_ += reads.size() + batches.size();
  confirmed_.emplace_front(raft::LogIndex(), ReadBatch{.keys = std::move(reads), .key_batches = std::move(batches)});
}

std::optional<ReadQueue::SharedRound> ReadQueue::RequestReadIndex(raft::Raft& raft,
                                                                  const BeginReadRound& begin_shared) {
  if (raft.role() != raft::Role::kLeader) {
    // Those proposals may never be applied.
    for (ReadBatch& held : after_proposals_) held.last_proposed = {};
  }
  DropAbandoned(waiting_);
  if (waiting_.empty()) return std::nullopt;
  if (raft.role() != raft::Role::kLeader) {
    if (raft.leader() != raft::kNobody) RejectWaiting(NotLeaderError(shard_));
    return std::nullopt;
  }
  waiting_.last_proposed = raft.log().last_index();
  // Such a scan needs no round: the write that it follows has a quorum, and its caller compares their revisions.
  ReadBatch unconfirmed{.last_proposed = waiting_.last_proposed};
  for (auto& scan : std::exchange(waiting_.scans, {})) {
    const bool follows_write = scan.first.after_proposals && !scan.first.freshness.linearizable();
    (follows_write ? unconfirmed : waiting_).scans.push_back(std::move(scan));
  }
  if (!unconfirmed.empty()) after_proposals_.push_back(std::move(unconfirmed));
  if (waiting_.empty()) return std::nullopt;
  if (std::optional<Future<raft::LogIndex>> confirmed = BeginSharedRound(raft, begin_shared)) {
    shared_rounds_[++last_round_] = {raft.term(), raft.commit(), std::exchange(waiting_, {})};
    return SharedRound{last_round_, *std::move(confirmed)};
  }
  if (raft.ReadIndex(last_round_ + 1) == raft::Refusal::kNone) rounds_[++last_round_] = std::exchange(waiting_, {});
  return std::nullopt;
}

std::optional<Future<raft::LogIndex>> ReadQueue::BeginSharedRound(const raft::Raft& leader,
                                                                  const BeginReadRound& begin) const {
  // Until an entry of this term is committed, the commit index may be too low, and Raft refuses too.
  if (begin == nullptr || leader.log().TermAt(leader.commit()) != leader.term()) return std::nullopt;
  ReadQuorum quorum = ReadQuorum::Of(shard_, leader);
  return quorum.needed > 0 ? begin(std::move(quorum)) : std::nullopt;
}

void ReadQueue::OnReady(const raft::Ready& ready) {
  for (const auto& [round, index] : ready.reads) {
    confirmed_.emplace_back(index, std::move(rounds_.extract(round).mapped()));
  }
  for (const uint64_t round : ready.failed_reads) Retry(std::move(rounds_.extract(round).mapped()));
}

void ReadQueue::OnSharedRound(uint64_t id, bool confirmed, const raft::Raft& raft) {
  SharedReads reads = std::move(shared_rounds_.extract(id).mapped());
  if (!confirmed || raft.role() != raft::Role::kLeader || raft.term() != reads.term)
    return Retry(std::move(reads.batch));
  confirmed_.emplace_back(reads.index, std::move(reads.batch));
}

void ReadQueue::Retry(ReadBatch batch) {
  std::ranges::move(batch.keys, std::back_inserter(waiting_.keys));
  std::ranges::move(batch.key_batches, std::back_inserter(waiting_.key_batches));
  std::ranges::move(batch.calls, std::back_inserter(waiting_.calls));
  std::ranges::move(batch.scans, std::back_inserter(waiting_.scans));
  std::ranges::move(batch.changes, std::back_inserter(waiting_.changes));
  std::ranges::move(batch.confirmations, std::back_inserter(waiting_.confirmations));
}

void ReadQueue::HoldScansAfterProposals(ReadBatch& batch) {
  ReadBatch held{.last_proposed = batch.last_proposed};
  for (auto& scan : std::exchange(batch.scans, {}))
    (scan.first.after_proposals ? held : batch).scans.push_back(std::move(scan));
  if (!held.empty()) after_proposals_.push_back(std::move(held));
}

std::optional<ReadBatch> ReadQueue::TakeReady(raft::LogIndex applied) {
  for (; !after_proposals_.empty(); after_proposals_.pop_front()) {
    ReadBatch& held = after_proposals_.front();
    DropAbandoned(held);
    if (!held.empty() && held.last_proposed > applied) break;
    confirmed_.emplace_front(raft::LogIndex(), std::move(held));
  }
  if (confirmed_.empty()) return std::nullopt;
  if (confirmed_.front().first > applied) return std::nullopt;
  ReadBatch batch = std::move(confirmed_.front().second);
  confirmed_.pop_front();
  if (batch.last_proposed > applied) HoldScansAfterProposals(batch);
  DropAbandoned(batch);
  keys_ -= batch.keys.size() + batch.key_batches.size() + batch.calls.size();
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

void ReadQueue::RejectAll(const absl::Status& error) {
  for (auto& [id, batch] : rounds_) Retry(std::exchange(batch, {}));
  for (auto& [id, shared] : shared_rounds_) Retry(std::exchange(shared.batch, {}));
  for (auto& [index, batch] : std::exchange(confirmed_, {})) Retry(std::move(batch));
  for (ReadBatch& batch : std::exchange(after_proposals_, {})) Retry(std::move(batch));
  RejectWaiting(error);
}

void ReadQueue::RejectNearDeadline(Instant now) {
  RemoveIf(waiting_, [&](auto& read) { return RejectIfNearDeadline(shard_, read.second, now); });
}

void ReadQueue::DropAbandoned(ReadBatch& batch) {
  RemoveIf(batch, [](const auto& read) { return !read.second.awaited(); });
}

void ReadQueue::CheckInvariants() const {
  if (rounds_.size() + shared_rounds_.size() + confirmed_.size() > Invariants::kMaxRecounted) return;
  size_t keys = 0, scans = 0, changes = 0;
  const auto count = [&](const ReadBatch& batch) {
    keys += batch.keys.size() + batch.key_batches.size() + batch.calls.size();
    scans += batch.scans.size() + batch.confirmations.size();
    changes += batch.changes.size();
  };
  count(waiting_);
  for (const auto& [id, batch] : rounds_) count(batch);
  for (const auto& [id, shared] : shared_rounds_) count(shared.batch);
  for (const auto& [index, batch] : confirmed_) count(batch);
  for (const ReadBatch& batch : after_proposals_) count(batch);
  CHECK_EQ(keys_, keys);
  CHECK_EQ(scans_, scans);
  CHECK_EQ(changes_, changes);
}

}  // namespace troupe::replica
