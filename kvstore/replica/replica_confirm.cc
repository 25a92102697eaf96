// How a replica confirms a linearizable read whose caller reads the state itself, as a listing does (node_scan.h).
#include <algorithm>
#include <optional>
#include <utility>

#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/replica_parts.h"
#include "kvstore/replica/shard_capacities.h"

namespace troupe {
namespace {

TentativeRead AlreadyConfirmed(ConfirmedState state) {
  return {std::move(state), ResolvedFuture<raft::LogIndex>(raft::LogIndex())};
}

}  // namespace

void Replica::Handle(ConfirmRead confirm, Reply<ConfirmedState> reply, Context& context) {
  if (parts_->splitter.has_split()) return reply(SplitError(shard_));
  if (replica::kShardScans.IsFull(parts_->reads.scans(), kMaxScans * host_.scale.requests, shard_))
    return reply(replica::BusyError(shard_));
  parts_->reads.Add(std::move(confirm), std::move(reply));
  Advance(context);
}

void Replica::Handle(BeginTentativeRead begin, Reply<TentativeRead> reply, Context& context) {
  Parts& p = *parts_;
  if (!p.leads()) return ReadAsFollower(std::move(begin.read), std::move(reply), context);
  if (p.reader.IsReadable(begin.read, p.raft->commit())) {
    if (std::optional<Future<raft::LogIndex>> round = p.reads.BeginSharedRound(*p.raft, host_.begin_read_round)) {
      return reply(TentativeRead{p.reader.GrantRead(p.raft->term(), context.Now()), *std::move(round)});
    }
  }
  auto [confirmed, confirm] = MakeFuture<ConfirmedState>(context.system().executor(), reply.deadline());
  std::move(confirmed).Then([reply = std::move(reply)](absl::StatusOr<ConfirmedState> state) mutable {
    if (!state.ok()) return reply(state.status());
    reply(AlreadyConfirmed(*std::move(state)));
  });
  Handle(std::move(begin.read), std::move(confirm), context);
}

// Asking the leader takes less time than waiting for a disk or a lock, so a follower refuses whenever it is not ready.
void Replica::ReadAsFollower(ConfirmRead read, Reply<TentativeRead> reply, Context& context) {
  Parts& p = *parts_;
  // The round counts this replica's own term, so that term must be one that the others could rely on too.
  const bool follows =
      p.published_term.has_value() && p.raft->role() == raft::Role::kFollower && p.raft->leader() != raft::kNobody;
  std::optional<Future<raft::LogIndex>> round;
  if (follows && !p.raft->ChangePending() && host_.begin_read_round != nullptr) {
    round = host_.begin_read_round(ReadQuorum::Of(shard_, *p.raft));
  }
  if (!round.has_value()) return reply(replica::NotLeaderError(shard_));

  auto finish = [this, &p, context, read = std::move(read), reply = std::move(reply), term = p.raft->term(),
                 configuration_index =
                     p.raft->log().configuration_index()](absl::StatusOr<raft::LogIndex> read_index) mutable {
    // A follower that was behind may have asked a quorum of former voters, which proves nothing.
    const bool same_voters = p.raft->log().configuration_index() == configuration_index;
    if (!read_index.ok() || p.raft->term() != term || !same_voters) return reply(replica::NotLeaderError(shard_));
    ApplyUpTo(*read_index, context);
    if (p.splitter.has_split()) return reply(SplitError(shard_));
    if (p.gate.state_dropped() || !p.reader.IsReadable(read, *read_index)) return reply(replica::TooStaleError(shard_));
    reply(AlreadyConfirmed(p.reader.GrantRead(term, context.Now())));
  };
  context.Then(*std::move(round), std::move(finish));
}

// A follower learns of a commit only with the next append or heartbeat, and then collects entries before it applies
// them. Left to that, it would be behind after every write.
void Replica::ApplyUpTo(raft::LogIndex read_index, Context& context) {
  Parts& p = *parts_;
  if (p.state.applied_index() >= read_index) return;
  p.raft->LearnCommit(read_index);
  p.follower_read_index = std::min(read_index, p.raft->commit());
  Advance(context);
}

}  // namespace troupe
