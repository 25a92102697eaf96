// What the handler of a virtual actor may do.
#ifndef TROUPE_DURABLE_ACTORS_TURN_CONTEXT_H_
#define TROUPE_DURABLE_ACTORS_TURN_CONTEXT_H_

#include <google/protobuf/message.h>

#include <cstdint>
#include <stop_token>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "actor/actor.h"
#include "cluster/app/messages.h"
#include "durable/actors/number_gaps.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

namespace internal::v1 {
class ActorReminder;
class QueuedMessage;
class TurnBatch;
class TurnResult;
}  // namespace internal::v1

namespace durable {
class PrivilegedTurn;
class TurnRows;
}  // namespace durable

class TurnServices;

struct NestedAskOptions {
  // Needed if a durable actor asks another for a change, because the asking turn may run again.
  std::string idempotency_key = {};
  Duration timeout = kDefaultAskTimeout;
};

// A message by its name and JSON, which is how an SDK's actors accept it: {"reserve", R"({"quantity":2})"}. A C++ actor
// accepts it too, under its protobuf name.
struct JsonMessage {
  // Not an aggregate, because GCC 12 destroys those twice inside co_await.
  JsonMessage(std::string name, std::string argument) : method(std::move(name)), json(std::move(argument)) {}

  std::string method;
  std::string json;  // empty if there is no argument
};

struct EventPage {
  std::vector<actor::v1::Event> events;
  // The sequence numbers of the oldest event that is kept and of the newest. With no events, `last` is `first` - 1.
  uint64_t first = 1;
  uint64_t last = 0;
  // The events up to this one were removed when the actor was deleted.
  uint64_t deleted = 0;
  // The numbers that a restore or a recovery has passed over.
  NumberGaps gaps = {};
};

struct ActorNamePage {
  std::vector<std::string> actors;
  std::string next_token;  // empty after the last page
};

// Valid until the handler has ended. The functions that are not const add effects to the turn, and all but Tell and
// Passivate need a durable actor. They are committed with its state, or not at all. An invalid effect fails the turn
// after the handler has ended. A protobuf message to an SDK's actor is one.
class TurnContext {
 public:
  using Message = google::protobuf::Message;

  // For the host. `turn` is an index into the batch, or -1 for the activation hook.
  TurnContext(const internal::v1::TurnBatch& batch, int turn, internal::v1::TurnResult& effects, TurnServices& services,
              const std::stop_source* stop = nullptr)
      : batch_(batch), turn_(turn), effects_(effects), services_(services), stop_(stop) {}
  TurnContext(const TurnContext&) = delete;
  TurnContext& operator=(const TurnContext&) = delete;

  // "account:42" and "42".
  const std::string& self() const;
  std::string id() const;
  // The actor that sent the message; empty for a client, a Ref and a reminder.
  const std::string& sender() const;
  // The owner's wall clock when it dispatched the turn.
  absl::Time Now() const;
  // Unique in the cluster, and the same each time that the message is handled. A replay
  // keeps it too.
  std::string message_id() const;
  // 1 plus the failures of this message that count towards its retry policy, which RetryLater and a lost host do not. 1
  // for an ask, and after a replay.
  uint32_t attempt() const;
  // The reminder that sent the message, if any, and how many of its ticks were skipped before this one.
  const std::string& reminder() const;
  uint64_t missed_ticks() const;
  // Grows with each commit of this actor, so it can serve as a fencing token. 0 before the first.
  uint64_t version() const;
  // The turn's W3C trace context, for the handler's own spans; empty if the message has none. Asks, sends and requests
  // inherit it, but reminders do not.
  const std::string& traceparent() const;
  const std::string& tracestate() const;
  // A stop is requested once the turn's result would be discarded: its time is up, or its actor has moved. Callbacks
  // must be short, and must not block.
  std::stop_token stop_token() const { return stop_ == nullptr ? std::stop_token() : stop_->get_token(); }

  // Fails the turn with the kUnavailable that this returns. A message from the inbox comes again after the delay, of at
  // most an hour, and has used up no attempt.
  absl::Status RetryLater(Duration delay, std::string_view cause);
  // Fails the turn with this error, and returns it. A message from the inbox gets no further attempt: it becomes a dead
  // letter, or the sender of a request gets the error.
  absl::Status DoNotRetry(absl::Status error);

