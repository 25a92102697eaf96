#include "kvstore/replica/host/read_rounds.h"

#include <algorithm>

#include "kvstore/raft/quorum.h"
#include "kvstore/storage/copy.h"

namespace troupe {

ReadQuorum ReadQuorum::Of(ShardId shard, const raft::Raft& leader) {
  const raft::Configuration& members = leader.configuration();
  ReadQuorum quorum{.shard = shard, .term = leader.term(), .needed = raft::Majority(members.voters.size())};
  for (const raft::ReplicaId voter : members.voters) {
    if (voter == leader.options().id) {
      --quorum.needed;
    } else {
      quorum.voters.push_back(voter);
    }
  }
  return quorum;
}

bool ReadRounds::PeerTerms::Agrees(const ReadQuorum& quorum, raft::ReplicaId voter) const {
  const auto entry = terms.find(quorum.shard);
  if (entry == terms.end()) return false;
  return entry->second.term == quorum.term && entry->second.replica == voter;
}

std::optional<Future<void>> ReadRounds::Begin(ReadQuorum quorum) {
  MutexLock lock(mutex_);
  absl::InlinedVector<PeerTerms*, 4> likely;
  for (const raft::ReplicaId voter : quorum.voters) {
    PeerTerms& peer = peers_[NodeOf(voter)];
    peer.demand = std::max(peer.demand, Demand::kBackup);
    if (peer.responsive() && peer.Agrees(quorum, voter)) likely.push_back(&peer);
  }
  if (likely.size() < quorum.needed) return std::nullopt;
  std::sort(likely.begin(), likely.end(), [](auto* a, auto* b) { return a->round_trip < b->round_trip; });
  for (size_t i = 0; i < quorum.needed; ++i) likely[i]->demand = Demand::kNow;
  auto [confirmed, reply] = MakeFuture<void>();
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
    requests.emplace_back(node, TermRequest{last_number_, peer.version});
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

void ReadRounds::Settle() {
  ReleasableMutexLock lock(mutex_);
  std::vector<std::pair<Reply<void>, bool>> decided;
  decided.reserve(rounds_.size());
  for (OpenRound& round : rounds_) {
    size_t confirmed = 0, expected = 0;
    for (const raft::ReplicaId voter : round.quorum.voters) {
      const PeerTerms& peer = peers_.at(NodeOf(voter));
      if (!peer.Agrees(round.quorum, voter)) continue;
      if (peer.answered > round.begun_after) {
        ++confirmed;
      } else if (peer.responsive()) {
        ++expected;
      }
    }
    const bool succeeded = confirmed >= round.quorum.needed;
    if (succeeded || confirmed + expected < round.quorum.needed)
      decided.emplace_back(std::move(round.reply), succeeded);
  }
  std::erase_if(rounds_, [](const OpenRound& round) { return !round.reply.asked(); });
  lock.Unlock();
  for (auto& [reply, succeeded] : decided) {
    reply(succeeded ? absl::OkStatus() : absl::UnavailableError("no quorum has confirmed the term"));
  }
}

}  // namespace troupe
