// Whether a node is live and ready, as /livez and /readyz report it.
#ifndef TROUPE_SERVER_HTTP_READINESS_H_
#define TROUPE_SERVER_HTTP_READINESS_H_

#include <functional>
#include <string>
#include <utility>

#include "server/http/http_server.h"

namespace troupe {

class Health;

// Not thread-safe.
class Readiness {
 public:
  // `health` must outlive all later calls. `why_not_synced` is for ?synced, and gives an empty text if that holds.
  void SetServing(const Health& health, std::function<std::string()> why_not_synced) {
    health_ = &health;
    why_not_synced_ = std::move(why_not_synced);
    reason_.clear();
  }
  // The reason may name other nodes and their addresses.
  void SetNotReady(std::string reason) { reason_ = std::move(reason); }

  // Why the node is not running; empty if it is. Without `details` the text tells nothing about the cluster.
  std::string Reason(bool details) const;
  HttpAnswer Answer(const HttpRequest& request, bool details) const;
  // For /livez. It fails only if a restart would help.
  HttpAnswer AnswerLiveness() const;

 private:
  const Health* health_ = nullptr;
  std::function<std::string()> why_not_synced_ = [] { return "the node has not joined its cluster"; };
  std::string reason_ = "the node is starting";
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_READINESS_H_
