// Awaiters: the objects through which an actor's coroutine waits for anything but another coroutine. The coroutine gets
// each outcome in a turn of its actor. task.h says what users may await.
#ifndef TROUPE_ACTOR_MESSAGE_AWAIT_H_
#define TROUPE_ACTOR_MESSAGE_AWAIT_H_

#include <coroutine>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/message/cell.h"
#include "actor/message/envelope.h"
#include "actor/message/future.h"
#include "actor/message/task.h"

namespace troupe {

namespace internal {

template <typename R>
class AwaitSignal;

// Lives in the frame of the waiting coroutine, and is destroyed with the frame, whether or not an answer has come.
template <typename R>
class Awaiter {
 public:
  Awaiter() = default;
  Awaiter(const Awaiter&) = delete;

  // Called with the outcome, in the actor's turn.
  virtual void OnAnswer(Outcome<R> outcome) = 0;
  TurnCell& cell() { return run_->cell(); }

 protected:
  // Withdraws the question if it has no answer yet.
  ~Awaiter();
  // Waits for the outcome of `state`, as its asker.
  void Wait(TaskRun& run, std::coroutine_handle<> coroutine, FutureRef<R> state);
  void Resume();

  TaskRun* run_ = nullptr;
  std::coroutine_handle<> coroutine_;

 private:
  friend class AwaitSignal<R>;

  FutureRef<R> state_;
  AwaitSignal<R>* signal_ = nullptr;  // brings the answer; null when nothing is awaited
};

template <typename R>
class FutureAwaiter final : public Awaiter<R> {
 public:
  explicit FutureAwaiter(FutureRef<R> state) : state_(std::move(state)) {}

  bool await_ready() {
    outcome_ = state_->TakeIfReady();
    return outcome_.has_value();
  }
  template <typename Promise>
  void await_suspend(std::coroutine_handle<Promise> coroutine) {
    this->Wait(*coroutine.promise().run, coroutine, std::move(state_));
  }
  Outcome<R> await_resume() { return *std::move(outcome_); }

  void OnAnswer(Outcome<R> outcome) override {
    outcome_ = std::move(outcome);
    this->Resume();
  }

 private:
  FutureRef<R> state_;
  std::optional<Outcome<R>> outcome_;
};

// A tell after which its coroutine cannot just go on: it has found no room and waits for some, or it was refused, or it
// was the last of many in a row, and other actors are to have a turn.
class RoomWait final : public InBlocks, public Awaiter<void> {
 public:
  // `offered` is what `to` has said to the envelope. Takes the envelope if there was no room.
  RoomWait(const std::shared_ptr<Cell>& to, Cell::Offered offered, std::unique_ptr<Envelope>& envelope,
           Duration timeout);
  ~RoomWait();

  // Returns false if the coroutine must not suspend, because the tell was refused or would wait for its own actor; the
  // status says so.
  bool Begin(TaskRun& run, std::coroutine_handle<> coroutine);
  void OnAnswer(absl::Status outcome) override;
  absl::Status TakeStatus() { return std::move(status_); }

 private:
  // Returns false if the mailbox is still full.
  bool Offer();
  void AwaitRoom();
  // Stops waiting and delivers the message as a Tell does, so that the mailbox's policy decides what becomes of it.
  void GiveUp(const absl::Status& status);

  std::unique_ptr<Envelope> envelope_;
  const std::shared_ptr<Cell> to_;
  const Duration timeout_;
  Instant deadline_;
  absl::Status status_;
};

// The result of Address::TellWait. If there is room, it costs no more than a Tell.
class [[nodiscard]] RoomAwaiter {
 public:
  [[gnu::always_inline]] RoomAwaiter(const std::shared_ptr<Cell>& to, std::unique_ptr<Envelope>&& envelope,
                                     Duration timeout) {
    const Cell::Offered offered = to->Offer(envelope);
    if (offered != Cell::Offered::kTaken || --tells_left <= 0) [[unlikely]] {
      wait_.reset(new RoomWait(to, offered, envelope, timeout));
    }
  }
  [[gnu::always_inline]] ~RoomAwaiter() {}

  bool await_ready() const { return wait_ == nullptr; }
  template <typename Promise>
  bool await_suspend(std::coroutine_handle<Promise> coroutine) {
    return wait_->Begin(*coroutine.promise().run, coroutine);
  }
  absl::Status await_resume() { return wait_ == nullptr ? absl::OkStatus() : wait_->TakeStatus(); }

 private:
  std::unique_ptr<RoomWait> wait_;  // null if the coroutine just goes on
};

// The result of Context::Sleep.
class [[nodiscard]] SleepAwaiter final : public Awaiter<void> {
 public:
  SleepAwaiter(Executor& executor, Duration duration);

  bool await_ready() const { return false; }
  template <typename Promise>
  void await_suspend(std::coroutine_handle<Promise> coroutine) {
    Wait(*coroutine.promise().run, coroutine, std::move(state_));
  }
  void await_resume() const {}

  void OnAnswer(absl::Status) override { Resume(); }

 private:
  FutureRef<void> state_;
};

}  // namespace internal

template <typename R>
internal::FutureAwaiter<R> Future<R>::operator co_await() && {
  return internal::FutureAwaiter<R>(std::move(state_));
}

}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_AWAIT_H_
