// The actor types that an application exposes, and the messages that each accepts.
#ifndef TROUPE_CLUSTER_APP_ACTOR_CATALOG_H_
#define TROUPE_CLUSTER_APP_ACTOR_CATALOG_H_

#include <map>
#include <memory>
#include <string>
#include <type_traits>
#include <typeindex>
#include <typeinfo>
#include <utility>
#include <vector>

#include "cluster/app/messages.h"
#include "cluster/cluster.h"
#include "cluster/remote/message_table.h"

namespace troupe {

// One message type of one actor type.
struct ExposedMessage {
  const std::type_info* type;
  const google::protobuf::Message* prototype;
  const google::protobuf::Message* reply_prototype;  // null if the reply is void
  MessageTable::Inbound decode;
  // Moves the message and its Reply from a Ref's envelope into one for the actor's own type.
  std::unique_ptr<Envelope> (*retarget)(Envelope& envelope);
  // Lets other nodes send it.
  void (*expose)(Cluster& cluster);
  // A copy, because current versions of Protobuf give only a view of the name.
  std::string full_name = std::string(prototype->GetDescriptor()->full_name());

  const std::string& name() const { return full_name; }
};

// Clients reach only what is listed here. The cluster's own MessageTable also holds the store's replicas.
// Filled before the node starts; after that any thread may read it.
class ActorCatalog {
 public:
  template <typename A, ProtoMessage M>
  requires Handles<A, M>
  void Add() {
    if (Find(typeid(A), typeid(M)) != nullptr) return;
    ExposedMessage message{.type = &typeid(M),
                           .prototype = &M::default_instance(),
                           .reply_prototype = nullptr,
                           .decode = MessageTable::InboundOf<A, M>(),
                           .retarget = &Retarget<A, M>,
                           .expose = [](Cluster& cluster) { cluster.Expose<A, M>(); }};
    if constexpr (!std::is_void_v<ResultOf<M>>) message.reply_prototype = &ResultOf<M>::default_instance();
    messages_[typeid(A)].push_back(message);
  }

  bool empty() const { return messages_.empty(); }
  // Empty if the type is not exposed.
  const std::vector<ExposedMessage>& MessagesOf(const std::type_info& actor) const;
  const ExposedMessage* Find(const std::type_info& actor, const std::type_info& message) const;

  // Must be called before the cluster starts.
  void ExposeTo(Cluster& cluster) const;

 private:
  template <typename A, typename M>
  static std::unique_ptr<Envelope> Retarget(Envelope& envelope) {
    auto& typed = static_cast<MessageEnvelope<M>&>(envelope);
    auto moved = internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(*static_cast<M*>(typed.message())),
                                                                   typed.TakeReply());
    moved->deadline = envelope.deadline;
    moved->sender = envelope.sender;
    return moved;
  }

  std::map<std::type_index, std::vector<ExposedMessage>> messages_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_ACTOR_CATALOG_H_
