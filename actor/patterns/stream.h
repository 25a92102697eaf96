// Streams: a source anywhere in the process gives an actor as many items as the actor asks for.
//
//   auto [sink, lines] = troupe::MakeStream<std::string>(context.system(), /*capacity=*/16);
//   context.AddStream(std::move(lines));
//   context.RunBlocking([sink = std::move(sink)]() mutable {
//     for (std::string line; std::getline(std::cin, line);) {
//       absl::Status pushed = sink.Push(std::move(line), absl::Seconds(30));  // waits until the actor wants it
//       if (!pushed.ok()) return pushed;
//     }
//     sink.Finish();
//     return absl::OkStatus();
//   }, [](absl::Status) {});
//
// The actor has these handlers for each type of items that it takes:
//
//   void Handle(troupe::StreamItem<std::string> line, Context&);
//   void Handle(troupe::StreamFinished<std::string>, Context&);          // may be left out
//   void Handle(troupe::StreamFailed<std::string> failed, Context&);     // left out: the actor fails with it
//
// The sink is the source's end, the Stream is the actor's end. A Stream may travel in a message before an actor takes
// it up (Context::AddStream); until then no item is asked for. Then the runtime asks for as many items as the buffer
// holds, and for one more whenever the actor has taken one; or, with StreamDemand::kOnRequest, the actor asks for as
// many as it wants (Context::Request). A source never gives more than was asked for, as in Reactive Streams 1.0 (rule
// 1.1).
//
// Items are handled in the order in which they were pushed, each once, in the actor's turns like any message. An actor
// alternates between its streams, one item each, and between streams and mail, one message and one item, so that a
// flood of either does not hold up the other. Stops, notices, timers and control messages outrank both. If a handler
// fails, the actor fails, and the item is not handled again.
//
// A stream ends after its last item when its sink finishes or fails it, or at once when the actor cancels it or the
// actor's incarnation ends, as in a restart. Cancelling drops the items that wait and tells the sink. Both ends of a
// stream must be in one process.
#ifndef TROUPE_ACTOR_PATTERNS_STREAM_H_
#define TROUPE_ACTOR_PATTERNS_STREAM_H_

#include <glog/logging.h>

#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "actor/actor.h"
#include "actor/patterns/stream_core.h"

namespace troupe {

template <typename T>
struct StreamItem {
  StreamId stream = 0;
  T item;
};
template <typename T>
struct StreamFinished {
  StreamId stream = 0;
};
template <typename T>
struct StreamFailed {
  StreamId stream = 0;
  absl::Status reason;
};

// The source's end. If it is destroyed before Finish or Fail, it fails the stream with kUnknown.
//   Threads:  any, but one at a time. A stream has one source; several sources need a stream each.
//   Limits:   an item that was refused is left with the caller, untouched.
//   Lifetime: it may outlive the actor and the system, but may then only be destroyed.
template <typename T>
class StreamSink {
 public:
  StreamSink() = default;
  explicit StreamSink(std::shared_ptr<internal::StreamState<T>> state) : state_(std::move(state)) {}
  StreamSink(StreamSink&&) noexcept = default;
  StreamSink& operator=(StreamSink&& other) noexcept {
    if (this != &other) {
      LetGo();
      state_ = std::move(other.state_);
    }
    return *this;
  }
  ~StreamSink() { LetGo(); }

  // Pushes an item. Fails with kResourceExhausted if the actor has not asked for it yet, with kUnavailable if nobody
  // takes the items any more, with kFailedPrecondition if this sink has ended the stream.
  absl::Status TryPush(T&& item) { return state_->TryPush(std::move(item)); }

  // Like TryPush, but blocks this thread until the actor asks for the item, for at most `timeout`; then fails with
  // kDeadlineExceeded. For blocking threads and threads of the caller's own; never in an actor's turn (checked), and
  // not under the deterministic executor, which has only one thread.
  absl::Status Push(T&& item, Duration timeout) {
    internal::CheckMayWait();
    const Instant deadline = state_->executor().DeadlineIn(timeout);
    for (;;) {
      absl::Status pushed = TryPush(std::move(item));
      if (!absl::IsResourceExhausted(pushed)) return pushed;
      absl::Status ready = state_->Ready(deadline).Wait();
      if (!ready.ok()) return ready;
    }
  }

  // Ends in OK when an item can be pushed; with StreamDemand::kAutomatic the buffer is then about half empty. Otherwise
  // ends with the errors of Push. For a source that is an actor: context.Then(sink.Ready(absl::Seconds(5)), ...). Only
  // one wait may be under way: an earlier one ends with kResourceExhausted when another begins.
  Future<void> Ready(Duration timeout) { return state_->Ready(state_->executor().DeadlineIn(timeout)); }

