// One watch as server-sent events.
//
//   event: change   a WatchEvent in JSON
//   event: synced   once, when the watch is established and its initial state is complete
//   event: error    {"error": ..., "code": ...}, and then the stream ends
//
// The last event of each WatchResponse has its cursor as the id. A response without events gives the id alone.
#ifndef TROUPE_SERVER_HTTP_WATCH_STREAM_H_
#define TROUPE_SERVER_HTTP_WATCH_STREAM_H_

#include <functional>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "cluster/transport/event_loop.h"
#include "kvstore/watch/watch_service.h"
#include "server/http/http_server.h"
#include "troupe/kv/v1/coordination.pb.h"

namespace troupe {

// The answer for a watch that fails before its first message. A cursor that is too old gives 410.
HttpAnswer WatchRefusal(const absl::Status& reason);

// Holds one response, and formats it piece by piece as the client reads. Only the loop's thread may use it. Destroying
// it cancels the watch.
class HttpWatchStream : public std::enable_shared_from_this<HttpWatchStream> {
 public:
  // The loop must outlive the service's actor system.
  HttpWatchStream(EventLoop& loop, HttpServer::Respond respond) : loop_(loop), respond_(std::move(respond)) {}

  // The HTTP answer waits for the first message, so that early errors have a status code.
  void Start(WatchService& service, const kv::v1::WatchRequest& request);
  // Cancels the watch, and tells the client why.
  void End(const absl::Status& reason);
  bool ended() const { return ended_; }
  // Returns true if the client has gone. One that has read nothing for HttpServer::kMaxTime is disconnected first.
  bool DropIfGoneOrStalled(Instant now);

 private:
  void Take(kv::v1::WatchResponse response, std::function<void()> next);
  void SendPiece();

  EventLoop& loop_;
  HttpServer::Respond respond_;  // null once the answer has begun
  const std::shared_ptr<HttpStream> out_ = std::make_shared<HttpStream>();
  WatchHandle watch_;
  kv::v1::WatchResponse response_;
  int events_sent_ = 0;  // from response_
  std::function<void()> next_;
  Instant take_by_ = Instant::Never();
  bool synced_ = false;
  bool ended_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_WATCH_STREAM_H_
