#include "clients/cpp/actor_api.h"

#include "absl/strings/str_cat.h"
#include "proto/call_status.h"

namespace troupe {
namespace {

actor::v1::Call CallWithoutPayload(std::string_view name, std::string_view message, const ActorCallOptions& options) {
  actor::v1::Call call;
  call.set_actor(std::string(name));
  call.set_node(options.node);
  call.set_message(std::string(message));
  call.set_idempotency_key(options.idempotency_key);
  return call;
}

}  // namespace

ActorApi::CallError ActorApi::CallErrorOf(const absl::Status& status) {
  return troupe::CallErrorOf(status).value_or(CallError());
}

absl::Status ActorApi::WithCallError(const absl::Status& status, CallError::Reason reason,
                                     CallError::Delivery delivery) {
  return troupe::WithCallError(status, reason, delivery);
}

Future<actor::v1::Accepted> ActorApi::Tell(std::string_view name, const google::protobuf::MessageLite& message,
                                           const ActorCallOptions& options) {
  return TellBytes(name, message.GetTypeName(), message.SerializeAsString(), options);
}

Future<actor::v1::Reply> ActorApi::AskJson(std::string_view name, std::string_view message, std::string json,
                                           const ActorCallOptions& options) {
  actor::v1::Call call = CallWithoutPayload(name, message, options);
  call.set_json(std::move(json));
  return SendAsk(std::move(call), options.timeout);
}

Future<actor::v1::Reply> ActorApi::AskBytes(std::string_view name, std::string_view message, std::string protobuf,
                                            const ActorCallOptions& options) {
  actor::v1::Call call = CallWithoutPayload(name, message, options);
  call.set_protobuf(std::move(protobuf));
  return SendAsk(std::move(call), options.timeout);
}

Future<actor::v1::Accepted> ActorApi::TellJson(std::string_view name, std::string_view message, std::string json,
                                               const ActorCallOptions& options) {
  actor::v1::Call call = CallWithoutPayload(name, message, options);
  call.set_json(std::move(json));
  return SendTell(std::move(call), options.timeout);
}

Future<actor::v1::Accepted> ActorApi::TellBytes(std::string_view name, std::string_view message, std::string protobuf,
                                                const ActorCallOptions& options) {
  actor::v1::Call call = CallWithoutPayload(name, message, options);
  call.set_protobuf(std::move(protobuf));
  return SendTell(std::move(call), options.timeout);
}

absl::Status ActorApi::ParseReply(const actor::v1::Reply& reply, google::protobuf::MessageLite& result) {
  // The bytes of one protobuf type often parse as another, so the name must match too.
  const bool same_type = reply.message() == result.GetTypeName();
  if (same_type && result.ParseFromString(reply.protobuf())) return absl::OkStatus();
  const std::string cause = same_type
                                ? absl::StrCat("the reply is not a valid ", reply.message())
                                : absl::StrCat("the reply is ", reply.message().empty() ? "empty" : reply.message(),
                                               ", not ", result.GetTypeName());
  return WithCallError(absl::InvalidArgumentError(cause), CallError::MALFORMED, CallError::DELIVERED);
}

}  // namespace troupe
