// Tells a client to stop using a connection, without failing the calls that it has already sent.
//
// The first GOAWAY has the highest stream ID, so it rejects nothing. A PING follows. Once that is acknowledged, every
// call that the client began before it saw the GOAWAY has arrived, and the final GOAWAY names the last of them. Source:
// RFC 9113, section 6.8.
#ifndef TROUPE_SERVER_RPC_GOAWAY_SEQUENCE_H_
#define TROUPE_SERVER_RPC_GOAWAY_SEQUENCE_H_

#include <nghttp2/nghttp2.h>

#include <cstdint>

namespace troupe {

// Not thread-safe.
class GoawaySequence {
 public:
  // Queues the first GOAWAY.
  void Begin(nghttp2_session* session);
  // Must see every frame that the session sends.
  void OnFrameSent(nghttp2_session* session, const nghttp2_frame& frame);
  // Whether a received frame acknowledges the PING.
  bool IsAcknowledgement(const nghttp2_frame& frame) const;
  // Queues the final GOAWAY. Returns false if that was done before.
  bool Finish(nghttp2_session* session);

  bool begun() const { return state_ != State::kServing; }
  bool finished() const { return state_ == State::kFinished; }

 private:
  enum class State : uint8_t { kServing, kGoawayQueued, kPinged, kFinished };
  State state_ = State::kServing;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_GOAWAY_SEQUENCE_H_