  // Ends the stream: no more items come. Does nothing if the stream has ended.
  void Finish() { state_->End(absl::OkStatus()); }
  // Ends the stream with a failure. The status must not be OK.
  void Fail(absl::Status reason) {
    CHECK(!reason.ok()) << "Fail needs a reason; Finish has none";
    state_->End(std::move(reason));
  }

  // Whether the actor's end has gone before it took all items, so that further items would go nowhere.
  bool cancelled() const { return state_->cancelled(); }

 private:
  void LetGo() {
    if (state_ != nullptr) state_->End(absl::UnknownError("the source of the stream ended without finishing it"));
  }

  std::shared_ptr<internal::StreamState<T>> state_;
};

// The actor's end, until an actor takes it up by Context::AddStream. If it is destroyed before that, it cancels the
// stream.
template <typename T>
class Stream {
 public:
  explicit Stream(std::shared_ptr<internal::StreamState<T>> state) : state_(std::move(state)) {}
  Stream(Stream&&) noexcept = default;
  Stream& operator=(Stream&& other) noexcept {
    std::swap(state_, other.state_);
    return *this;
  }
  ~Stream() {
    if (state_ != nullptr) state_->Cancel();
  }

 private:
  template <typename A>
  friend class ActorContext;

  std::shared_ptr<internal::StreamState<T>> state_;
};

// Makes both ends. At most `capacity` items wait for the actor; items must move without throwing (checked). `system`
// must be the one whose actor will take the stream up.
template <typename T>
std::pair<StreamSink<T>, Stream<T>> MakeStream(ActorSystem& system, size_t capacity) {
  auto state = std::make_shared<internal::StreamState<T>>(system.executor(), capacity);
  return {StreamSink<T>(state), Stream<T>(state)};
}

namespace internal {

// Fails an actor that has no handler for the failure of a stream.
class UnhandledStreamFailure final : public LocalCell::Signal {
 public:
  explicit UnhandledStreamFailure(absl::Status reason) : reason_(std::move(reason)) {}
  void Run(TurnCell& turn) override {
    auto& cell = static_cast<LocalCell&>(turn);
    cell.RunInIncarnation(cell.incarnation(), [&] { cell.Fail(std::move(reason_)); });
  }

 private:
  absl::Status reason_;
};

template <typename A, typename T>
class StreamInletOf final : public StreamInlet {
 public:
  StreamInletOf(std::shared_ptr<StreamState<T>> state, StreamDemand demand)
      : state_(std::move(state)), demand_(demand) {}
  ~StreamInletOf() override { state_->Cancel(); }

  void Open(const std::shared_ptr<LocalCell>& cell, StreamId id) override {
    id_ = id;
    state_->Open(cell, id, demand_);
  }
  void Request(uint64_t items) override {
    if (demand_ == StreamDemand::kOnRequest) state_->Request(items);
  }
  Taken Take() override {
    typename StreamState<T>::Taken taken = state_->Take();
    if (taken.item.has_value()) {
      return {Message(StreamItem<T>{id_, *std::move(taken.item)}), taken.dry ? Taken::kDry : Taken::kMore};
    }
    CHECK(taken.end.has_value()) << "a stream announced itself with nothing to give";
    return {EndMessage(*std::move(taken.end)), Taken::kEnded};
  }

 private:
  template <typename M>
  static std::unique_ptr<MailboxItem> Message(M message) {
    return internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message));
  }
  std::unique_ptr<MailboxItem> EndMessage(absl::Status reason) {
    if (!reason.ok()) {
      if constexpr (Handles<A, StreamFailed<T>>) {
        return Message(StreamFailed<T>{id_, std::move(reason)});
      } else {
        return std::make_unique<UnhandledStreamFailure>(std::move(reason));
      }
    }
    if constexpr (Handles<A, StreamFinished<T>>) return Message(StreamFinished<T>{id_});
    return nullptr;
  }

  const std::shared_ptr<StreamState<T>> state_;
  const StreamDemand demand_;
  StreamId id_ = 0;
};

}  // namespace internal

template <typename A>
template <typename T>
StreamId ActorContext<A>::AddStream(Stream<T> stream, StreamDemand demand) {
  static_assert(Handles<A, StreamItem<T>>, "the actor has no Handle(StreamItem<T>, Context&) for this stream's items");
  CHECK(stream.state_ != nullptr) << "this stream has been taken up already";
  return cell_.rare().streams().Add(std::make_unique<internal::StreamInletOf<A, T>>(std::move(stream.state_), demand));
}

}  // namespace troupe

#endif  // TROUPE_ACTOR_PATTERNS_STREAM_H_
