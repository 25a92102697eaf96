#include "kvstore/store/provisioner.h"

#include <vector>

namespace troupe {
namespace {

// A cancellation waits for one write to the disk, which has a deadline of its own.
constexpr Duration kCancelTimeout = absl::Minutes(10);

}  // namespace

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
                 disk_.writer.Write({.shard = erase.shard, .sync = true, .erase = true},
                                    [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
               });
}

}  // namespace troupe
