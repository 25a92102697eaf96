// How a replica gets the state that its leader offers when the log that it needs is cut already.
#include <glog/logging.h>

#include <utility>

#include "kvstore/replica/mutants.h"
#include "kvstore/replica/replica.h"

namespace troupe {

void Replica::TakeOffer(raft::Message offer, Context& context) {
  if (offer.snapshot.at.index <= raft_->commit()) return raft_->Step(offer);  // the leader does not know yet
  offer_ = std::move(offer);
  if (fetched_.has_value()) return StepFetched(context);
  if (fetching_) return;
  fetching_ = true;
  context.Then(host_.fetch({shard_, NodeOf(offer_->from), slots_}),
               [this, context](absl::StatusOr<FetchedState> fetched) mutable {
                 fetching_ = false;
                 if (!fetched.ok()) return;  // the leader offers its state again
                 fetched_ = *std::move(fetched);
                 StepFetched(context);
                 Work(context);
               });
}

// The state is that of a later moment than the offer, since it was read later. Only entries that are committed are in a
// state, so the leader may be told the later point.
void Replica::StepFetched(Context& context) {
  raft::Message message = *offer_;
  message.snapshot.at = fetched_->applied.point;
  const raft::LogIndex start = raft_->log().start().index;
  raft_->Step(message);
  if (fetched_->applied.point.index > raft_->commit()) return;  // the offer was of a former term, and a new one comes
  if (raft_->log().start().index != start) return;              // the next Ready installs the state
  DropState(std::exchange(fetched_, std::nullopt)->state, context);
}

void Replica::Install(raft::Ready ready, Context& context) {
  CHECK(fetched_.has_value() && ready.install->at == fetched_->applied.point);
  FetchedState fetched = *std::exchange(fetched_, std::nullopt);
  absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(fetched.answers, fetched.applied);
  if (!answered.ok()) return context.Fail(answered.status());
  answered_ = *std::move(answered);
  next_expiry_ = fetched.next_expiry;
  ended_until_ = 0;
  // What was to be applied to the old state is in the new one. Whoever waits for it hears that the outcome is unknown.
  committed_.clear();
  applying_.reset();
  backlog_bytes_ = 0;
  proposals_.clear();
  *host_.uncut_bytes -= std::exchange(uncut_bytes_, 0);
  LogWrite write{.shard = shard_,
                 .begin = Copy{raft_->options().id, fetched.state, fetched.applied.point},
                 .hard_state = raft::HardState{raft_->term(), raft_->vote(), raft_->commit()},
                 .append = std::move(ready.append),
                 .sync = true};
  auto [durable, reply] = MakeFuture<void>();
  host_.disk.writer.Write(std::move(write), [reply = std::move(reply)]() mutable { reply(absl::OkStatus()); });
  context.Then(std::move(durable), [this, context, fetched = std::move(fetched), ack = ready.ack,
                                    send = std::move(ready.send_after)](absl::Status written) mutable {
    if (!written.ok()) return;  // the disk has failed, and the process ends
    if (!Planted(ReplicaMutant::kInstallKeepsOldState)) DropState(std::exchange(state_, fetched.state), context);
    const uint64_t revision = applied_.revision;
    applied_ = fetched.applied;
    if (Planted(ReplicaMutant::kInstallKeepsRevision)) applied_.revision = revision;
    RefuseMissedHashes();
    if (!send.empty()) host_.send(shard_, std::move(send));
    raft_->Persisted(ack);
    Work(context);
  });
}

void Replica::DropState(StateId state, Context& context) {
  // What a crash leaves of it is removed at the next start.
  context.RunBlocking([&states = host_.disk.states, state] { return states.Drop(state); }, [](const absl::Status&) {});
}

}  // namespace troupe
