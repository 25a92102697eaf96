#include "kvstore/replica/links/beat_sender.h"

#include <optional>
#include <string>

#include "kvstore/replica/links/raft_links.h"

namespace troupe {

void BeatSender::Handle(SendBeat, Context& context) {
  Health& health = cluster_.health();
  health.workers().Advance(kPeriod);
  const bool hung = health.workers().hung();
  beats_->SetWorkersHung(hung);
  if (hung) health.ReportHungWorkers(context.Now(), cluster_.self().name);
  // The clock wants to be looked at, even when nobody is there to hear of it.
  const std::string beat = beats_->Encode(cluster_.self().cluster_id, to_.self, context.Now());
  for (uint32_t node : to_.others) {
    const std::optional<Directory::Holder> holder = cluster_.Find(NodeName(node));
    // Beats may be lost. An application node that has left stays in the map for a while.
    if (!holder.has_value() || holder->left) continue;
    const std::optional<LaneMeter::Counts> counts = transport_.CountsOf(holder->node.address);
    const std::string receipt = counts.has_value() ? Beats::EncodeReceipt(counts->received) : "";
    (void)transport_.Send(holder->node.address, Lane::kBeats, beat + receipt);
  }
}

}  // namespace troupe
