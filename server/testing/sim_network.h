// The network between simulated nodes: a model of links behind cluster's Transport.
//
// The control lane consists of datagrams, each of which is delayed and lost on its own. The other lanes are
// connections: what is sent arrives whole and in order, or the connection breaks and the sender is told. A cut link
// swallows datagrams at once; a connection over it stalls, and breaks if the cut lasts.
#ifndef TROUPE_SERVER_TESTING_SIM_NETWORK_H_
#define TROUPE_SERVER_TESTING_SIM_NETWORK_H_

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

#include "actor/base/random.h"
#include "actor/executor/deterministic_executor.h"
#include "cluster/transport/transport.h"

namespace troupe::sim {

// FNV-1a, for the trace of a run.
uint64_t HashOf(std::string_view bytes);

struct LinkModel {
  Duration delay_min = absl::Microseconds(50);
  Duration delay_max = absl::Microseconds(500);
  // The frames of a burst arrive up to this far apart, which limits the throughput of a connection.
  uint64_t burst_gap_micros = 50;
  // The number of datagrams in a thousand that are lost.
  uint64_t loss = 0;
  // A connection that is cut, or has too large a frame, stalls for this long before it breaks.
  Duration patience = absl::Seconds(2);
  // Whether Transport::Append adds to a frame that has not arrived yet. `intercept` does not see those bytes.
  bool appends = false;
  // By address: what a distant node adds to the delay of its links, in each direction.
  std::map<std::string, Duration> distance = {};
};

// The network must outlive its transports, and may be used on the simulator's thread only.
class SimNetwork {
 public:
  explicit SimNetwork(Simulator& simulator)
      : simulator_(simulator), chance_(simulator.StreamFor("network")), model_() {}

  // The transport of one run of a node that serves at `address`; the node is reachable from Start until Stop or
  // destruction.
  std::unique_ptr<Transport> NewTransport(std::string address);

  // If set, sees every frame as it is sent, and may change it.
  std::function<void(Lane lane, std::string& frame)> intercept;

  LinkModel& model() { return model_; }
  // Lets nothing pass from `from` to `to`, until Heal.
  void Cut(const std::string& from, const std::string& to) {
    for (int lane = 0; lane < kLanes; ++lane) CutLane(from, to, static_cast<Lane>(lane));
  }
  void CutLane(const std::string& from, const std::string& to, Lane lane) { cuts_.emplace(from, to, lane); }
  // Stalls each connection of the node at its first larger frame, until Heal, as a link with too small an MTU does.
  void LimitFrames(const std::string& address, size_t max_bytes) { frame_limits_[address] = max_bytes; }
  void Heal() {
    cuts_.clear();
    frame_limits_.clear();
  }
  // What all nodes have sent on this lane.
  uint64_t bytes_sent(Lane lane) const { return bytes_sent_[static_cast<size_t>(lane)]; }
  // Ends all connections between the two at once. Both are told what was under way.
  void BreakConnections(const std::string& one, const std::string& other) {
    Break(kConnections, one, other, "the connection was reset");
  }

 private:
  class NodeTransport;
  friend class NodeTransport;
  using ChannelKey = std::tuple<std::string, std::string, Lane>;  // from, to

  // One direction of a connection.
  struct Frame {
    uint64_t number;
    std::string bytes;
    Instant earliest_arrival;
  };
  struct Channel {
    std::deque<Frame> in_flight;
    uint64_t last_number = 0;
    bool connected = false;
    bool pumping = false;
    Instant stalled_since = Instant::Never();
  };

  uint64_t SendDatagram(const ChannelKey& key, std::string frame);
  uint64_t SendOrdered(const ChannelKey& key, std::string frame);
  void Pump(const ChannelKey& key);
  void PumpAfter(const ChannelKey& key, Duration delay);
  void Break(const ChannelKey& key, const std::string& why);
  // The lanes that are connections.
  static inline const std::set<Lane> kConnections = {Lane::kRaft, Lane::kActors, Lane::kBulk};

  // Breaks the connections of these lanes between these two, or, if `other` is empty, those of `one` with all.
  void Break(const std::set<Lane>& lanes, const std::string& one, const std::string& other, const std::string& why);
  bool IsCut(const ChannelKey& key) const { return cuts_.contains(key); }
  bool IsTooLarge(const ChannelKey& key, size_t frame_bytes) const;
  NodeTransport* Find(const std::string& address);
  Duration MinDelay(const ChannelKey& key) const;
  Duration Delay(const ChannelKey& key);

  Simulator& simulator_;
  Random chance_;
  LinkModel model_;
  std::map<std::string, NodeTransport*> up_;
  std::map<ChannelKey, Channel> channels_;
  std::set<ChannelKey> cuts_;
  std::map<std::string, size_t> frame_limits_;  // by address
  std::array<uint64_t, kLanes> bytes_sent_{};
};

}  // namespace troupe::sim

#endif  // TROUPE_SERVER_TESTING_SIM_NETWORK_H_