  // Sends a message to a durable actor. It takes effect once, and after all earlier ones from this actor to that one.
  void Send(std::string actor, const Message& message);
  void Send(std::string actor, JsonMessage message);
  // The same, but this actor then receives an actor::v1::Response with `tag` and the handler's reply or error.
  void Request(std::string actor, const Message& message, uint64_t tag);
  // The reply is JSON too.
  void Request(std::string actor, JsonMessage message, uint64_t tag);
  // If no reply has arrived within the timeout, of at most 365 days, the one Response has `timed_out`. The target may
  // still commit the message, and its reply is dropped.
  void Request(std::string actor, const Message& message, uint64_t tag, Duration timeout);
  void Request(std::string actor, JsonMessage message, uint64_t tag, Duration timeout);
  // Sends a message to any virtual actor once the turn has succeeded and, for a durable actor, committed. It arrives at
  // most once, and in no particular order.
  void Tell(std::string actor, const Message& message);
  void Tell(std::string actor, JsonMessage message);

  // Passivates this actor after the turn, if that succeeds. Its next message activates it again.
  void Passivate() { passivates_ = true; }
  // Removes this actor's state, journal, reminders and dead letters with the turn, including what the turn adds to
  // them. Its reply and messages are delivered. Waiting messages reach a fresh actor, but the ticks of its reminders
  // and the outcomes of its requests so far do not.
  void DeleteActor();

  // The error with which Request would fail the turn, if any. For a protobuf message, it is also that of Send.
  absl::Status CheckSend(const actor::v1::Call& call) const;

  // These schedule a message to this actor, and replace a reminder of the same name. actor/timers/cron.h explains
  // schedules. Setting a cron reminder exactly as it is changes nothing.
  void RemindAt(std::string name, absl::Time time, const Message& message);
  void RemindAfter(std::string name, Duration delay, const Message& message);
  void RemindEvery(std::string name, Duration interval, const Message& message);
  void RemindCron(std::string name, std::string schedule, const Message& message, std::string zone = "UTC");
  // Also removes a tick that is waiting in the inbox, unless that is a replayed dead letter.
  void CancelReminder(std::string name);

  // For handlers that return a Task. These are outside the turn's transaction, and the actor handles nothing else while
  // it waits. An ask of an actor that is waiting for this one fails at once.
  template <ProtoMessage M>
  Future<ResultOf<M>> Ask(std::string actor, const M& message, NestedAskOptions options = {}) const;
  // Gives the reply as JSON.
  Future<std::string> Ask(std::string actor, JsonMessage message, NestedAskOptions options = {}) const;
  // At most 1,000 committed events of any actor, beginning with the sequence number `from`.
  Future<EventPage> ReadEvents(std::string actor, uint64_t from) const;
  // The durable actors of a type that have committed anything. Begin with an empty token. A page may be empty.
  Future<ActorNamePage> ListActors(std::string type, std::string token) const;

  // The first invalid effect.
  const absl::Status& error() const { return error_; }
  bool passivates() const { return passivates_; }

 private:
  friend class EventSourcedBase;
  friend class durable::PrivilegedTurn;
  friend class durable::TurnRows;

  Future<actor::v1::Reply> AskUntyped(std::string actor, const Message& message, NestedAskOptions options) const;
  Future<actor::v1::Reply> AskUntyped(actor::v1::Call call, NestedAskOptions options) const;
  // Null if `call` is an error, which then fails the turn.
  internal::v1::QueuedMessage* AddSend(absl::StatusOr<actor::v1::Call> call);
  void SetTimeoutOfLastSend(Duration timeout);
  void AddTell(absl::StatusOr<actor::v1::Call> call);
  internal::v1::ActorReminder& AddReminder(std::string name, absl::Time due, const Message* message);
  void RequireDurable(const char* what, const char* alternative = "");

  const internal::v1::TurnBatch& batch_;
  const int turn_;
  internal::v1::TurnResult& effects_;
  TurnServices& services_;
  const std::stop_source* const stop_;
  absl::Status error_;
  bool passivates_ = false;
};

template <ProtoMessage M>
Future<ResultOf<M>> TurnContext::Ask(std::string actor, const M& message, NestedAskOptions options) const {
  using R = ResultOf<M>;
  auto [future, resolve] = MakeFuture<R>();
  AskUntyped(std::move(actor), message, std::move(options))
      .Then([resolve = std::move(resolve)](const absl::StatusOr<actor::v1::Reply>& reply) mutable {
        if (!reply.ok()) return resolve(reply.status());
        if constexpr (std::is_void_v<R>) {
          resolve(absl::OkStatus());
        } else if (R result; result.ParseFromString(reply->protobuf())) {
          resolve(std::move(result));
        } else {
          resolve(absl::UnknownError(absl::StrCat("the reply is not a valid ", result.GetTypeName())));
        }
      });
  return std::move(future);
}

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_TURN_CONTEXT_H_
