#include "server/rpc/goaway_sequence.h"

#include <utility>

namespace troupe {

void GoawaySequence::Begin(nghttp2_session* session) {
  if (state_ != State::kServing) return;
  state_ = State::kGoawayQueued;
  nghttp2_submit_shutdown_notice(session);
}

void GoawaySequence::OnFrameSent(nghttp2_session* session, const nghttp2_frame& frame) {
  if (state_ != State::kGoawayQueued || frame.hd.type != NGHTTP2_GOAWAY) return;
  // Queued any earlier, the PING would overtake the GOAWAY.
  state_ = State::kPinged;
  nghttp2_submit_ping(session, NGHTTP2_FLAG_NONE, nullptr);
}

bool GoawaySequence::IsAcknowledgement(const nghttp2_frame& frame) const {
  // The server sends no other PING.
  return state_ == State::kPinged && frame.hd.type == NGHTTP2_PING && (frame.hd.flags & NGHTTP2_FLAG_ACK) != 0;
}

bool GoawaySequence::Finish(nghttp2_session* session) {
  if (std::exchange(state_, State::kFinished) == State::kFinished) return false;
  nghttp2_submit_goaway(session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session), NGHTTP2_NO_ERROR,
                        nullptr, 0);
  return true;
}

}  // namespace troupe
