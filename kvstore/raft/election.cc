// Elections: pre-vote, votes, and the reasons to ignore a candidate.
#include <algorithm>

#include "kvstore/raft/broken.h"
#include "kvstore/raft/quorum.h"
#include "kvstore/raft/raft.h"

namespace troupe::raft {

// A replica that is being removed must be able to campaign until its removal is committed. Suppose that ann and bob
// vote, and only ann has the entry that removes her. Bob's log is older, so only ann can win, and finish her own
// removal (thesis 4.2.2).
bool Raft::Promotable() const {
  return IsVoter() || (ChangePending() && log_.previous_configuration().IsVoter(options_.id));
}

void Raft::Campaign() {
  if (role_ == Role::kLeader) return;
  if (!Promotable() || install_ != nullptr || durable_ < log_.start().index) {
    election_elapsed_ = 0;
    return;
  }
  StartPreVote();
  CheckInvariants();
}

void Raft::TakeOver() {
  // An earlier run of this replica has campaigned or voted already.
  if (term_ != log_.start().term || vote_ != kNobody || leader_ != kNobody || !IsVoter()) return;
  StartVote(/*transfer=*/true);
  takeover_term_ = term_;
  CheckInvariants();
}

// Asks whether anyone would vote for this replica, without a new term, so that a replica that cannot win disturbs
// nobody (thesis 9.6).
void Raft::StartPreVote() {
  const Term term = term_;
  ResetForTerm(term);
  role_ = Role::kPreCandidate;
  AskForVotes(MessageKind::kPreVote, term_ + 1, /*transfer=*/false);
  // A pre-vote promises nothing, so nothing need be on disk.
  CountVote(options_.id, true);
}

void Raft::StartVote(bool transfer) {
  // Every election has its own term, even that of a sole voter: two replicas that were each the sole voter once must
  // not lead in one term.
  ResetForTerm(term_ + 1);
  role_ = Role::kCandidate;
  vote_ = options_.id;
  AskForVotes(MessageKind::kVote, term_, transfer);
  // The replica's own vote counts once it is on disk: Persisted sees to that. A new term is always written.
}

// A request for a vote promises that the candidate votes for itself in this term, so it waits for the disk. A pre-vote
// promises nothing.
void Raft::AskForVotes(MessageKind kind, Term term, bool transfer) {
  for (ReplicaId voter : configuration().voters) {
    if (voter == options_.id) continue;
    Message request{.kind = kind,
                    .to = voter,
                    .term = term,
                    .index = log_.last_index(),
                    .log_term = log_.last_term(),
                    .transfer = transfer};
    if (kind == MessageKind::kPreVote) {
      SendNow(std::move(request));
    } else {
      SendAfter(std::move(request));
    }
  }
}

void Raft::CountVote(ReplicaId voter, bool granted) {
  votes_.emplace(voter, granted);
  size_t granted_count = 0;
  size_t refused_count = 0;
  for (const auto& [id, vote] : votes_) {
    if (!configuration().IsVoter(id)) continue;
    ++(vote ? granted_count : refused_count);
  }
  const size_t voters = configuration().voters.size();
  if (granted_count >= Majority(voters)) {
    if (role_ == Role::kPreCandidate) {
      StartVote(/*transfer=*/false);
    } else {
      BecomeLeader();
    }
  } else if (refused_count > voters - Majority(voters)) {
    BecomeFollower(term_, kNobody);
  }
}

// Returns whether to ignore a candidate because a leader is heard. Otherwise a replica that was removed, or that hears
// others but not its leader, would depose a working leader (thesis 4.2.3). At a start a replica does not know what it
// heard before, so for one election timeout it acts as if it heard a leader. An election that the leader itself asked
// for is never ignored.
bool Raft::Sticky(const Message& message) const {
  if (message.kind != MessageKind::kVote && message.kind != MessageKind::kPreVote) return false;
  if (message.transfer) return false;
  return role_ == Role::kLeader || contact_elapsed_ < options_.election_ticks;
}

// Contact with a leader keeps elections off, which saves time only while that leader lives. No safety rests on it, so
// the word of a caller who is wrong costs one election at most.
void Raft::LeaderGone(ReplicaId leader) {
  if (role_ != Role::kFollower || leader == kNobody || leader_ != leader) return;
  contact_elapsed_ = options_.election_ticks;
  // The others hear of it at the same time, so chance decides who campaigns first.
  const uint64_t soon = static_cast<uint64_t>(std::max(1, options_.election_ticks / 5));
  election_elapsed_ = std::max(election_elapsed_, election_timeout_ - 1 - static_cast<int>(random_.Below(soon)));
}

void Raft::OnVoteRequest(const Message& m) {
  const bool pre = m.kind == MessageKind::kPreVote;
  const bool up_to_date = log_.IsUpToDate(m.index, m.log_term);
  const bool free = vote_ == m.from || (vote_ == kNobody && leader_ == kNobody);
  const bool granted = up_to_date && (pre ? m.term > term_ : free);
  if (granted && !pre) {
    // Vote and term go to disk before the reply leaves: a replica that forgets its vote in a crash could vote twice in
    // one term, and two leaders would follow (Raft 5.2).
    vote_ = m.from;
    election_elapsed_ = 0;
    if (role_ == Role::kPreCandidate) role_ = Role::kFollower;
  }
  // Two replicas whose pre-votes cross would both become candidates, split the vote, and wait for another timeout. The
  // longer the link, the more often they cross. So the one with the higher ID gives way.
  if (granted && pre && role_ == Role::kPreCandidate && m.from < options_.id) role_ = Role::kFollower;
  SendAfter({.kind = pre ? MessageKind::kPreVoteReply : MessageKind::kVoteReply,
             .to = m.from,
             .term = pre && granted ? m.term : term_,
             .ok = granted});
}

// The leader asks this replica to take over at once (thesis 3.10), after bringing this replica's log up to its own.
void Raft::OnTimeoutNow(const Message& m) {
  if (role_ != Role::kFollower || leader_ != m.from || !IsVoter()) return;
  StartVote(/*transfer=*/true);
}

}  // namespace troupe::raft
