// Counts the frames that a node exchanges with each peer. It stands between the node and its transport.
//
// Heartbeats tell each peer how many of its frames have arrived, which lets it find a lane that is stuck
// (kvstore/fitness/stuck_lanes.h).
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_LANE_METER_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_LANE_METER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "actor/base/mutex.h"
#include "cluster/transport/transport.h"
#include "kvstore/replica/host/beats.h"

namespace troupe {

// Thread-safe.
class LaneMeter final : public Transport, private FrameReceiver {
 public:
  struct Counts {
    FramesByLane sent = {};
    FramesByLane received = {};
    FramesByLane losses = {};  // how often frames to the peer were lost with a connection
  };

  explicit LaneMeter(Transport& transport) : transport_(transport) {}

  // Empty until a heartbeat has come from this address, which shows that the peer's frames are counted under it.
  std::optional<Counts> CountsOf(const std::string& peer) const;

  void Start(FrameReceiver& receiver) override;
  void Stop() override { transport_.Stop(); }
  absl::StatusOr<uint64_t> Send(const std::string& peer, Lane lane, std::string frame) override;
  bool Append(const std::string& peer, Lane lane, uint64_t frame, std::string_view bytes) override {
    return transport_.Append(peer, lane, frame, bytes);
  }
  void Disconnect(const std::string& peer) override { transport_.Disconnect(peer); }
  std::string WhyUnreached(const std::string& peer) const override { return transport_.WhyUnreached(peer); }
  std::string RedialFailedLanes(const std::string& peer) override { return transport_.RedialFailedLanes(peer); }

 private:
  void OnFrame(const std::string& peer, Lane lane, std::string frame) override;
  void OnLost(const std::string& peer, Lane lane, const FrameLoss& loss) override;
  void Count(const std::string& peer, Lane lane, FramesByLane Counts::*what);

  Transport& transport_;
  FrameReceiver* receiver_ = nullptr;
  mutable Mutex mutex_;
  std::unordered_map<std::string, Counts> peers_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_LANE_METER_H_
