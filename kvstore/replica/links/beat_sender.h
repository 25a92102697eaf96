// Sends the beats of a node to the other nodes (beats.h).
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_BEAT_SENDER_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_BEAT_SENDER_H_

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "kvstore/replica/host/beats.h"
#include "kvstore/replica/links/lane_meter.h"

namespace troupe {

struct SendBeat {};
// Who sends, and to whom: the numbers of nodes.
struct BeatTo {
  uint32_t self = 0;
  std::vector<uint32_t> others;
};

// It wants a thread of its own (Dispatch::Pinned). Among the actors that share threads, a beat could wait behind a
// second of work when there is too much of that, and followers would take the silence for a death. For the
// same reason it drives the node's WorkerWatchdog.
class BeatSender : public Actor<BeatSender> {
 public:
  static constexpr Duration kPeriod = absl::Milliseconds(150);

  // All of these must outlive the actor.
  BeatSender(Cluster* cluster, LaneMeter* transport, std::shared_ptr<Beats> beats)
      : cluster_(*cluster), transport_(*transport), beats_(std::move(beats)) {}

  void Started(Context& context) { context.Every(kPeriod, SendBeat{}); }

  void Handle(BeatTo to, Context&) { to_ = std::move(to); }
  void Handle(SendBeat, Context& context);

 private:
  Cluster& cluster_;
  LaneMeter& transport_;
  const std::shared_ptr<Beats> beats_;
  BeatTo to_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_BEAT_SENDER_H_
