#include "cluster/remote/frame_runs.h"

namespace troupe {
namespace {

// A peer that is forgotten is known again with its next frame.
constexpr size_t kMaxPeersWithRuns = 2048;
// A larger payload gains little, and is copied less often in a frame of its own.
constexpr size_t kMaxAppendedPayloadBytes = 2 << 10;
// Below the size up to which the receiver parses into a reused frame.
constexpr size_t kMaxRunBytes = 48 << 10;

}  // namespace

void FrameRuns::Received(const std::string& peer, const internal::v1::ActorFrame& frame) {
  if (peers_.size() >= kMaxPeersWithRuns) peers_.clear();
  Peer& known = peers_[peer];
  if (known.generation == frame.from_generation() && known.id == frame.from_id()) return;
  known = {.id = frame.from_id(), .generation = frame.from_generation(), .run = std::nullopt};
}

void FrameRuns::Sent(const std::string& peer, uint64_t number, const internal::v1::ActorFrame& frame) {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return;
  Peer& known = found->second;
  // The frame has just been serialized.
  known.run = Run{.frame = number, .bytes = static_cast<size_t>(frame.GetCachedSize()), .message = std::nullopt};
  const internal::v1::ActorRef& to = frame.deliver().to();
  if (frame.has_deliver() && to.generation() == known.generation && to.node_id() == known.id) {
    known.run->message = frame.deliver().message();
  }
}

void FrameRuns::EndAll() {
  for (auto& [address, peer] : peers_) peer.run.reset();
}

std::optional<uint64_t> FrameRuns::Append(const swim::Node& to, const OutgoingMessage& message) {
  Peer* const peer = PeerWithRoom(to.address, message.payload);
  if (peer == nullptr || !peer->run->message || peer->generation != to.generation || peer->id != to.id) {
    return std::nullopt;
  }
  internal::v1::NextInFrame& entry = NewEntry();
  entry.set_actor(message.actor);
  if (*peer->run->message != message.name) {
    entry.set_message(message.name);
    peer->run->message = message.name;
  }
  entry.set_payload(message.payload);
  entry.set_ask(message.ask);
  entry.set_timeout_micros(message.timeout_micros);
  return AppendEntry(to.address, *peer) ? std::optional(peer->run->frame) : std::nullopt;
}

bool FrameRuns::AppendAnswer(const std::string& peer, uint64_t ask, const std::string& payload) {
  Peer* const known = PeerWithRoom(peer, payload);
  if (known == nullptr) return false;
  internal::v1::NextInFrame& entry = NewEntry();
  entry.set_is_answer(true);
  entry.set_ask(ask);
  entry.set_payload(payload);
  return AppendEntry(peer, *known);
}

FrameRuns::Peer* FrameRuns::PeerWithRoom(const std::string& peer, const std::string& payload) {
  const auto found = peers_.find(peer);
  if (found == peers_.end() || payload.size() > kMaxAppendedPayloadBytes) return nullptr;
  const std::optional<Run>& run = found->second.run;
  return run && run->appended < kMaxAppendedToFrame && run->bytes < kMaxRunBytes ? &found->second : nullptr;
}

internal::v1::NextInFrame& FrameRuns::NewEntry() {
  tail_.clear_more();
  return *tail_.add_more();
}

bool FrameRuns::AppendEntry(const std::string& address, Peer& peer) {
  // Two serialized messages in a row parse as one, which has the repeated fields of both.
  (void)tail_.SerializeToString(&encoded_);
  if (!transport_.Append(address, Lane::kActors, peer.run->frame, encoded_)) {
    peer.run.reset();
    return false;
  }
  peer.run->bytes += encoded_.size();
  ++peer.run->appended;
  return true;
}

}  // namespace troupe
