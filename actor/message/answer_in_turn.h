// Brings an answer, which may come on any thread, into a turn of the actor that waits for it.
#ifndef TROUPE_ACTOR_MESSAGE_ANSWER_IN_TURN_H_
#define TROUPE_ACTOR_MESSAGE_ANSWER_IN_TURN_H_

#include <coroutine>
#include <memory>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "actor/message/await.h"
#include "actor/message/cell.h"
#include "actor/message/future.h"

namespace troupe::internal {

// First waits for the answer, then carries it as an item of the actor's mailbox. Signal is the first base, because a
// mailbox needs an item's address to be the address of its block.
template <typename R>
class AnswerInTurn : public TurnCell::Signal, public Waiter<R> {
 public:
  using TurnCell::Signal::operator new;
  using TurnCell::Signal::operator delete;

  explicit AnswerInTurn(std::shared_ptr<TurnCell> cell) : cell_(std::move(cell)) {}

  void Answer(Outcome<R> outcome) final {
    outcome_ = std::move(outcome);
    // This object may be destroyed as soon as it is posted, so the cell is held by a local.
    const std::shared_ptr<TurnCell> cell = std::move(cell_);
    cell->PostSignal(std::unique_ptr<TurnCell::Signal>(this));
  }

 protected:
  Outcome<R> TakeOutcome() { return *std::move(outcome_); }

 private:
  std::shared_ptr<TurnCell> cell_;
  std::optional<Outcome<R>> outcome_;
};

// Brings an awaiter its answer, unless the awaiter has gone. Reads awaiter_ in the actor's turn only: a signal that is
// destroyed on another thread, because its actor has terminated, must not touch the awaiter.
template <typename R>
class AwaitSignal final : public AnswerInTurn<R> {
 public:
  explicit AwaitSignal(Awaiter<R>& awaiter) : AnswerInTurn<R>(awaiter.cell().Hold()), awaiter_(&awaiter) {}

  void Forget() { awaiter_ = nullptr; }
  void Run(TurnCell&) override {
    if (awaiter_ == nullptr) return;
    awaiter_->signal_ = nullptr;
    awaiter_->state_ = FutureRef<R>();
    awaiter_->OnAnswer(this->TakeOutcome());
  }

 private:
  Awaiter<R>* awaiter_;
};

template <typename R>
void Awaiter<R>::Wait(TaskRun& run, std::coroutine_handle<> coroutine, FutureRef<R> state) {
  run_ = &run;
  coroutine_ = coroutine;
  state_ = std::move(state);
  auto signal = MakeAs<Waiter<R>, AwaitSignal<R>>(*this);
  signal_ = static_cast<AwaitSignal<R>*>(signal.get());
  // Even an answer that is there already comes in a later turn, so *this outlives the call.
  state_->Then(std::move(signal));
}

template <typename R>
Awaiter<R>::~Awaiter() {
  if (signal_ == nullptr) return;
  signal_->Forget();
  state_->Cancel();
}

template <typename R>
void Awaiter<R>::Resume() {
  cell().Resume(*run_, coroutine_);
}

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_MESSAGE_ANSWER_IN_TURN_H_
