// The owner's part of having hosts run turns, and of finding turns that wait for each other in a cycle of asks (see
// cycle_probes.h).
#include <algorithm>
#include <utility>

#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/shard_owner.h"
#include "durable/actors/owner/virtual_router.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

constexpr Duration kLongestHold = absl::Milliseconds(50);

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

void ShardOwner::RunAttempt(const ActorPtr& run, pb::TurnBatch&& batch, HostDirectory::Target target,
                            pb::TurnResults results, Context& context) {
  std::string step = batch.actor();
  Future<pb::TurnResults> pending = SendBatch(std::move(batch), Instant::Never(), target, context);
  Await(run, std::move(pending), context,
        [this, context, run, step = std::move(step), target = std::move(target), earlier = std::move(results)](
            Activation& activation, absl::StatusOr<pb::TurnResults>&& reply) mutable {
          // The one turn has finished if it was reported before, whatever has happened since.
          const bool goes_on = reply.ok() && reply->has_unfinished();
          if (!goes_on) {
            activation.OnAttempted(step, earlier.results().empty() ? std::move(reply) : std::move(earlier));
            return absl::OkStatus();
          }
          pb::TurnBatch resume;
          resume.set_actor(std::move(step));
          resume.set_owner(table_.owner());
          resume.set_durable(true);
          *resume.mutable_resume() = reply->unfinished();
          if (!reply->results().empty()) earlier = *std::move(reply);
          RunAttempt(run, std::move(resume), std::move(target), std::move(earlier), context);
          return absl::OkStatus();
        });
}

// One timer ends the holds of all runs, so most end sooner than they would have to.
void ShardOwner::HoldCommit(const ActorPtr& run, Context& context) {
  if (std::exchange(run->held, true)) return;
  held_.push_back(run);
  if (held_.size() == 1) Later("holds", kLongestHold, &ShardOwner::EndHolds, context);
}

void ShardOwner::EndHolds(Context& context) {
  for (const std::weak_ptr<OwnedActor>& each : std::exchange(held_, {})) {
    const ActorPtr run = each.lock();
    if (run == nullptr) continue;
    run->held = false;
    if (run->aborted || run->retired || !run->activation.holds_commit()) continue;
    run->activation.EndHold();
    Advance(run, context);
  }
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
  // A workflow's worker has got a turn of an ordinary actor, so this node has missed that workflow's declaration.
  if (results.ok() && results->refusal().failure().error().reason() == CallError::UPGRADE_NEEDED) {
    env_.hosts.catalog().Reload(kDefaultTimeout).Then([](const absl::Status&) {});
    results->mutable_refusal()->mutable_failure()->mutable_error()->set_reason(CallError::HOST_UNAVAILABLE);
  }
  const std::shared_ptr<const pb::HostId> before = actor.activation.instance().host;
  actor.activation.OnTurns(std::move(results), TimeOf(context));
  if (actor.activation.instance().host != before) env_.hosts.DropInstance(actor.name(), before.get());
}

void ShardOwner::SearchCycles(Context& context) {
  std::erase_if(newly_asked_, [&](const std::string& name) {
    const auto found = table_.busy().find(name);
    if (found == table_.busy().end()) return true;
    Activation& actor = found->second->activation;
    StartedSearches started = StartCycleSearches(name, actor.NestedAsks(), actor.running_ask(), context.Now());
    for (pb::CycleProbe& probe : started.probes) env_.calls.Probe(std::move(probe));
    return !started.needs_tick;
  });
}

void ShardOwner::Handle(pb::CycleProbe probe, Context& context) {
  const auto found = table_.busy().find(probe.actor());
  if (found == table_.busy().end() || !found->second->activation.has_turns_at_host()) return;
  const ActorPtr actor = found->second;
  if (probe.delayed()) return actor->activation.OnAskDelayed();
  pb::HostQuery query;
  query.set_actor(probe.actor());
  query.set_progress(true);
  const bool in_doubt = std::ranges::any_of(actor->activation.NestedAsks(), &WaitingCall::at_host);
  context.Then(in_doubt ? env_.hosts.QueryNode(actor->target.node, query, kDefaultTimeout)
                        : ResolvedFuture<pb::HostReport>(pb::HostReport()),
               [=, this, probe = std::move(probe)](const Outcome<pb::HostReport>& report) mutable {
                 if (report.ok() && !report->owner_is_behind()) {
                   for (auto& next : FollowCycleProbe(probe, actor->activation.NestedAsks()))
                     env_.calls.Probe(std::move(next));
                 } else if (probe.retries() < kMaxProbeRetries) {
                   probe.set_retries(probe.retries() + 1);
                   context.After(kCycleTickInterval, std::move(probe));
                 }
               });
}

}  // namespace troupe::durable
