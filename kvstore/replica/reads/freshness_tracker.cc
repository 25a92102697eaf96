#include "kvstore/replica/reads/freshness_tracker.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "kvstore/raft/quorum.h"

namespace troupe::replica {
namespace {

// A node heartbeat is replaced, or its sender considered silent, before it is this old.
constexpr Duration kMaxNodeHeartbeatAge = absl::Seconds(1);
constexpr uint64_t kMaxAgeMs = uint64_t{1} << 40;  // decades

}  // namespace

void FreshnessTracker::OnMessage(const raft::Raft& raft, const raft::Message& message, uint64_t sent_at, Instant now) {
  const bool is_heartbeat = message.kind == raft::MessageKind::kHeartbeat;
  const bool is_reply = message.kind == raft::MessageKind::kHeartbeatReply && raft.role() == raft::Role::kLeader;
  if (message.term != raft.term() || !(is_heartbeat || is_reply) || host_.clock->HasJustWoken(now)) return;
  const uint64_t clock = host_.clock->Now(now);
  const Instant sent = now + -absl::Milliseconds(clock - std::min(clock, sent_at));
  if (is_heartbeat) return Learn(sent, message.committed);
  // A leader needs the bound once it is cut off. When a quorum sent its last replies, none of it followed another
  // leader, so this log held everything that was committed.
  replied_at_[message.from] = sent;
  std::vector<Instant> replied;
  replied.reserve(raft.configuration().voters.size());
  for (const raft::ReplicaId voter : raft.configuration().voters) {
    replied.push_back(voter == raft.options().id ? now : replied_at_[voter]);
  }
  Learn(raft::ReachedByMajority(std::move(replied)), raft.log().last_index());
}

bool FreshnessTracker::Satisfies(const Freshness& wanted, const raft::Raft& raft, Instant now) const {
  if (wanted.linearizable() || wanted.min_revision > state_.applied().revision) return false;
  if (!wanted.max_age_ms.has_value()) return true;
  const Instant complete = age_.CompleteUntil(state_.applied_index());
  const Duration max_age = absl::Milliseconds(std::min(*wanted.max_age_ms, kMaxAgeMs));
  if (complete != Instant() && now - complete <= max_age) return true;
  // While the shard is quiescent, the heartbeats of the leader's node confirm that nothing was written.
  if (host_.beats == nullptr || max_age < kMaxNodeHeartbeatAge || raft.leader() == raft::kNobody) return false;
  if (host_.clock->HasJustWoken(now)) return false;
  const std::optional<Beats::Row> row = host_.beats->RowOf(NodeOf(raft.leader()), shard_, now);
  return row.has_value() && row->term == raft.term() && row->rests_at == state_.applied_index();
}

}  // namespace troupe::replica
