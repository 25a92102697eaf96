// Envelope: a message on its way to an actor, with the actor's type erased. Also the forms of a message and of a
// handler.
#ifndef TROUPE_ACTOR_MESSAGE_ENVELOPE_H_
#define TROUPE_ACTOR_MESSAGE_ENVELOPE_H_

#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <typeinfo>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/executor/turn.h"
#include "actor/mailbox/mailbox.h"
#include "actor/message/actor_id.h"
#include "actor/message/batch.h"
#include "actor/message/future.h"
#include "actor/message/task.h"

namespace troupe {

class ActorBase;
class TurnCell;

namespace internal {
template <typename M>
struct ResultOf {
  using Type = void;
};
template <typename M>
requires requires { typename M::Result; }
struct ResultOf<M> {
  using Type = typename M::Result;
};
template <typename M>
concept DeclaredControl = requires {
  requires M::kControl;
};
}  // namespace internal

// A message is a movable struct. `using Result = T;` in it declares the type of the answer to an Ask; without it the
// answer is void.
template <typename M>
using ResultOf = typename internal::ResultOf<M>::Type;

// `static constexpr bool kControl = true;` in a message puts it on the system queue. It is then handled before user
// messages and never refused for lack of room, so its protocol must bound how many there are.
template <typename M>
inline constexpr bool kIsControl = internal::DeclaredControl<M>;

// An actor may declare its own control messages: `using Control = troupe::ControlMessages<Heartbeat>;` puts every
// Heartbeat to this actor on the system queue.
template <typename... Ms>
struct ControlMessages {};
namespace internal {
template <typename List, typename M>
inline constexpr bool kLists = false;
template <typename... Ms, typename M>
inline constexpr bool kLists<ControlMessages<Ms...>, M> = (std::same_as<Ms, M> || ...);
template <typename A, typename M>
concept ControlOf = kLists<typename A::Control, M>;
}  // namespace internal

// A handler has one of three forms: it answers with what it returns (a ResultOf<M>, or an Outcome of it), it is given
// the Reply and may answer later, or it takes several messages at once (batch.h). The first two may be coroutines: a
// Task<ResultOf<M>>, or a Task<> that is given the Reply (task.h).
template <typename A, typename M>
concept HandlesNow = requires(A& actor, M message, typename A::Context& context) {
  actor.Handle(std::move(message), context);
};
template <typename A, typename M>
concept HandlesLater = requires(A& actor, M message, Reply<ResultOf<M>> reply, typename A::Context& context) {
  actor.Handle(std::move(message), std::move(reply), context);
};
template <typename A, typename M>
concept HandlesBatch = requires(A& actor, Batch<M>& batch, typename A::Context& context) {
  actor.Handle(batch, context);
};
template <typename A, typename M>
concept Handles = HandlesNow<A, M> || HandlesLater<A, M> || HandlesBatch<A, M>;

// Handles with its parameters swapped, to constrain a template parameter: `template <HandledBy<A> M>`.
template <typename M, typename A>
concept HandledBy = Handles<A, M>;
template <typename M, typename A>
concept NotHandledBy = !Handles<A, M>;

namespace internal {
template <typename A, typename M>
concept NoHandler = !Handles<A, M>;
template <typename A, typename M>
concept HandlesOnlyBatch = HandlesBatch<A, M> && !HandlesNow<A, M> && !HandlesLater<A, M>;
}  // namespace internal

class Envelope : public MailboxItem {
 public:
  // GCC would otherwise call this from a coroutine, once for each message.
  [[gnu::always_inline]] Envelope() = default;

  // The message's type, and the message itself. A layer that carries messages to other nodes finds its codec by the
  // type.
  virtual const std::type_info& type() const = 0;
  virtual void* message() = 0;

  // Hands the message to the actor. If the handler has ended well, the envelope may destroy itself, which saves its
  // owner a call; then returns true. An exception of the handler passes through.
  virtual bool Invoke(ActorBase& actor, TurnCell& cell) = 0;
  // Null unless the handler is a coroutine.
  virtual internal::TaskRun* task() { return nullptr; }

  // Answers with the failure, if an asker still waits. The status must not be OK.
  virtual void Fail(const absl::Status& status) = 0;

  // Whether the message goes to the system queue.
  bool control = false;
  // Whether the handler is a coroutine that waits; this envelope must then be kept until the handler has ended.
  bool suspended : 1 = false;
  // Whether the handler has the Reply, but its failure would still answer the asker.
  bool lent : 1 = false;
  // For tracing: the low bits of the number of the message that caused this one, and from the start of its handler
  // those of its own. It fills a gap, so that a message of 16 bytes and its envelope fit into one cache line.
  uint32_t cause = internal::turn_mark.cause;
  // The time at which the asker stops waiting; Never for a Tell.
  Instant deadline = Instant::Never();
  // The actor in whose turn the envelope was made; 0 outside any turn.
  ActorId sender{internal::turn_mark.actor.load(std::memory_order_relaxed)};
};

// A message of a known type, with its asker's Reply.
template <typename M>
class MessageEnvelope : public Envelope {
  static_assert(alignof(M) <= internal::kBlockGrain, "a message is aligned to 16 bytes at most");

 public:
  MessageEnvelope(M message, Reply<ResultOf<M>> reply) : message_(std::move(message)), reply_(std::move(reply)) {}
  // Makes the envelope of a Tell.
  explicit MessageEnvelope(M message) : message_(std::move(message)) {}
  ~MessageEnvelope() override { LetGoOfLent(); }

  const std::type_info& type() const final { return typeid(M); }
  void* message() final { return &message_; }
  void Fail(const absl::Status& status) override {
    if (lent) {
      TakeBackLent(status);
    } else {
      reply_(status);
    }
  }
  // Takes the Reply, for a layer that carries the message elsewhere and brings the answer back. Empty while it is lent.
  Reply<ResultOf<M>> TakeReply() { return lent ? Reply<ResultOf<M>>() : std::move(reply_); }
  // The handler has passed its lent Reply on, so its failure no longer answers the question.
  void LetGoOfLent() {
    if (lent) TakeBackLent(absl::OkStatus());
  }

 protected:
  // A second Reply for the handler; until LetGoOfLent the handler's failure still answers the asker.
  Reply<ResultOf<M>> LendReply() {
    if (!reply_.asked()) return Reply<ResultOf<M>>();
    lent = true;
    reply_.state()->Hold();
    return Reply<ResultOf<M>>(reply_.state());
  }
  // Whether an asker waits and the handler was not given the Reply.
  bool owes_answer() const { return reply_.asked() && !lent; }

  [[no_unique_address]] M message_;
  Reply<ResultOf<M>> reply_;

 private:
  [[gnu::noinline]] void TakeBackLent(const absl::Status& status) {
    lent = false;
    reply_.TakeState()->Release(status);
  }
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_ENVELOPE_H_
