// Replication: appends and their acks, commits, heartbeats, reads, snapshots.
#include <algorithm>

#include "kvstore/raft/broken.h"
#include "kvstore/raft/quorum.h"
#include "kvstore/raft/raft.h"

namespace troupe::raft {

// The follower's side.

void Raft::OnAppend(const Message& m) {
  election_elapsed_ = 0;
  contact_elapsed_ = 0;
  const LogIndex proved = m.index + m.entries.size();
  // Committed entries are equal in every later leader's log, so there is nothing to compare; and they may be compacted
  // away here.
  if (proved <= commit_) return ReplyToAppend(m.from, commit_);
  const bool matches = m.index <= commit_ || log_.Matches(m.index, m.log_term);
  if (!matches) {
    const LogIndex hint = log_.LastAtMost(m.index, m.log_term);
    return SendAfter({.kind = MessageKind::kAppendReply,
                      .to = m.from,
                      .index = m.index,
                      .ok = false,
                      .hint_index = hint,
                      .hint_term = log_.TermAt(hint).value_or(Term())});
  }
  for (const EntryPtr& entry : m.entries) {
    if (entry->index < log_.start().index || log_.Matches(entry->index, entry->term)) continue;
    if (entry->index <= log_.last_index()) {
      Require(entry->index > commit_, "a leader that lacks a committed entry");
      log_.TruncateFrom(entry->index);
      durable_ = std::min(durable_, entry->index - 1);
      handed_ = std::min(handed_, entry->index - 1);
    }
    log_.Append(entry);
  }
  // The message proves this log equal to the leader's up to `proved` only; what lies beyond may be another leader's.
  CommitTo(std::min(m.commit, proved));
  ReplyToAppend(m.from, proved);
}

// The reply waits for the disk, since the leader counts it as a copy of the log up to `match`.
void Raft::ReplyToAppend(ReplicaId to, LogIndex match) {
  SendAfter({.kind = MessageKind::kAppendReply, .to = to, .index = match, .ok = true});
}

void Raft::OnHeartbeat(const Message& m) {
  election_elapsed_ = 0;
  contact_elapsed_ = 0;
  // The leader has capped its commit index to the part of this log that it knows to equal its own.
  CommitTo(std::min(m.commit, log_.last_index()));
  // The reply names this replica's term and promises nothing, so it need not wait for the disk. A vote for a leader of
  // a higher term was on disk before that leader could be elected.
  SendNow({.kind = MessageKind::kHeartbeatReply, .to = m.from, .for_reads = m.for_reads, .read_round = m.read_round});
}

void Raft::OnSnapshot(const Message& m) {
  election_elapsed_ = 0;
  contact_elapsed_ = 0;
  const LogPoint& at = m.snapshot.at;
  if (at.index <= commit_) return ReplyToAppend(m.from, commit_);
  if (log_.Matches(at.index, at.term)) {
    // The log has all entries of the snapshot; this replica only did not know that they are committed.
    CommitTo(at.index);
    return ReplyToAppend(m.from, at.index);
  }
  log_.Restore(at);
  commit_ = at.index;
  applied_handed_ = at.index;
  applied_ = at.index;
  handed_ = at.index;
  durable_ = LogIndex();
  install_ = std::make_unique<SnapshotRef>(m.snapshot);
  ReplyToAppend(m.from, at.index);
}

// The leader's side.

void Raft::AppendOwn(EntryKind kind, std::string data, Configuration configuration) {
  auto entry = std::make_shared<Entry>();
  entry->index = log_.last_index() + 1;
  entry->term = term_;
  entry->kind = kind;
  entry->data = std::move(data);
  entry->configuration = std::move(configuration);
  uncommitted_bytes_ += entry->bytes();
  log_.Append(std::move(entry));
}

bool Raft::MaySend(const Progress& progress) const {
  switch (progress.state) {
    case Progress::State::kProbe:
      return !progress.probe_sent;
    case Progress::State::kReplicate:
      return progress.window.size() < options_.max_window_appends && progress.window_bytes < options_.max_window_bytes;
    case Progress::State::kSnapshot:
      return false;
  }
  return false;
}

// Sends whatever is new to every follower that may get it.
void Raft::SendAppends() {
  for (auto& [id, progress] : progress_) {
    SendWhatIsNew(id, progress);
  }
}

void Raft::SendWhatIsNew(ReplicaId to, Progress& progress) {
  while (progress.next <= log_.last_index() && MaySend(progress)) {
    if (!SendAppend(to, progress)) return;
  }
}

// Sends one append, or asks for a snapshot when the entry before the append is compacted away. The append is empty when
// the window is full or nothing is new. Returns false when nothing was sent.
bool Raft::SendAppend(ReplicaId to, Progress& progress) {
  const LogIndex previous = progress.next - 1;
  const std::optional<Term> previous_term = log_.TermAt(previous);
  if (!previous_term.has_value()) {
    WantSnapshot(to, progress);
    return false;
  }
  Message append{
      .kind = MessageKind::kAppend, .to = to, .index = previous, .log_term = *previous_term, .commit = commit_};
  if (MaySend(progress)) {
    append.entries = log_.From(progress.next, options_.max_append_entries, options_.max_append_bytes);
  }
  if (progress.state == Progress::State::kProbe) {
    progress.probe_sent = true;
  } else if (!append.entries.empty()) {
    size_t bytes = 0;
    for (const EntryPtr& entry : append.entries) bytes += entry->bytes();
    progress.next = append.entries.back()->index + 1;
    progress.Sent(append.entries.back()->index, bytes);
  }
  SendNow(std::move(append));
  return true;
}

void Raft::WantSnapshot(ReplicaId to, Progress& progress) {
  if (!progress.active) return;  // the snapshot would only be lost
  progress.BecomeSnapshot();
  snapshots_wanted_.push_back(to);
}

bool Raft::OfferSnapshot(ReplicaId to, LogIndex index, std::string reference) {
  Require(index <= applied_, "offers a state that is not there");
  auto found = progress_.find(to);
  if (found == progress_.end() || found->second.state != Progress::State::kSnapshot) return false;
  if (index < log_.start().index) return false;
  LogPoint at = log_.PointAt(index);
  found->second.snapshot_ticks = 0;
  SendNow({.kind = MessageKind::kSnapshot, .to = to, .snapshot = {std::move(at), std::move(reference)}});
  return true;
}

void Raft::OnAppendReply(const Message& m) {
  auto found = progress_.find(m.from);
  if (found == progress_.end()) return;
  Progress& progress = found->second;
  progress.active = true;
  if (!m.ok) {
    if (progress.state == Progress::State::kReplicate) {
      if (m.index <= progress.match) return;  // a later ack has overtaken this refusal
      progress.BecomeProbe();
    } else {
      if (progress.state == Progress::State::kSnapshot || m.index != progress.next - 1) return;
      // The logs may agree up to this index: it is that of the last entry here that is at or below the follower's hint
      // and whose term is at most the hint's.
      const LogIndex agreed = log_.LastAtMost(m.hint_index, m.hint_term);
      progress.next = std::max(std::min(m.index, agreed + 1), progress.match + 1);
      progress.probe_sent = false;
    }
    SendAppend(m.from, progress);
    return;
  }
  if (m.index > log_.last_index()) {
    ++junk_;  // the reply acknowledges what was never sent
    return;
  }
  const LogIndex match = m.index;
  const bool news = match > progress.match;
  if (news) progress.match = match;
  progress.next = std::max(progress.next, progress.match + 1);
  progress.Acked(match);
  if (progress.state == Progress::State::kProbe) {
    progress.BecomeReplicate();
  } else if (progress.state == Progress::State::kSnapshot && news) {
    // This log may have been compacted past the snapshot meanwhile: the follower then gets another.
    if (log_.TermAt(match).has_value()) {
      progress.BecomeReplicate();
    } else {
      progress.BecomeProbe();
    }
  }
  MaybeCommit();
  // The commit may have removed this replica or the sender.
  if (role_ != Role::kLeader || !progress_.contains(m.from)) return;
  SendWhatIsNew(m.from, progress);
  MaybeFinishTransfer(m.from, progress);
}

// Two logs with an entry of the same index and term are equal up to that entry (Raft 5.3).
void Raft::LearnCommit(LogIndex index) {
  if (role_ == Role::kFollower && log_.Matches(index, term_)) CommitTo(index);
  CheckInvariants();
}

void Raft::MaybeCommit() {
  std::vector<LogIndex> matches;
  for (ReplicaId voter : configuration().voters) {
    auto found = progress_.find(voter);
    matches.push_back(voter == options_.id ? durable_ : found != progress_.end() ? found->second.match : LogIndex());
  }
  const LogIndex reached = ReachedByMajority(std::move(matches));
  if (reached <= commit_) return;
  // Copies are counted only for entries of this leader's own term; such an entry commits all before it (Raft 5.4.2).
  if (log_.TermAt(reached) != term_) return;
  CommitTo(reached);
  LeaveIfRemoved();
}

void Raft::SendHeartbeats(bool for_reads) {
  for (auto& [id, progress] : progress_) {
    SendNow({.kind = MessageKind::kHeartbeat,
             .to = id,
             .commit = std::min(progress.match, commit_),
             .committed = HasOwnTermCommit() ? commit_ : log_.last_index(),
             .for_reads = for_reads,
             .read_round = read_round_});
  }
}

void Raft::OnHeartbeatReply(const Message& m) {
  auto found = progress_.find(m.from);
  if (found == progress_.end()) return;
  Progress& progress = found->second;
  progress.active = true;
  if (m.read_round > read_round_) {
    ++junk_;  // the reply confirms a round that has not been asked yet
    return;
  }
  progress.read_round = std::max(progress.read_round, m.read_round);
  ConfirmReads();
  // Under load there may be a round in each millisecond, and always something that is not acked yet: an append for each
  // of their answers would keep the follower's disk busy with nothing.
  if (m.for_reads) return;
  // An append may have been lost. The next one, even if it is empty, shows where the follower stands.
  progress.probe_sent = false;
  if (progress.state != Progress::State::kSnapshot && progress.match < log_.last_index()) SendAppend(m.from, progress);
}

void Raft::ConfirmReads() {
  if (reads_waiting_.empty()) return;
  std::vector<uint64_t> rounds;
  for (ReplicaId voter : configuration().voters) {
    auto found = progress_.find(voter);
    rounds.push_back(voter == options_.id ? read_round_ : found != progress_.end() ? found->second.read_round : 0);
  }
  const uint64_t confirmed = ReachedByMajority(std::move(rounds));
  auto done = std::stable_partition(reads_waiting_.begin(), reads_waiting_.end(),
                                    [confirmed](const PendingRead& read) { return read.read_round > confirmed; });
  for (auto read = done; read != reads_waiting_.end(); ++read) reads_done_.emplace_back(read->id, read->index);
  reads_waiting_.erase(done, reads_waiting_.end());
}

Refusal Raft::TransferLeadership(ReplicaId to) {
  if (role_ != Role::kLeader) return Refusal::kNotLeader;
  if (to == options_.id || !configuration().IsVoter(to)) return Refusal::kNoSuchChange;
  if (transferee_ != kNobody) return Refusal::kTransferring;
  transferee_ = to;
  election_elapsed_ = 0;
  Progress& progress = progress_.at(to);
  SendWhatIsNew(to, progress);
  MaybeFinishTransfer(to, progress);
  return Refusal::kNone;
}

void Raft::MaybeFinishTransfer(ReplicaId id, const Progress& progress) {
  if (id == transferee_ && progress.match == log_.last_index()) SendNow({.kind = MessageKind::kTimeoutNow, .to = id});
}

}  // namespace troupe::raft
