// The owner's part of having hosts run turns.
#include <algorithm>
#include <utility>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/shard_owner.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

// Whether the results of a direct call leave nothing to do but to reply.
bool HasOnlyReply(const pb::TurnResults& results) {
  if (results.results_size() != 1 || results.has_unfinished()) return false;
  return results.results(0).outcome().has_reply() && results.results(0).tells().empty();
}

}  // namespace

void ShardOwner::RunTurns(const ActorPtr& actor, pb::TurnBatch&& batch, Context& context) {
  Await(actor, SendBatch(std::move(batch), actor->activation.first_deadline(), actor->target, context), context,
        [this, context, &owned = *actor](Activation&, absl::StatusOr<pb::TurnResults>&& results) mutable {
          OnTurns(owned, std::move(results), context);
          return absl::OkStatus();
        });
}

bool ShardOwner::TryRunDirectly(pb::OwnerCall& call, Reply<actor::v1::Reply>& reply, Context& context) {
  if (call.durable() || call.kind() != pb::OwnerCall::ASK || !call.callers().empty()) return false;
  // An activation would not run these.
  if (!reply.awaited() || WaitingCall::BytesOf(call) > kMaxQueueBytes) return false;
  std::string name = call.call().actor();
  DirectCall* const direct = env_.hosts.FindLocal(TypeOfActor(name)) != nullptr ? table_.BeginDirect(name) : nullptr;
  if (direct == nullptr) return false;
  direct->ask.call = std::move(call);
  direct->ask.reply = std::move(reply);
  RefreshClusterVersion();
  const int64_t wall_ms = absl::ToUnixMillis(env_.router.executor().WallTime());
  pb::TurnBatch batch = BatchOfDirectCall(direct->ask, table_.identity(), wall_ms);
  context.Then(SendBatch(std::move(batch), direct->ask.reply.deadline(), direct->target, context),
               [this, context, name = std::move(name)](absl::StatusOr<pb::TurnResults>&& results) mutable {
                 if (auto done = results.ok() && HasOnlyReply(*results) ? table_.EndDirect(name) : std::nullopt) {
                   return (*done)(std::move(*results->mutable_results(0)->mutable_outcome()->mutable_reply()));
                 }
                 const ActorPtr actor = table_.Use(name, /*durable=*/false).actor;
                 OnTurns(*actor, std::move(results), context);
                 Advance(actor, context);
               });
  return true;
}

Future<pb::TurnResults> ShardOwner::SendBatch(pb::TurnBatch&& batch, Instant deadline, HostDirectory::Target& target,
                                              Context& context) {
  has_run_turns_ = true;
  batch.set_shard(shard_);
  batch.set_term(census_->term());
  if (deadline != Instant::Never()) {
    batch.set_max_wait_ms(
        static_cast<uint32_t>(std::max<int64_t>(0, deadline.nanos() - context.Now().nanos()) / 1'000'000 + 1));
  }
  return env_.hosts.Run(std::move(batch), target);
}

void ShardOwner::OnTurns(OwnedActor& actor, absl::StatusOr<pb::TurnResults>&& results, Context& context) {
  if (results.ok() && !results->results().empty()) SetStage(actor, InboxStage::kNone);  // it has had its turn
  if (results.ok() && actor.target.endpoint) results->mutable_host()->set_node(actor.target.node);  // for release 0.4
  const std::shared_ptr<const pb::HostId> before = actor.activation.instance().host;
  actor.activation.OnTurns(std::move(results), TimeOf(context));
  if (actor.activation.instance().host != before) env_.hosts.DropInstance(actor.name(), before.get());
}

}  // namespace troupe::durable
