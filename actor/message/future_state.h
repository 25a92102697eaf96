// FutureState: the state that the two ends of one answer share (future.h).
#ifndef TROUPE_ACTOR_MESSAGE_FUTURE_STATE_H_
#define TROUPE_ACTOR_MESSAGE_FUTURE_STATE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/block_allocator.h"
#include "actor/base/callback_guard.h"
#include "actor/base/time.h"
#include "actor/executor/executor.h"
#include "actor/executor/home_process.h"

namespace troupe {

// The end of an ask: the result, or the reason why there is none.
template <typename R>
using Outcome =
    std::conditional_t<std::is_void_v<R>, absl::Status, absl::StatusOr<std::conditional_t<std::is_void_v<R>, int, R>>>;

namespace internal {
template <typename O>
struct ResultInOutcome;
template <>
struct ResultInOutcome<absl::Status> {
  using Type = void;
};
template <typename R>
struct ResultInOutcome<absl::StatusOr<R>> {
  using Type = R;
};
template <typename O>
using ResultIn = typename ResultInOutcome<O>::Type;
}  // namespace internal

namespace internal {

// A callback that is called once with the outcome.
template <typename R>
class Waiter : public InBlocks {
 public:
  virtual ~Waiter() = default;
  // Answers and deletes this object.
  virtual void Answer(Outcome<R> outcome) = 0;
};

extern constinit CallbackGuard then_guard;

template <typename R, typename F>
class WaiterOf final : public Waiter<R> {
 public:
  explicit WaiterOf(F callback) : callback_(std::move(callback)) {}
  void Answer(Outcome<R> outcome) override {
    std::unique_ptr<Waiter<R>> self(this);
    then_guard.Run([&] { callback_(std::move(outcome)); });
  }

 private:
  F callback_;
};

// Waits until one of `bits` is set: busily for a moment, since most answers come soon, then asleep. Sets `asleep`
// before it sleeps; a thread that sets one of the bits and finds `asleep` set must call WakeWaiters.
void WaitForBits(std::atomic<uint32_t>& word, uint32_t bits, uint32_t asleep);
void WakeWaiters(std::atomic<uint32_t>& word);

// OK, or the reason why this thread would wait for ever for an answer that was asked for in the process `home`.
absl::Status CheckAnswerCanCome(HomeProcess home);

// The place where the answer, the deadline and the asker meet; the first to resolve the state wins. One word of flags
// holds what has happened, so that answering an actor that already waits costs one atomic exchange.
template <typename R>
class FutureState final : public Deadline {
 public:
  using Deadline::Deadline;

  // Arms the deadline. Must be called before the state is shared.
  void SetDeadline(Executor& executor, Instant deadline) {
    executor_ = &executor;
    deadline_ = deadline;
    executor.Arm(*this, deadline);
  }
  Instant deadline() const { return deadline_; }
  bool resolved() const { return (flags_.load(std::memory_order_relaxed) & kResolved) != 0; }

  void Expire(const absl::Status& status) override { Resolve(status); }

  void Resolve(Outcome<R> outcome) {
    const uint32_t before = flags_.fetch_or(kResolved, std::memory_order_acq_rel);
    if ((before & kResolved) != 0) return;
    // The executor is not touched after this line, so that an answer may outlive it.
    if (executor_ != nullptr) executor_->Disarm(*this);
    if ((before & kWaiter) != 0) return waiter_.release()->Answer(std::move(outcome));
    outcome_ = std::move(outcome);
    const uint32_t meanwhile = flags_.fetch_or(kReady, std::memory_order_acq_rel);
    if ((meanwhile & kWaiter) != 0) return waiter_.release()->Answer(*std::move(outcome_));
    if ((meanwhile & kAsleep) != 0) WakeWaiters(flags_);
  }

  // The answering end has gone without an answer.
  void Abandon() {
    if (flags_.fetch_or(kAbandoned, std::memory_order_acq_rel) < kHeldOnce) ResolveAbandoned();
  }

