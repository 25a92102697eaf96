// Calls of the actors that an application exposes. ActorClient makes them over the network; tests can fake them.
//
// A name is that of a named actor, or TYPE:ID for a virtual one. A message takes effect at most once. CallErrorOf tells
// why a call failed, and whether its message reached the actor.
#ifndef TROUPE_CLIENTS_CPP_ACTOR_API_H_
#define TROUPE_CLIENTS_CPP_ACTOR_API_H_

#include <google/protobuf/message_lite.h>

#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/message/future.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

struct ActorCallOptions {
  // Selects the instance on this node. If empty, selects the one that holds the name in the cluster.
  std::string node = {};
  absl::Duration timeout = absl::Seconds(5);
  // Only for a durable actor, and at most 256 bytes. For 24 hours, any client's call to that actor with the same key
  // and message gets the first one's result and has no effect. With another message, it fails with DUPLICATE.
  std::string idempotency_key = {};
};

class ActorApi {
 public:
  using CallError = actor::v1::CallError;

  virtual ~ActorApi() = default;

  // Whether the name has the form TYPE:ID.
  static bool IsVirtual(std::string_view name) { return name.find(':') != std::string_view::npos; }

  // The reason and delivery of a failed call. Both are UNSPECIFIED for a status that does not come from one.
  static CallError CallErrorOf(const absl::Status& status);
  // Attaches a CallError to `status`, and appends the delivery to its text as a node does.
  static absl::Status WithCallError(const absl::Status& status, CallError::Reason reason, CallError::Delivery delivery);

  // Finds the actor's node and the messages that it accepts.
  virtual Future<actor::v1::LookupResponse> Lookup(std::string_view name, const ActorCallOptions& options = {}) = 0;

  // Sends a protobuf message. R is the class of the reply, or void to wait for the handler and ignore its reply.
  template <typename R>
  Future<R> Ask(std::string_view name, const google::protobuf::MessageLite& message,
                const ActorCallOptions& options = {});
  // Completes once the message is in the actor's mailbox. A durable actor's is replicated.
  Future<actor::v1::Accepted> Tell(std::string_view name, const google::protobuf::MessageLite& message,
                                   const ActorCallOptions& options = {});

  // For callers without the generated classes. `message` is a full protobuf name, or its last part if that is unique.
  // The reply has the encoding of the payload.
  Future<actor::v1::Reply> AskJson(std::string_view name, std::string_view message, std::string json,
                                   const ActorCallOptions& options = {});
  // Like AskJson, with a serialized protobuf message.
  Future<actor::v1::Reply> AskBytes(std::string_view name, std::string_view message, std::string protobuf,
                                    const ActorCallOptions& options = {});
  // Sends a message as JSON, and waits only until it is in the mailbox.
  Future<actor::v1::Accepted> TellJson(std::string_view name, std::string_view message, std::string json,
                                       const ActorCallOptions& options = {});
  // Like TellJson, with a serialized protobuf message.
  Future<actor::v1::Accepted> TellBytes(std::string_view name, std::string_view message, std::string protobuf,
                                        const ActorCallOptions& options = {});

 private:
  virtual Future<actor::v1::Reply> SendAsk(actor::v1::Call call, absl::Duration timeout) = 0;
  virtual Future<actor::v1::Accepted> SendTell(actor::v1::Call call, absl::Duration timeout) = 0;

  static absl::Status ParseReply(const actor::v1::Reply& reply, google::protobuf::MessageLite& result);
};

template <typename R>
Future<R> ActorApi::Ask(std::string_view name, const google::protobuf::MessageLite& message,
                        const ActorCallOptions& options) {
  auto [future, resolve] = MakeFuture<R>();
  AskBytes(name, message.GetTypeName(), message.SerializeAsString(), options)
      .Then([resolve = std::move(resolve)](absl::StatusOr<actor::v1::Reply> reply) mutable {
        if constexpr (std::is_void_v<R>) {
          resolve(reply.status());
        } else {
          R result;
          const absl::Status status = reply.ok() ? ParseReply(*reply, result) : reply.status();
          resolve(status.ok() ? Outcome<R>(std::move(result)) : Outcome<R>(status));
        }
      });
  return std::move(future);
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_ACTOR_API_H_
