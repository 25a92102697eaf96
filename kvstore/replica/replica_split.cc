// A replica's steps in the split of its shard (splitter.h).
#include <optional>

#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/replica_parts.h"

namespace troupe {

// This runs between applying and serving, so no read sees a sealed state, whenever it arrived.
void Replica::AdvanceSplit(Context& context) {
  Parts& p = *parts_;
  if (p.splitter.AnnounceSeal(*p.raft)) DriveRaft(context);
  if (p.splitter.has_split()) {
    const absl::Status error = SplitError(shard_);
    if (p.notifier.Update(raft::Term())) p.changes.OnLeadershipLost();
    p.reads.RejectAll(error);
    RejectWaiting(error);
    p.proposals.AbandonProposed();  // those of a replica that has missed the seal
  }
  p.splitter.Advance(*p.raft, context, [this, context](const absl::Status& done) mutable {
    if (!RestartIfDamaged(done, context)) Advance(context);
  });
  const Instant now = context.Now();
  if (const std::optional<Instant> due = p.splitter.TakeTimer(now)) context.After(*due - now, ContinueSplit{});
}

void Replica::Handle(ContinueSplit, Context& context) { Advance(context); }

void Replica::Handle(IsReplicaInUse, Reply<bool> reply, Context&) {
  reply(!parts_->reader.idle() || (parts_->splitter.has_split() && parts_->splitter.copying()));
}

}  // namespace troupe