  // Withdraws the asker's Then callback. It is destroyed here, or by the thread that is already answering it.
  void Cancel() {
    if ((flags_.fetch_or(kResolved, std::memory_order_acq_rel) & kResolved) != 0) return;
    if (executor_ != nullptr) executor_->Disarm(*this);
    waiter_.reset();
  }

  // While a handler holds the state, a Reply that is destroyed is not yet an answer, since it may be destroyed because
  // the handler fails. Several handlers hold the state of a question that was passed on.
  void Hold() { flags_.fetch_add(kHeldOnce, std::memory_order_acq_rel); }
  // Called when a handler has ended, with its failure or OK.
  void Release(const absl::Status& failure) {
    const uint32_t before = flags_.fetch_sub(kHeldOnce, std::memory_order_acq_rel);
    if (!failure.ok()) {
      Resolve(failure);
    } else if ((before & kAbandoned) != 0 && before < 2 * kHeldOnce) {
      ResolveAbandoned();
    }
  }

  Outcome<R> Wait() {
    if (!resolved()) {
      if (absl::Status hopeless = CheckAnswerCanCome(home_); !hopeless.ok()) Resolve(std::move(hopeless));
    }
    WaitForBits(flags_, kReady, kAsleep);
    return *std::move(outcome_);
  }
  // Takes the outcome; the asker may call this once. Empty if the outcome is not there yet.
  std::optional<Outcome<R>> TakeIfReady() {
    if ((flags_.load(std::memory_order_acquire) & kReady) == 0) return std::nullopt;
    return std::move(outcome_);
  }

  void Then(std::unique_ptr<Waiter<R>> waiter) {
    waiter_ = std::move(waiter);
    const uint32_t before = flags_.fetch_or(kWaiter, std::memory_order_acq_rel);
    // If the outcome is not there yet, the thread that resolves the state will find the waiter.
    if ((before & kReady) != 0) waiter_.release()->Answer(*std::move(outcome_));
  }

 private:
  static constexpr uint32_t kResolved = 1;  // the outcome is decided, and no other will be taken
  static constexpr uint32_t kReady = 2;     // the outcome is in outcome_
  static constexpr uint32_t kWaiter = 4;    // waiter_ is set
  static constexpr uint32_t kAbandoned = 8;
  static constexpr uint32_t kAsleep = 16;    // the asker's thread sleeps and must be notified
  static constexpr uint32_t kHeldOnce = 32;  // the bits from here up count the handlers that hold the state

  void ResolveAbandoned() {
    Resolve(absl::UnknownError("the actor stopped or dropped the reply; what it did before is unknown"));
  }
  void OnUnreferenced() override {
    if ((flags_.load(std::memory_order_acquire) & kResolved) == 0 && executor_ != nullptr) executor_->Disarm(*this);
    delete this;
  }

  // Fixed once SetDeadline has returned.
  Executor* executor_ = nullptr;
  Instant deadline_ = Instant::Never();

  const HomeProcess home_;
  std::atomic<uint32_t> flags_{0};
  // Belongs to the thread that resolves the state until kReady, then to the asker.
  std::optional<Outcome<R>> outcome_;
  // Belongs to the asker until kWaiter, then to the thread that resolves the state.
  std::unique_ptr<Waiter<R>> waiter_;
};

// A counted reference to a FutureState.
template <typename R>
class FutureRef {
 public:
  FutureRef() = default;
  // Adopts a reference that `state` counts already.
  explicit FutureRef(FutureState<R>* state) : state_(state) {}
  FutureRef(const FutureRef& other) : state_(other.state_) {
    if (state_ != nullptr) state_->Ref();
  }
  FutureRef(FutureRef&& other) noexcept : state_(std::exchange(other.state_, nullptr)) {}
  FutureRef& operator=(FutureRef other) noexcept {
    std::swap(state_, other.state_);
    return *this;
  }
  ~FutureRef() {
    if (state_ != nullptr) state_->Unref();
  }

  FutureState<R>* operator->() const { return state_; }
  explicit operator bool() const { return state_ != nullptr; }

 private:
  FutureState<R>* state_ = nullptr;
};

}  // namespace internal
}  // namespace troupe

#endif  // TROUPE_ACTOR_MESSAGE_FUTURE_STATE_H_
