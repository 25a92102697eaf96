#include "cluster/app/call_router.h"

#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_span.h"
#include "cluster/app/gateway.h"
#include "cluster/app/payload_codec.h"
#include "cluster/health/capacity.h"

namespace troupe {
namespace {

constexpr Duration kMaxReplyMargin = absl::Milliseconds(250);
// Far above any real name. With it, a call's size is that of its payload.
constexpr size_t kMaxMessageNameBytes = 1024;
constexpr Capacity kClientCalls{.what = "actor calls of clients",
                                .remedy = "send fewer at once, or spread the clients over more nodes"};

Duration LeaveReplyMargin(Duration timeout) { return timeout - std::min(timeout / 10, kMaxReplyMargin); }

absl::Status TooManyCalls() {
  return Undelivered(CallError::OVERLOADED, "this node has too many actor calls in flight: retry shortly");
}

}  // namespace

absl::Status CheckCall(const actor::v1::Call& call) {
  if (!call.idempotency_key().empty() && !IsVirtualName(call.actor())) {
    return Undelivered(CallError::MALFORMED, "only a durable actor (TYPE:ID) accepts an idempotency key");
  }
  if (call.message().empty() || call.message().size() > kMaxMessageNameBytes) {
    return Undelivered(CallError::MALFORMED, "the field `message` must name one of the actor's messages");
  }
  if (PayloadBytes(call) <= kMaxCallPayloadBytes) return absl::OkStatus();
  return Undelivered(CallError::TOO_LARGE, absl::StrCat("the payload has ", PayloadBytes(call),
                                                        " bytes, and the limit is ", kMaxCallPayloadBytes));
}

void CallRouter::Lookup(actor::v1::LookupRequest request, Duration timeout, Done<actor::v1::LookupResponse> done) {
  if (IsVirtual(request.actor())) {
    return RouteVirtual(request.node(), 0, timeout, std::move(done), [&](Duration left, auto finish) {
      registry_.virtual_calls()->Lookup(request.actor(), left, std::move(finish));
    });
  }
  Route(GatewayLookup{std::move(request)}, 0, timeout, std::move(done));
}

void CallRouter::Ask(actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done) {
  if (absl::Status valid = CheckCall(call); !valid.ok()) return done(std::move(valid));
  const size_t bytes = PayloadBytes(call);
  if (IsVirtual(call.actor())) {
    return RouteVirtual(call.node(), bytes, timeout, std::move(done), [&](Duration left, auto finish) {
      registry_.virtual_calls()->Ask(std::move(call), left, std::move(finish));
    });
  }
  AdoptTraceparent(call);
  EndSpanBefore(StartAskSpan(tracer(), call), done);
  Route(GatewayAsk{std::move(call)}, bytes, timeout, std::move(done));
}

void CallRouter::Tell(actor::v1::Call call, Duration timeout, Done<actor::v1::Accepted> done) {
  if (absl::Status valid = CheckCall(call); !valid.ok()) return done(std::move(valid));
  const size_t bytes = PayloadBytes(call);
  if (IsVirtual(call.actor())) {
    return RouteVirtual(call.node(), bytes, timeout, std::move(done), [&](Duration left, auto finish) {
      registry_.virtual_calls()->Tell(std::move(call), left, std::move(finish));
    });
  }
  AdoptTraceparent(call);
  EndSpanBefore(StartTellSpan(tracer(), call), done);
  Route(GatewayTell{std::move(call)}, bytes, timeout, std::move(done));
}

template <typename Response, typename Send>
void CallRouter::RouteVirtual(const std::string& node, size_t bytes, Duration timeout, Done<Response> done, Send send) {
  if (!node.empty()) {
    return done(Undelivered(CallError::MALFORMED, "a virtual actor lives with its shard: do not select a node"));
  }
  if (!Admit(bytes)) return done(TooManyCalls());
  send(LeaveReplyMargin(timeout), [this, bytes, done = std::move(done)](absl::StatusOr<Response> result) mutable {
    Release(bytes);
    done(std::move(result));
  });
}

template <typename M>
void CallRouter::Route(M message, size_t bytes, Duration timeout, Done<ResultOf<M>> done) {
  // Unknown fields would escape the size limits.
  message.request.DiscardUnknownFields();
  const absl::StatusOr<Directory::Holder> holder = registry_.Resolve(message.request.node(), message.request.actor());
  if (!holder.ok()) {
    const bool unknown = absl::IsNotFound(holder.status());
    return done(
        Undelivered(unknown ? CallError::UNKNOWN_ACTOR : CallError::HOST_UNAVAILABLE, holder.status().message()));
  }
  const absl::StatusOr<Address<Gateway>> gateway = Gateway::Find(cluster_, holder->node.name);
  if (!gateway.ok()) {
    return done(Undelivered(CallError::HOST_UNAVAILABLE, "node " + holder->node.name + " does not accept calls"));
  }
  if (!Admit(bytes)) return done(TooManyCalls());
  auto finish = [this, bytes, actor = message.request.actor(), host = holder->node.name,
                 done = std::move(done)](absl::StatusOr<ResultOf<M>> result) mutable {
    Release(bytes);
    if (result.ok() || CallErrorOf(result.status()).has_value()) return done(std::move(result));
    done(ClassifyRouteError(result.status(), absl::StrCat(actor, " on node ", host)));
  };
  gateway->Ask(std::move(message), LeaveReplyMargin(timeout)).Then(std::move(finish));
}

bool CallRouter::Admit(size_t bytes) {
  const bool few_calls = ++calls_ <= kMaxCalls;
  const bool few_bytes = (bytes_ += bytes) <= max_bytes_;
  kClientCalls.Report(calls_, kMaxCalls);
  kClientCalls.Report(bytes_, max_bytes_);
  if (few_calls && few_bytes) return true;
  Release(bytes);
  return false;
}

void CallRouter::Release(size_t bytes) {
  --calls_;
  bytes_ -= bytes;
}

}  // namespace troupe
