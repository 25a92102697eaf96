#include "kvstore/replica/host/read_rounds.h"

#include <algorithm>

#include "kvstore/raft/quorum.h"
#include "kvstore/storage/copy.h"

namespace troupe {

ReadQuorum ReadQuorum::Of(ShardId shard, const raft::Raft& replica) {
  const raft::Configuration& members = replica.configuration();
  ReadQuorum quorum{.shard = shard, .term = replica.term(), .needed = raft::Majority(members.voters.size())};
  for (const raft::ReplicaId voter : members.voters) {
    if (voter == replica.options().id) {
      --quorum.needed;
    } else {
      quorum.voters.push_back(voter);
    }
  }
  if (replica.role() == raft::Role::kLeader) {
    quorum.commit = replica.commit();
  } else {
    quorum.leader = replica.leader();
  }
  return quorum;
}

bool ReadRounds::PeerTerms::Agrees(const ReadQuorum& quorum, raft::ReplicaId voter) const {
  const auto entry = terms.find(quorum.shard);
  if (entry == terms.end()) return false;
  return entry->second.term == quorum.term && entry->second.replica == voter;
}

std::optional<Future<raft::LogIndex>> ReadRounds::Begin(ReadQuorum quorum) {
  MutexLock lock(mutex_);
  absl::InlinedVector<PeerTerms*, 4> likely;
  for (const raft::ReplicaId voter : quorum.voters) {
    PeerTerms& peer = peers_[NodeOf(voter)];
    peer.demand = std::max(peer.demand, Demand::kBackup);
    if (peer.responsive() && peer.Agrees(quorum, voter)) likely.push_back(&peer);
  }
  if (likely.size() < quorum.needed) return std::nullopt;
  std::sort(likely.begin(), likely.end(), [](auto* a, auto* b) { return a->round_trip < b->round_trip; });
  if (quorum.leader != raft::kNobody) {
    // A follower needs its leader's response, even if other peers are faster.
    const auto leader = std::ranges::find(likely, &peers_[NodeOf(quorum.leader)]);
    if (leader == likely.end()) return std::nullopt;
    std::rotate(likely.begin(), leader, leader + 1);
  }
  for (size_t i = 0; i < quorum.needed; ++i) likely[i]->demand = Demand::kNow;
  auto [confirmed, reply] = MakeFuture<raft::LogIndex>();
  rounds_.push_back({std::move(quorum), last_number_, std::move(reply)});
  return std::move(confirmed);
}

std::vector<std::pair<uint32_t, TermRequest>> ReadRounds::TakeRequests(Instant now) {
  std::vector<std::pair<uint32_t, TermRequest>> requests;
  MutexLock lock(mutex_);
  for (auto& [node, peer] : peers_) {
    if (peer.demand == Demand::kNone) continue;
    const Duration since = now - peer.last_sent;
    if (peer.demand == Demand::kBackup && since < kBackupPeriod) continue;
    if (!peer.responsive() && since >= kProbePeriod) peer.in_flight.clear();
    if (peer.in_flight.size() >= (peer.responsive() ? kMaxRequestsInFlight : 1)) continue;
    peer.demand = Demand::kNone;
    peer.last_sent = now;
    peer.in_flight.push_back({++last_number_, now});
    const bool wants_commits =
        std::ranges::any_of(rounds_, [to = node](const OpenRound& round) { return NodeOf(round.quorum.leader) == to; });
    requests.emplace_back(node, TermRequest{last_number_, peer.version, wants_commits});
  }
  return requests;
}

void ReadRounds::OnResponse(TermResponse response, Instant now) {
  Record(std::move(response), now);
  Settle();
}

void ReadRounds::Record(TermResponse response, Instant now) {
  MutexLock lock(mutex_);
  for (auto& [node, peer] : peers_) {
    const auto request = std::ranges::find(peer.in_flight, response.number, &SentRequest::number);
    if (request == peer.in_flight.end()) continue;
    if (response.terms.has_value()) {
      peer.terms = *std::move(response.terms);
    } else if (response.version != peer.version) {
      return;
    }
    peer.commits = std::move(response.commits);
    peer.version = response.version;
    peer.answered = response.number;
    peer.round_trip = now - request->at;
    peer.in_flight.erase(peer.in_flight.begin(), request + 1);
    return;
  }
}

void ReadRounds::OnLost(uint32_t node) {
  ReleasableMutexLock lock(mutex_);
  peers_[node].round_trip = absl::InfiniteDuration();
  lock.Unlock();
  Settle();
}

void ReadRounds::Tick(Instant now) {
  ReleasableMutexLock lock(mutex_);
  for (auto& [node, peer] : peers_) {
    if (!peer.in_flight.empty()) peer.round_trip = std::max(peer.round_trip, now - peer.in_flight.front().at);
  }
  lock.Unlock();
  Settle();
}

bool ReadRounds::idle() const {
  MutexLock lock(mutex_);
  return rounds_.empty();
}

std::optional<absl::StatusOr<raft::LogIndex>> ReadRounds::Decide(const OpenRound& round) const {
  const ReadQuorum& quorum = round.quorum;
  size_t confirmed = 0, expected = 0;
  for (const raft::ReplicaId voter : quorum.voters) {
    const PeerTerms& peer = peers_.at(NodeOf(voter));
    if (!peer.Agrees(quorum, voter)) continue;
    if (peer.answered > round.begun_after) {
      ++confirmed;
    } else if (peer.responsive()) {
      ++expected;
    }
  }
  if (confirmed + expected < quorum.needed) return absl::UnavailableError("no quorum has confirmed the term");
  if (confirmed < quorum.needed) return std::nullopt;
  if (quorum.leader == raft::kNobody) return quorum.commit;

  const PeerTerms& leader = peers_.at(NodeOf(quorum.leader));
  const bool has_responded = leader.answered > round.begun_after;
  if (!has_responded && leader.responsive()) return std::nullopt;
  if (!has_responded || !leader.Agrees(quorum, quorum.leader) || !leader.commits.contains(quorum.shard)) {
    return absl::UnavailableError("the leader has given no read index");
  }
  return leader.commits.at(quorum.shard);
}

void ReadRounds::Settle() {
  ReleasableMutexLock lock(mutex_);
  std::vector<std::pair<Reply<raft::LogIndex>, absl::StatusOr<raft::LogIndex>>> decided;
  decided.reserve(rounds_.size());
  for (OpenRound& round : rounds_) {
    if (auto outcome = Decide(round)) decided.emplace_back(std::move(round.reply), *std::move(outcome));
  }
  std::erase_if(rounds_, [](const OpenRound& round) { return !round.reply.asked(); });
  lock.Unlock();
  for (auto& [reply, outcome] : decided) reply(std::move(outcome));
}

}  // namespace troupe
