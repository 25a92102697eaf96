// Tells browsers what changes, as server-sent events. While anybody listens, it asks for the same answers that the API
// gives, once for all who listen, and sends those that are new.
#ifndef TROUPE_SERVER_HTTP_LIVE_H_
#define TROUPE_SERVER_HTTP_LIVE_H_

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "cluster/transport/event_loop.h"
#include "server/http/http_server.h"

namespace troupe {

// Only the loop's thread may use it. Each event has the name of a topic, such as "status", and the JSON of
// /api/v1/status as its data.
class Live : public std::enable_shared_from_this<Live> {
 public:
  // `ask` answers requests to the API. The loop must outlive this object.
  Live(EventLoop& loop, HttpServer::Handler ask) : loop_(loop), ask_(std::move(ask)) {}

  // The answer to a new listener, which begins with all that is known. `admitted` is asked several times a second, and
  // the stream ends when it says no. All listeners get the same events, so all topics must need the same permission.
  HttpAnswer Join(std::function<bool()> admitted);

 private:
  struct Listener {
    std::shared_ptr<HttpStream> stream;
    std::function<bool()> admitted;
  };
  struct Topic {
    std::string name;
    Duration period;
    std::string latest = {};  // the event that was sent last
    bool asking = false;
    Instant next = {};
    std::string token = {};  // events only: where the last page ended
  };

  void Look();
  void Ask(Topic& topic);
  void Send(const std::string& event);

  EventLoop& loop_;
  const HttpServer::Handler ask_;
  std::vector<Listener> listeners_;
  bool looking_ = false;
  Instant sent_;
  std::vector<Topic> topics_ = {{"nodes", absl::Milliseconds(500)}, {"members", absl::Milliseconds(500)},
                                {"status", absl::Seconds(1)},       {"shards", absl::Seconds(1)},
                                {"placement", absl::Seconds(1)},    {"events", absl::Seconds(1)}};
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_LIVE_H_
