// What subscriptions and workers share: a bidirectional stream with heartbeats, which can be drained or cancelled.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_DRAINING_READER_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_DRAINING_READER_H_

#include <stop_token>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "clients/cpp/internal/calls/resuming_reader.h"
#include "clients/cpp/internal/messaging/messaging_calls.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

inline constexpr absl::Duration kMaxMessagingSilence = absl::Seconds(10);

template <typename Request, typename Response>
class DrainingReader : protected ResumingReader<Request, Response> {
 public:
  absl::Status Run(const ClientTarget& target, absl::Duration timeout) {
    MessagingCalls calls(target);
    CancelScope scope(calls, cancel_);
    // An open stream drains by itself.
    const std::stop_callback on_drain(drain_, [&] {
      if (!this->is_open()) scope.Cancel();
    });
    absl::Status status = this->Follow(calls, {timeout, OpenAtNextNode}, scope.token());
    if (cancel_.stop_requested()) return absl::CancelledError("cancelled");
    return drain_.stop_requested() ? absl::OkStatus() : status;
  }

 protected:
  // `what` names the stream in errors.
  DrainingReader(const char* method, const std::string& what, std::stop_token drain, std::stop_token cancel)
      : ResumingReader<Request, Response>({.method = method,
                                           .max_silence = kMaxMessagingSilence,
                                           .heartbeat = &Request::default_instance(),
                                           .on_tick =
                                               [this](ClientStream::Sender& sender) {
                                                 if (drain_.stop_requested()) Drain(sender);
                                               },
                                           .own_connection = true},
                                          {.ended = " ended " + what,
                                           .silent = " has stopped sending heartbeats",
                                           .not_opened = " did not open " + what + " in time"}),
        drain_(std::move(drain)),
        cancel_(std::move(cancel)) {}

 private:
  static Recovery OpenAtNextNode(const absl::Status& error) {
    if (EndsStream(error) || NoNodeAnswered(error)) return {};
    return {.retry = Recovery::kOncePerNode, .next_node = true, .disconnect = true};
  }

  // Asks the node to end the stream. It is called repeatedly, on another thread than OnResponse.
  virtual void Drain(ClientStream::Sender& sender) = 0;

  const std::stop_token drain_;
  const std::stop_token cancel_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_DRAINING_READER_H_
