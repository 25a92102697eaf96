#include "durable/messaging/rate_limiters.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "cluster/app/app.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/durable_actor.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/backing_actors.h"
#include "durable/messaging/early_returns.h"
#include "durable/messaging/limiter_schedule.h"
#include "kvstore/service/router.h"

TROUPE_REPLY(troupe::actor::v1::ThrottleRequest, troupe::actor::v1::ThrottleResponse);

namespace troupe {
namespace {

namespace pb = internal::v1;

constexpr char kExpireLimiterReminder[] = "expire";
constexpr Duration kLimiterRetention = absl::Minutes(1);
constexpr int kMaxThrottleAttempts = 3;

class LimiterActor : public DurableActor<pb::StoredLimiter> {
 public:
  explicit LimiterActor(std::shared_ptr<EarlyReturns> early_returns) : early_returns_(std::move(early_returns)) {}

  actor::v1::ThrottleResponse Handle(const actor::v1::ThrottleRequest& request, Context& context) {
    const bool is_new = state().interval_us() == 0;
    if (is_new) context.RemindAfter(kExpireLimiterReminder, kLimiterRetention, pb::ExpireLimiter());
    return SchedulePermit(mutable_state(), *early_returns_, request, context.Now());
  }

  // Once the last booking has passed, a new limiter decides as this one would.
  void Handle(pb::ExpireLimiter expire, Context& context) {
    const absl::Time unused_since = absl::FromUnixMicros(state().next_free_us());
    if (context.Now() >= unused_since + kLimiterRetention) return ClearState();
    context.RemindAt(kExpireLimiterReminder, unused_since + kLimiterRetention, expire);
  }

 private:
  const std::shared_ptr<EarlyReturns> early_returns_;  // one for all limiters of this node
};

std::string LimiterActorName(const std::string& limiter) { return absl::StrCat(kLimiterActorType, ":", limiter); }

absl::Status CheckThrottle(const actor::v1::ThrottleRequest& request) {
  if (!CheckVirtualName(LimiterActorName(request.limiter())).ok()) {
    return MalformedRequest(absl::StrCat("invalid limiter ", QuotedExcerpt(request.limiter()), ": a name has 1 to ",
                                         kMaxVirtualIdBytes, " bytes of UTF-8 and no control characters"));
  }
  // Written so that NaN fails too.
  if (!(request.per_second() >= kMinPermitsPerSecond && request.per_second() <= kMaxPermitsPerSecond)) {
    return MalformedRequest(absl::StrCat("per_second must be from ", kMinPermitsPerSecond, " to ", kMaxPermitsPerSecond,
                                         ", not ", request.per_second()));
  }
  if (request.booking().size() <= kMaxBookingBytes) return absl::OkStatus();
  return MalformedRequest("invalid booking: pass that of the turn as it is");
}

}  // namespace

void RateLimiters::AddActorType(App& app) {
  app.Virtual<LimiterActor, Internal<actor::v1::ThrottleRequest>, Internal<pb::ExpireLimiter>>(
      kLimiterActorType, VirtualOptions{.dispatch = Dispatch()}, std::make_shared<EarlyReturns>());
}

void RateLimiters::Throttle(const actor::v1::ThrottleRequest& request, Duration timeout,
                            Done<actor::v1::ThrottleResponse> done) const {
  if (const absl::Status valid = CheckThrottle(request); !valid.ok()) return done(valid);
  actor::v1::ThrottleRequest known_fields = request;
  known_fields.DiscardUnknownFields();
  AskLimiter(known_fields, router_.executor().Now() + timeout, /*attempt=*/1, std::move(done));
}

void RateLimiters::AskLimiter(const actor::v1::ThrottleRequest& request, Instant deadline, int attempt,
                              Done<actor::v1::ThrottleResponse> done) const {
  pb::OwnerCall ask;
  ask.mutable_call()->set_actor(LimiterActorName(request.limiter()));
  ask.mutable_call()->set_message(request.GetTypeName());
  ask.mutable_call()->set_protobuf(request.SerializeAsString());
  // Only a call with a sender may carry an internal message.
  ask.set_sender(kLimiterActorType);
  const Instant sent = router_.executor().Now();
  auto on_reply = [self = *this, request, deadline, attempt, sent,
                   done = std::move(done)](const durable::CallResult& reply) mutable {
    if (!reply.ok()) return done(reply.status());
    actor::v1::ThrottleResponse response;
    if (!response.ParseFromString(reply->protobuf())) return done(absl::InternalError("malformed reply"));
    // A stalled commit holds back all permits that were granted meanwhile, and they would then begin at once. A delay
    // below one interval cannot hold back two. The last attempt counts anyway, or nothing would be granted in a cluster
    // that is always this slow.
    const Instant now = self.router_.executor().Now();
    const bool stale =
        response.granted() && now - sent > std::max(kMaxPermitLateness, absl::Seconds(1) / request.per_second());
    if (!stale || attempt == kMaxThrottleAttempts || now >= deadline) return done(std::move(response));
    self.AskLimiter(request, deadline, attempt + 1, std::move(done));
  };
  runtime_.router().Route(std::move(ask), deadline - sent, std::move(on_reply));
}

}  // namespace troupe
