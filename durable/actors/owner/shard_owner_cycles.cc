// The owner's part of finding cycles of asks; see cycle_probes.h.
#include <algorithm>

#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/owner/shard_owner.h"
#include "durable/actors/owner/virtual_router.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::durable {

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
