// What a caller needs to know about an actor on any node: its messages and their replies.
#ifndef TROUPE_CLUSTER_APP_MESSAGES_H_
#define TROUPE_CLUSTER_APP_MESSAGES_H_

#include <glog/logging.h>
#include <google/protobuf/message.h>

#include <concepts>
#include <type_traits>

#include "actor/actor.h"

// Declares the reply to a generated protobuf message; without it, the reply is void. Use it at global scope, in a
// header that every user of the message includes:
//
//   TROUPE_REPLY(calculator::v1::Add, calculator::v1::Value);
#define TROUPE_REPLY(Message, Response)        \
  template <>                                  \
  struct troupe::internal::ResultOf<Message> { \
    using Type = Response;                     \
  }

namespace troupe {

// A generated protobuf class whose reply is one too, or void. Its name on the wire is its full protobuf name.
template <typename M>
concept ProtoMessage = std::derived_from<M, google::protobuf::Message> &&
    (std::is_void_v<ResultOf<M>> || std::derived_from<ResultOf<M>, google::protobuf::Message>);

// Stands for any actor that accepts these messages. It is never spawned: it only gives Ref its type checks.
template <ProtoMessage... Ms>
class Accepts : public Actor<Accepts<Ms...>> {
 public:
  template <typename M>
  requires(std::same_as<M, Ms> || ...) void Handle(M, Reply<ResultOf<M>>, ActorContext<Accepts>&) {
    LOG(FATAL) << "a Ref comes from ActorRegistry::Lookup; Accepts cannot be spawned";
  }
};

// The address of one actor, on this node or another, that accepts these messages. Refs to the same actor are equal.
template <ProtoMessage... Ms>
using Ref = Address<Accepts<Ms...>>;

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_MESSAGES_H_
