// The owner's part of pausing deliveries for a backup.
#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/shard_owner.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/keyspace/split_error.h"
#include "kvstore/service/router.h"

namespace troupe::durable {

Task<> ShardOwner::Handle(GateCall gate, Reply<actor::v1::Reply> reply, Context& context) {
  const auto aborted = [this](const char* why) {
    return ApplicationFailure(absl::AbortedError(absl::StrCat("the pause of deliveries to shard ", shard_, " ", why)));
  };
  const bool pauses = gate.call.kind() == pb::OwnerCall::PAUSE;
  const Duration duration = std::min(absl::Milliseconds(gate.call.pause_ms()), kMaxDeliveryPause);
  if (!(pauses ? gate_.Pause(gate.call.number(), context.Now(), duration)
               : gate_.Resume(gate.call.number(), context.Now()))) {
    co_return reply(aborted(pauses ? "is one too many" : "has expired, or its leader has changed"));
  }
  while (pauses && !gate_.drained() && reply.awaited()) co_await context.Sleep(absl::Milliseconds(2));
  // This write proves that the term lasts, and follows every commit whose outcome is unknown.
  const WriteKeys barrier = Barrier();
  const absl::StatusOr<std::vector<WriteOutcome>> written =
      co_await env_.router.WriteLocally(shard_, barrier, kDefaultTimeout);
  if (written.ok() && *leads_) co_return reply(actor::v1::Reply());
  if (env_.router.routes().HasSplit(shard_) || IsSplitOf(written.status(), shard_)) co_return reply(SplitError(shard_));
  reply(aborted("could not be confirmed by a quorum"));
}

WriteKeys ShardOwner::Barrier() const {
  return OneWrite({.key = TagWithin(env_.router.map().RangeOf(shard_)) + "barrier", .kind = SystemKind::kActor});
}

}  // namespace troupe::durable
