// Watches over HTTP, as server-sent events: GET /api/v1/watch?key=KEY or ?prefix=PREFIX.
//
//   ?initial_state=true   the existing keys come first
//   ?keys_only=true       without values
//   ?cursor=ID            resumes after the event with this id; the header Last-Event-ID takes precedence
//
// Read next: watch_stream.h.
#ifndef TROUPE_SERVER_HTTP_WATCH_API_H_
#define TROUPE_SERVER_HTTP_WATCH_API_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "cluster/transport/event_loop.h"
#include "server/api/api.h"
#include "server/http/http_server.h"

namespace troupe {

class HttpWatchStream;
class WatchService;

absl::Status AuthorizeWatch(const FilterContext& context, const HttpRequest& request);

// The watches of one server. Only the loop's thread may use it. Destroying it cancels them.
class WatchApi : public std::enable_shared_from_this<WatchApi> {
 public:
  // The other streams are left to the console's view of the cluster.
  static constexpr size_t kMaxWatches = HttpLimits().streams * 2 / 3;

  // All three must outlive this object. It keeps its number of watches in `count`, for other threads.
  WatchApi(EventLoop& loop, WatchService& service, std::atomic<size_t>& count)
      : loop_(loop), service_(service), count_(count) {}

  // `check_access` is called twice a second, and an error ends the watch.
  void Answer(const HttpRequest& request, std::function<absl::Status()> check_access, HttpServer::Respond respond);

 private:
  struct OpenWatch {
    std::shared_ptr<HttpWatchStream> stream;
    std::function<absl::Status()> check_access;
  };

  void Look();

  EventLoop& loop_;
  WatchService& service_;
  std::atomic<size_t>& count_;
  std::vector<OpenWatch> watches_;
  bool looking_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_WATCH_API_H_
