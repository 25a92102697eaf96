// The logic of the RPC Throttle, below gRPC. Each rate limiter is a durable actor of a reserved type, whose ID is its
// name. It is deleted once it has been unused for a while. Read next: limiter_schedule.h.
#ifndef TROUPE_DURABLE_MESSAGING_RATE_LIMITERS_H_
#define TROUPE_DURABLE_MESSAGING_RATE_LIMITERS_H_

#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

class App;
class Router;
class VirtualRuntime;

// Thread-safe, and no call blocks. It must not outlive the node, but may be destroyed while calls are in flight.
class RateLimiters {
 public:
  // Call it on the App of every node.
  static void AddActorType(App& app);

  RateLimiters(Router& router, VirtualRuntime& runtime) : router_(router), runtime_(runtime) {}

  void Throttle(const actor::v1::ThrottleRequest& request, Duration timeout,
                Done<actor::v1::ThrottleResponse> done) const;

 private:
  void AskLimiter(const actor::v1::ThrottleRequest& request, Instant deadline, int attempt,
                  Done<actor::v1::ThrottleResponse> done) const;

  Router& router_;
  VirtualRuntime& runtime_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_RATE_LIMITERS_H_
