#include "kvstore/replica/snapshot_receiver.h"

#include <glog/logging.h>

namespace troupe::replica {

// A busy leader offers ever newer snapshots until it hears of the install. Such an offer would start a needless
// transfer, so they are ignored up to the first after the acknowledgement. One that is needed is repeated.
bool SnapshotReceiver::MayPrecedeAcknowledgement(const raft::Message& offer, const raft::Raft& raft) {
  if (!just_installed_) return false;
  just_installed_ = raft.durable() < raft.log().start().index;
  return offer.term == offer_.term;
}

// The snapshot was read after the offer, so it may be newer. It holds only committed entries, which makes it safe to
// acknowledge the later index.
bool SnapshotReceiver::StepOffer(raft::Raft& raft) const {
  raft::Message message = offer_;
  message.snapshot.at = fetched_->applied.point;
  const raft::LogIndex start = raft.log().start().index;
  raft.Step(message);
  if (fetched_->applied.point.index > raft.commit()) return true;  // the offer had an old term, and a new one will come
  return raft.log().start().index != start;                        // the next Ready installs it
}

SnapshotReceiver::Install SnapshotReceiver::TakeInstall(const raft::Raft& raft, raft::Ready& ready) {
  CHECK(fetched_.has_value() && ready.install->at == fetched_->applied.point);
  just_installed_ = true;
  LogWrite write{.shard = shard_,
                 .begin = Copy{raft.options().id, fetched_->state, fetched_->applied.point},
                 .hard_state = raft::HardState{raft.term(), raft.vote(), raft.commit()},
                 .append = std::move(ready.append),
                 .sync = true};
  return {*std::exchange(fetched_, std::nullopt), std::move(write)};
}

}  // namespace troupe::replica
