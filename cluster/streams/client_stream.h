// A long-lived stream between a client and a service, without its transport.
#ifndef TROUPE_CLUSTER_STREAMS_CLIENT_STREAM_H_
#define TROUPE_CLUSTER_STREAMS_CLIENT_STREAM_H_

#include <cstddef>
#include <functional>
#include <string_view>

#include "absl/status/status.h"

namespace troupe {

// The way to the client. Thread-safe. No call blocks or calls back before it returns, so a lock may be held. Nothing
// happens after Finish, or once the client has gone.
class ClientSink {
 public:
  virtual ~ClientSink() = default;

  // Sends a serialized response.
  virtual void Send(std::string_view response) = 0;
  // The bytes that were sent and that the client has not read yet. The service must bound them.
  virtual size_t unread_bytes() const = 0;
  // Calls back once when there are none; never, if the client goes before. One callback waits at a time.
  virtual void WhenRead(std::function<void()> then) = 0;
  // Frees the unread part of the last response, which must be the only unread one. Returns false if it cannot now.
  // After true, WhenRead tells when the client can take more; the next Send must repeat that response, and continues
  // it.
  virtual bool Recall() { return false; }
  virtual void Finish(const absl::Status& status) = 0;
};

// The service's side of the stream. The transport calls it on one thread at a time, handles heartbeats, and destroys it
// when the stream has ended for any reason.
template <typename Request>
class ClientSession {
 public:
  virtual ~ClientSession() = default;

  virtual void Receive(Request request) = 0;
  // The client has closed its side. Returns true if the service has more to send, and will finish the stream itself.
  virtual bool Drain() { return false; }
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_STREAMS_CLIENT_STREAM_H_
