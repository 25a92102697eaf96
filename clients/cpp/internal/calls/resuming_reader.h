// Reads a long-lived stream, such as a watch or a subscription, and opens a new one at the next node when it breaks.
//
// The first stream must open within a timeout. After that, the reader reconnects for as long as it takes. A stream
// does not count as silent while a large message is arriving.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RESUMING_READER_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RESUMING_READER_H_

#include <algorithm>
#include <atomic>
#include <functional>
#include <stop_token>
#include <string>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/internal/calls/client_stream.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "kvstore/keyspace/limits.h"

namespace troupe {

// Whether an error ends the reader. Any other may be one node's problem, or pass.
inline bool EndsStream(const absl::Status& error) {
  return absl::IsOutOfRange(error) || absl::IsInvalidArgument(error) || IsAccessError(error);
}

template <typename Request, typename Response>
class ResumingReader {
 protected:
  // What an error says after the node's address.
  struct Messages {
    std::string ended;
    std::string silent;
    std::string not_opened = {};  // empty for the usual message of a timeout
  };

  ResumingReader(ClientStream::Options options, Messages messages)
      : options_(std::move(options)), messages_(std::move(messages)) {}
  virtual ~ResumingReader() = default;

  // Returns OK once a hook has returned false, and otherwise the last error. `opening` applies until MarkOpen.
  absl::Status Follow(RetryingCalls& calls, FailoverOptions opening, const std::stop_token& cancel) {
    const absl::Time establish_by = absl::Now() + opening.timeout;
    const Connection::Rpc read = [&](const Connection& connection, grpc::ClientContext* context) {
      ClientStream::Options options = options_;
      options.progresses = [&] {
        return (established_ || absl::Now() < establish_by) && calls.IsDownloading(connection);
      };
      return ReadOneStream(connection, context, std::move(options));
    };
    opening.rule = [this, rule = opening.rule](const absl::Status& error) {
      return established_ ? LeaveNode(error) : rule(error);
    };
    absl::Status status = calls.Run(read, std::move(opening), cancel);
    for (RetryBackoff backoff; established_ && !status.ok() && !EndsStream(status) && !cancel.stop_requested();) {
      if (!OnBreak(status, open_.exchange(false))) return absl::OkStatus();
      if (!PauseUnlessCancelled(backoff.PauseAfter(status), cancel)) break;
      const absl::Time begin = absl::Now();
      status = calls.Run(
          read, {std::min(options_.max_silence, kMaxTimeout), std::bind_front(&ResumingReader::LeaveNode, this)},
          cancel);
      if (open_ && absl::Now() - begin > kStableStream) backoff = {};
    }
    return status;
  }

  // The response shows that the node has accepted the stream. Returns whether it had accepted one before.
  bool MarkOpen() {
    open_ = true;
    return established_.exchange(true);
  }
  // Whether the current stream is marked as open. Any thread may ask.
  bool is_open() const { return open_; }
  // Whether the node has ended the last stream without an error.
  bool ended_cleanly() const { return ended_cleanly_; }

  Request request_;  // each stream begins with it, as it is then

 private:
  // A stream that fails sooner does not reset the backoff.
  static constexpr absl::Duration kStableStream = absl::Seconds(2);

  // These hooks return whether to go on. OnBreak is also called for each failure to reconnect.
  virtual bool OnResponse(Response& response, ClientStream& stream) = 0;
  virtual bool OnBreak(const absl::Status& error, bool was_open) = 0;

  // Asks for no retry, because Follow reports each failure before it reconnects.
  Recovery LeaveNode(const absl::Status& error) const {
    return {.next_node = !EndsStream(error), .disconnect = options_.own_connection || absl::IsDeadlineExceeded(error)};
  }

  grpc::Status ReadOneStream(const Connection& connection, grpc::ClientContext* context,
                             ClientStream::Options options) {
    const absl::Time open_by = absl::FromChrono(context->deadline());
    ClientStream stream(connection.channel, *context, request_, std::move(options));
    Response response;
    bool wanted = true;
    while (wanted && stream.Read(response, open_ ? absl::Now() + options_.max_silence : open_by)) {
      wanted = OnResponse(response, stream);
    }
    const grpc::Status status = stream.Finish(response);
    ended_cleanly_ = status.ok();
    if (!wanted) return grpc::Status::OK;
    if (status.ok()) return {grpc::StatusCode::UNAVAILABLE, connection.address + messages_.ended};
    const std::string& late = open_ ? messages_.silent : messages_.not_opened;
    return stream.timed_out() && !late.empty() ? grpc::Status(status.error_code(), connection.address + late) : status;
  }

  const ClientStream::Options options_;
  const Messages messages_;
  std::atomic<bool> established_ = false;  // some stream has opened
  std::atomic<bool> open_ = false;
  bool ended_cleanly_ = false;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_RESUMING_READER_H_
