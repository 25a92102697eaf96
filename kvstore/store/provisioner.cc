#include "kvstore/store/provisioner.h"

#include <map>
#include <vector>

namespace troupe {
namespace {

// A cancellation waits for one write to the disk, which has a deadline of its own.
constexpr Duration kCancelTimeout = absl::Minutes(10);

}  // namespace

Future<void> Provisioner::Write(LogWrite write) {
  auto [written, reply] = MakeFuture<void>();
  disk_.writer.Write(std::move(write), [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  return std::move(written);
}

void Provisioner::Handle(CreateReplica create, Reply<void> reply, Context& context) {
  auto [state, taken] = MakeFuture<StateId>();
  disk_.writer.TakeState(create.shard, [taken = std::move(taken)](StateId number) mutable { taken(number); });
  context.Then(std::move(state), [this, create, reply = std::move(reply)](absl::StatusOr<StateId> number) mutable {
    if (!number.ok()) return reply(number.status());
    // Every log begins from the configuration with which its shard was bootstrapped. A child's log begins with a
    // snapshot instead, and the founder's empty replica must not elect itself before that.
    const raft::ReplicaId voter = create.is_child ? kNoVoter : MakeReplicaId(kFounder, 1);
    const Copy empty{create.id, *number, {.configuration = {.voters = {voter}}}};
    disk_.writer.Write({.shard = create.shard, .begin = empty, .hard_state = raft::HardState(), .sync = true},
                       [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  });
}

void Provisioner::Handle(TakeChildStates take, Reply<StateId> reply, Context&) {
  disk_.writer.ReserveStates(take.parent, /*count=*/2,
                             [reply = std::move(reply)](StateId first) mutable { reply(first); });
}

void Provisioner::Handle(const CreateChildren& create, Reply<void> reply, Context&) {
  const raft::LogPoint& seal = create.parent.seal;
  std::vector<LogWrite> writes;
  writes.reserve(create.children.size());
  for (const split::ChildState& child : create.children) {
    writes.push_back({.shard = child.shard,
                      .begin = Copy{create.parent.id, child.state, seal},
                      .hard_state = raft::HardState{seal.term, raft::kNobody, seal.index},
                      .sync = true});
  }
  disk_.writer.WriteTogether(std::move(writes), [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
}

void Provisioner::Handle(EraseReplica erase, Reply<void> reply, Context& context) {
  context.Then(snapshots_.Ask(CancelFetch{erase.shard}, kCancelTimeout),
               [this, context, erase, reply = std::move(reply)](const absl::Status& cancelled) mutable {
                 if (!cancelled.ok()) return Handle(erase, std::move(reply), context);
                 // The empty write is a fence: the stopped replica's last write may have changed its state.
                 context.Then(Write({.shard = erase.shard}),
                              [this, context, erase, reply = std::move(reply)](const absl::Status& fenced) mutable {
                                fenced.ok() ? Erase(erase.shard, std::move(reply), context) : reply(fenced);
                              });
               });
}

void Provisioner::Erase(ShardId shard, Reply<void> reply, Context& context) {
  std::vector<StateId> states{disk_.logs.Copies().at(shard).state};
  const std::map<ShardId, StateId> unfinished = disk_.logs.Unfinished();
  if (unfinished.contains(shard)) states.push_back(unfinished.at(shard));
  context.Then(Write({.shard = shard, .sync = true, .erase = true}),
               [this, context, states, reply = std::move(reply)](const absl::Status& erased) mutable {
                 reply(erased);
                 if (!erased.ok()) return;
                 for (const StateId state : states) Drop(state, context);
               });
}

// What a crash or an error leaves of the state is dropped at the next start.
void Provisioner::Drop(StateId state, Context& context) {
  context.RunBlocking([&states = disk_.states, state] { return states.Drop(state); }, [](const absl::Status&) {});
}

}  // namespace troupe
