// A replica's steps in a snapshot of the whole cluster (barrier.h).
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/replica_parts.h"

namespace troupe {

template <typename Done>
void Replica::ConfirmLeadership(Instant deadline, Context& context, Done done) {
  auto [confirmed, reply] = MakeFuture<ConfirmedState>(context.system().executor(), deadline);
  parts_->reads.Add(ConfirmRead(), std::move(reply));
  context.Then(std::move(confirmed),
               [this, context, done = std::move(done)](const absl::StatusOr<ConfirmedState>& state) mutable {
                 parts_->barrier.Update(parts_->led_term(), context.Now());
                 done(state.ok());
                 Advance(context);
               });
}

void Replica::Handle(BarrierStep step, Reply<ScanResult> reply, Context& context) {
  Parts& p = *parts_;
  if (p.splitter.has_split() && step.kind != BarrierStep::Kind::kDrop) return reply(SplitError(shard_));
  if (!p.raft.has_value()) return reply(absl::UnavailableError(absl::StrCat(ShardName(shard_), " is loading")));
  const Instant now = context.Now(), deadline = std::min(reply.deadline(), now + replica::ShardBarrier::kMaxLapse);
  const uint64_t token = step.token, view = PinnedView(shard_, NodeOf(p.raft->options().id), token);
  p.Wake();
  p.barrier.Update(p.led_term(), now);
  switch (step.kind) {
    case BarrierStep::Kind::kDrain: {
      if (!p.leads()) return reply(replica::NotLeaderError(shard_));
      const bool is_repeated = p.barrier.active();
      if (absl::Status begun = p.barrier.Drain(token, p.led_term(), now, deadline); !begun.ok())
        return reply(std::move(begun));
      // A view's ID has only a part of the token. Pin would keep an earlier snapshot's view that has the same ID.
      if (!is_repeated) p.reader.DropView(view);
      ConfirmLeadership(deadline, context, [&p, token, reply = std::move(reply)](bool confirmed) mutable {
        confirmed ? p.barrier.OnConfirmed(token, std::move(reply)) : reply(p.barrier.LapsedError());
      });
      break;
    }
    case BarrierStep::Kind::kHold: {
      if (!p.leads()) return reply(replica::NotLeaderError(shard_));
      const absl::Status held = p.barrier.Hold(token, deadline);
      held.ok() ? p.reader.Pin(view, std::move(reply), context, ReadErrorHandler(context)) : reply(held);
      break;
    }
    case BarrierStep::Kind::kResume: {
      const absl::StatusOr<raft::Term> term = p.barrier.Resume(token);
      if (!term.ok()) {
        reply(term.status());
        break;
      }
      ConfirmLeadership(deadline, context, [&p, term = *term, reply = std::move(reply)](bool confirmed) mutable {
        confirmed&& p.led_term() == term ? reply(ScanResult()) : reply(p.barrier.LapsedError());
      });
      break;
    }
    case BarrierStep::Kind::kDrop:
      p.barrier.Cancel(token);
      p.reader.DropView(view);
      if (!IsPinned(token)) p.reader.DropView(token);
      reply(ScanResult());
  }
  Advance(context);
}

}  // namespace troupe
