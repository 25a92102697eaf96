#include "cluster/app/gateway.h"

#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_span.h"
#include "cluster/app/payload_codec.h"

namespace troupe {
namespace internal {

template <typename M>
struct GatewayWireFormat {
  using Proto = decltype(M::request);
  static Proto ToProto(M message) { return std::move(message.request); }
  static absl::StatusOr<M> FromProto(Proto proto) { return M{std::move(proto)}; }
};

}  // namespace internal

template <>
struct WireFormat<GatewayLookup> : internal::GatewayWireFormat<GatewayLookup> {
  static constexpr std::string_view kName = "gateway.Lookup";
};
template <>
struct WireFormat<GatewayAsk> : internal::GatewayWireFormat<GatewayAsk> {
  static constexpr std::string_view kName = "gateway.Ask";
};
template <>
struct WireFormat<GatewayTell> : internal::GatewayWireFormat<GatewayTell> {
  static constexpr std::string_view kName = "gateway.Tell";
};

namespace {

// As many as one router has in flight.
constexpr size_t kGatewayMailbox = 16384;

std::string GatewayName(const std::string& node) { return "gateway/" + node; }

// A client learns that the mailbox is full whatever the overflow policy, which would drop a message silently.
absl::Status Enqueue(LocalCell& actor, std::unique_ptr<Envelope>& envelope) {
  const Cell::Offered offered = actor.Offer(envelope);
  if (offered == Cell::Offered::kTaken) return absl::OkStatus();
  if (offered == Cell::Offered::kRefused)
    return Undelivered(CallError::HOST_UNAVAILABLE, actor.label() + " has terminated");
  return Undelivered(CallError::MAILBOX_FULL,
                     DeadLetterStatus(DeadLetterReason::kMailboxFull, actor.label()).message());
}

// For an ask that was in the mailbox. An error that reads like the runtime's may also come from a handler that passes
// on that of a namesake, so it does not prove that the message was not handled.
absl::Status ClassifyActorError(const absl::Status& error, const Cell& actor, Instant now, Instant deadline) {
  constexpr std::pair<DeadLetterReason, CallError::Reason> kDeadLetters[] = {
      {DeadLetterReason::kMailboxFull, CallError::MAILBOX_FULL},
      {DeadLetterReason::kStashFull, CallError::MAILBOX_FULL},
      {DeadLetterReason::kTerminated, CallError::HOST_UNAVAILABLE},
      {DeadLetterReason::kExpired, CallError::TIMEOUT}};
  const std::string label = actor.label();
  for (const auto& [dead_letter, reason] : kDeadLetters) {
    if (error == DeadLetterStatus(dead_letter, label))
      return CallFailure(reason, CallError::MAYBE_DELIVERED, error.message());
  }
  if (absl::IsDeadlineExceeded(error) && now >= deadline) {
    return CallFailure(CallError::TIMEOUT, CallError::MAYBE_DELIVERED, label + " did not reply before the deadline");
  }
  return ApplicationFailure(error);
}

absl::Status MalformedProtobuf(const ExposedMessage& message) {
  return Undelivered(CallError::MALFORMED, "the payload is not a valid " + message.name());
}

}  // namespace

void Gateway::Expose(Cluster& cluster) { cluster.Expose<Gateway, GatewayLookup, GatewayAsk, GatewayTell>(); }

absl::Status Gateway::Start(Cluster& cluster, const ActorRegistry& registry) {
  return cluster.Register(
      GatewayName(registry.node()),
      cluster.system().Spawn<Gateway>(SpawnOptions{.mailbox_capacity = kGatewayMailbox}, &registry, &cluster.tracer()));
}

absl::StatusOr<Address<Gateway>> Gateway::Find(Cluster& cluster, const std::string& node) {
  return cluster.Lookup<Gateway>(GatewayName(node));
}

absl::StatusOr<std::shared_ptr<LocalCell>> Gateway::FindActor(const std::string& name) const {
  if (in_flight_ == nullptr) return Undelivered(CallError::HOST_UNAVAILABLE, "node " + node_ + " is stopping");
  std::shared_ptr<LocalCell> actor = registry_.FindLocal(name);
  if (actor != nullptr) return actor;
  // The router has just found the name here, so the actor has terminated since.
  return Undelivered(CallError::HOST_UNAVAILABLE,
                     absl::StrCat("the actor ", QuotedExcerpt(name), " on node ", node_, " has terminated"));
}

absl::StatusOr<Gateway::Target> Gateway::Prepare(actor::v1::Call& call) const {
  absl::StatusOr<std::shared_ptr<LocalCell>> actor = FindActor(call.actor());
  if (!actor.ok()) return actor.status();
  const absl::StatusOr<const ExposedMessage*> message =
      SelectMessage(registry_.catalog().MessagesOf((*actor)->actor_type()), call);
  if (!message.ok()) return message.status();
  absl::StatusOr<std::string> payload = PayloadAsProtobuf(**message, call);
  if (!payload.ok()) return payload.status();
  return Target{*std::move(actor), *message, *std::move(payload)};
}

absl::StatusOr<actor::v1::LookupResponse> Gateway::Handle(const GatewayLookup& lookup, Context&) {
  const absl::StatusOr<std::shared_ptr<LocalCell>> actor = FindActor(lookup.request.actor());
  if (!actor.ok()) return actor.status();
  actor::v1::LookupResponse response;
  response.set_node(node_);
  for (const ExposedMessage& message : registry_.catalog().MessagesOf((*actor)->actor_type())) {
    *response.add_messages() = DescribeMessage(message);
  }
  return response;
}

void Gateway::Handle(GatewayAsk ask, Reply<actor::v1::Reply> reply, Context& context) {
  const bool as_json = !ask.request.has_protobuf();
  const Instant deadline = reply.deadline();
  auto finish = [span = StartCallSpan(tracer_, "gateway.ask", SpanKind::kServer, ask.request.actor(), ask.request),
                 reply = std::move(reply)](absl::StatusOr<actor::v1::Reply> result) mutable {
    span.End(result.status());
    reply(std::move(result));
  };
  const absl::StatusOr<Target> target = Prepare(ask.request);
  if (!target.ok()) return finish(target.status());
  // The callback is attached last, so that it sees only the outcome of a message that is in the mailbox.
  auto [outcome, on_outcome] = MakeFuture<std::string>();
  absl::StatusOr<std::unique_ptr<Envelope>> envelope =
      target->message->decode(target->payload, context.system().executor(), deadline, std::move(on_outcome));
  const absl::Status enqueued =
      envelope.ok() ? Enqueue(*target->actor, *envelope) : MalformedProtobuf(*target->message);
  if (!enqueued.ok()) return finish(enqueued);
  std::move(outcome).Then([finish = std::move(finish), in_flight = in_flight_, deadline, as_json, node = node_,
                           actor = target->actor,
                           message = target->message](absl::StatusOr<std::string> bytes) mutable {
    if (!bytes.ok()) return finish(ClassifyActorError(bytes.status(), *actor, actor->executor().Now(), deadline));
    absl::StatusOr<actor::v1::Reply> encoded = EncodeReply(*message, *std::move(bytes), as_json);
    if (encoded.ok()) encoded->set_node(node);
    finish(std::move(encoded));
  });
}

absl::Status Gateway::DeliverTell(actor::v1::Call& call, Executor& executor) const {
  const absl::StatusOr<Target> target = Prepare(call);
  if (!target.ok()) return target.status();
  absl::StatusOr<std::unique_ptr<Envelope>> envelope =
      target->message->decode(target->payload, executor, Instant::Never(), nullptr);
  return envelope.ok() ? Enqueue(*target->actor, *envelope) : MalformedProtobuf(*target->message);
}

absl::StatusOr<actor::v1::Accepted> Gateway::Handle(GatewayTell tell, Context& context) {
  const TraceSpan span =
      StartCallSpan(tracer_, "gateway.tell", SpanKind::kConsumer, tell.request.actor(), tell.request);
  absl::Status enqueued = DeliverTell(tell.request, context.system().executor());
  span.End(enqueued);
  if (!enqueued.ok()) return enqueued;
  actor::v1::Accepted accepted;
  accepted.set_node(node_);
  return accepted;
}

void Gateway::Handle(GatewayClose, Reply<void> closed, Context&) {
  if (in_flight_ == nullptr) return closed(absl::OkStatus());
  std::exchange(in_flight_, nullptr)->closed = std::move(closed);
}

}  // namespace troupe
