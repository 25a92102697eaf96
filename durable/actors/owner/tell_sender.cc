#include "durable/actors/owner/tell_sender.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "actor/base/log_limit.h"
#include "cluster/app/call_error.h"
#include "cluster/health/capacity.h"
#include "durable/actors/owner/virtual_router.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxTellBytesInFlight = 32 << 20;
// What a small tell counts for, so that tells take at most a quarter of the calls that a node routes.
constexpr size_t kMinTellBytes = 2 << 10;
// Long enough for a failover.
constexpr Duration kActorTellTimeout = absl::Seconds(10);
constexpr Capacity kTellsInFlight{.what = "tells of handlers",
                                  .remedy = "make handlers tell less, or use sends, which are never dropped"};

}  // namespace

void TellSender::Send(const std::string& sender, actor::v1::Call call, TypeStats& stats) {
  const size_t bytes = std::max(call.ByteSizeLong(), kMinTellBytes);
  auto done = [this, bytes, &stats, sender, target = call.actor()](const CallResult& result) {
    bytes_in_flight_ -= bytes;
    if (result.ok()) return;
    ++stats.dropped_tells;
    static LogLimit limit;
    LOG_IF(WARNING, limit.NextWithoutTimer() != 0) << "a tell from " << QuotedExcerpt(sender) << " to "
                                                   << QuotedExcerpt(target) << " failed: " << result.status().message();
  };
  kTellsInFlight.Report(bytes_in_flight_, kMaxTellBytesInFlight);
  if (bytes_in_flight_.fetch_add(bytes) + bytes > kMaxTellBytesInFlight) {
    return done(Undelivered(CallError::OVERLOADED, "this node's actors have too many tells in flight"));
  }
  pb::OwnerCall tell;
  tell.set_kind(pb::OwnerCall::TELL);
  tell.set_sender(sender);
  *tell.mutable_call() = std::move(call);
  router_.Route(std::move(tell), kActorTellTimeout, std::move(done));
}

}  // namespace troupe::durable
