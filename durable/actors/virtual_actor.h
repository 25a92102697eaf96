// Virtual actors: they are addressed as TYPE:ID, activated by their first message, and passivated when idle.
//
//   class Session : public troupe::VirtualActor {
//    public:
//     Count Handle(const Hit&, Context&) { count_.set_n(count_.n() + 1); return count_; }
//    private:
//     Count count_;
//   };
//
//   app.Virtual<Session, Hit>("session");
//
// A handler returns its message's reply, or a StatusOr of it; without a reply, void or a Status. One that has to wait
// returns a Task of these. A const handler is read-only.
//
// Read next: durable_actor.h, turn_context.h; for the implementation, virtual_runtime.h.
#ifndef TROUPE_DURABLE_ACTORS_VIRTUAL_ACTOR_H_
#define TROUPE_DURABLE_ACTORS_VIRTUAL_ACTOR_H_

#include <google/protobuf/message.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "cluster/app/actor_catalog.h"
#include "cluster/app/messages.h"
#include "durable/actors/turn_context.h"

namespace troupe {

class DurableActorBase;
class VirtualActor;

// In a list of messages, marks one that only reminders and other virtual actors may send.
template <ProtoMessage M>
struct Internal {};

template <typename... Ms>
struct MessageList {};

// One handler, with its types erased. It has one of the two functions, which give the serialized reply.
struct VirtualMethod {
  bool internal = false;
  bool read_only = false;
  absl::StatusOr<std::string> (*run)(VirtualActor&, google::protobuf::Message&, TurnContext&) = nullptr;
  Task<std::string> (*run_async)(VirtualActor&, google::protobuf::Message&, TurnContext&) = nullptr;
};

struct VirtualType {
  bool durable = false;
  size_t instance_bytes = 0;
  std::function<std::unique_ptr<VirtualActor>()> create;
  std::vector<ExposedMessage> messages;
  std::vector<VirtualMethod> methods;  // one for each message
  uint32_t inbox_capacity = 0;         // the runtime copies it from the VirtualOptions
};

enum class PassivationReason : uint8_t {
  kIdle,
  kMemory,
  kMoved,      // its shard has another leader, or this node is stopping
  kFailed,     // a handler threw an exception or timed out
  kRequested,  // by TurnContext::Passivate, or because the actor was deleted
};

class VirtualActor {
 public:
  using Context = TurnContext;
  // A base class lists the messages that it handles itself. App::Virtual adds them to its own list. The base class
  // names itself too, because a derived class's handlers hide its own.
  using BuiltInHandler = VirtualActor;
  using BuiltInMessages = MessageList<>;

  virtual ~VirtualActor() = default;

  // Runs before the first message, with the state loaded. After an error, the next message activates the actor again.
  virtual absl::Status OnActivate(const Context&) { return absl::OkStatus(); }
  // Does not run if the process crashes. Neither hook may change durable state.
  virtual void OnPassivate(PassivationReason) {}
  // Heap memory besides the durable state, which counts towards the node's budget. Read after each batch of turns.
  virtual size_t MemoryUsage() const { return 0; }

  // For App::Virtual.
  template <typename A>
  static constexpr bool kIsDurableClass = std::is_base_of_v<DurableActorBase, A>;
  template <typename A, typename... Ms, typename... Args>
  static std::shared_ptr<const VirtualType> DeclareType(Args... args);
};

namespace internal {

template <typename Returned>
absl::StatusOr<std::string> SerializeReply(const Returned& returned) {
  if constexpr (std::is_same_v<Returned, absl::Status>) {
    if (!returned.ok()) return returned;
    return std::string();
  } else if constexpr (std::is_base_of_v<google::protobuf::Message, Returned>) {
    return returned.SerializeAsString();
  } else {
    if (!returned.ok()) return returned.status();
    return returned->SerializeAsString();
  }
}

template <typename A, ProtoMessage M>
class MethodOf {
 public:
  static void AddTo(VirtualType& type, bool is_internal) {
    ExposedMessage message{.type = &typeid(M), .prototype = &M::default_instance()};
    if constexpr (!std::is_void_v<R>) message.reply_prototype = &R::default_instance();
    type.messages.push_back(message);
    VirtualMethod& method = type.methods.emplace_back();
    method.internal = is_internal;
    method.read_only = requires(const A& self, M m, TurnContext& context) { self.Handle(std::move(m), context); };
    if constexpr (kIsTask<Returned>) {
      method.run_async = &RunAsync;
    } else {
      method.run = &Run;
    }
  }

 private:
  using R = troupe::ResultOf<M>;
  using Returned =
      std::remove_cvref_t<decltype(std::declval<A&>().Handle(std::declval<M>(), std::declval<TurnContext&>()))>;
  template <typename... Ts>
  static constexpr bool kReturnsOneOf = (std::is_same_v<Returned, Ts> || ...);
  static_assert(std::is_void_v<R> ? kReturnsOneOf<void, absl::Status, Task<>, Task<absl::Status>>
                                  : kReturnsOneOf<R, Outcome<R>, Task<R>, Task<Outcome<R>>>,
                "a handler must return the reply that TROUPE_REPLY declares for its message");

  static decltype(auto) Call(VirtualActor& self, google::protobuf::Message& message, TurnContext& context) {
    return static_cast<A&>(self).Handle(std::move(static_cast<M&>(message)), context);
  }
  static absl::StatusOr<std::string> Run(VirtualActor& self, google::protobuf::Message& message, TurnContext& context) {
    if constexpr (std::is_void_v<Returned>) {
      Call(self, message, context);
      return std::string();
    } else {
      return SerializeReply(Call(self, message, context));
    }
  }
  static Task<std::string> RunAsync(VirtualActor& self, google::protobuf::Message& message, TurnContext& context) {
    if constexpr (std::is_same_v<Returned, Task<>>) {
      co_await Call(self, message, context);
      co_return std::string();
    } else {
      const auto outcome = co_await Call(self, message, context);
      co_return SerializeReply(outcome);
    }
  }
};

template <typename A, typename M>
void AddMethod(VirtualType& type, M*) {
  MethodOf<A, M>::AddTo(type, /*is_internal=*/false);
}
template <typename A, typename M>
void AddMethod(VirtualType& type, Internal<M>*) {
  MethodOf<A, M>::AddTo(type, /*is_internal=*/true);
}
template <typename A, typename... Ms>
void AddMethods([[maybe_unused]] VirtualType& type, MessageList<Ms...>) {
  (AddMethod<A>(type, static_cast<Ms*>(nullptr)), ...);
}

}  // namespace internal

template <typename A, typename... Ms, typename... Args>
std::shared_ptr<const VirtualType> VirtualActor::DeclareType(Args... args) {
  auto type = std::make_shared<VirtualType>();
  type->durable = kIsDurableClass<A>;
  type->instance_bytes = sizeof(A);
  type->create = [args...] { return std::make_unique<A>(args...); };
  internal::AddMethods<A>(*type, MessageList<Ms...>());
  internal::AddMethods<typename A::BuiltInHandler>(*type, typename A::BuiltInMessages());
  return type;
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_VIRTUAL_ACTOR_H_
