#include "actor/message/await.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/message/answer_in_turn.h"
#include "actor/message/dead_letter.h"

namespace troupe::internal {
namespace {

absl::Status OfferRefused(const Cell& to) {
  return to.alive() ? absl::UnavailableError(absl::StrCat(to.label(), " cannot be reached, or not with this message"))
                    : DeadLetterStatus(DeadLetterReason::kTerminated, to.label());
}

}  // namespace

RoomWait::RoomWait(const std::shared_ptr<Cell>& to, Cell::Offered offered, std::unique_ptr<Envelope>& envelope,
                   Duration timeout)
    : to_(to), timeout_(timeout) {
  if (offered == Cell::Offered::kFull) envelope_ = std::move(envelope);
  if (offered == Cell::Offered::kRefused) status_ = OfferRefused(*to);
}

RoomWait::~RoomWait() = default;

bool RoomWait::Offer() {
  const Cell::Offered offered = to_->Offer(envelope_);
  if (offered == Cell::Offered::kRefused) status_ = OfferRefused(*to_);
  return offered != Cell::Offered::kFull;
}

bool RoomWait::Begin(TaskRun& run, std::coroutine_handle<> coroutine) {
  if (!status_.ok()) return false;
  run_ = &run;
  coroutine_ = coroutine;
  if (envelope_ == nullptr) {
    cell().EndTurnSoon();
    auto* resolved = new FutureState<void>();
    resolved->Resolve(absl::OkStatus());
    Wait(run, coroutine, FutureRef<void>(resolved));
    return true;
  }
  if (coroutine_of == to_.get()) {
    GiveUp(
        absl::FailedPreconditionError(absl::StrCat("a coroutine of ", to_->label(),
                                                   " cannot wait for space in the mailbox of its own actor, which is "
                                                   "not re-entrant")));
    return false;
  }
  deadline_ = to_->executor().DeadlineIn(timeout_);
  AwaitRoom();
  return true;
}

void RoomWait::AwaitRoom() {
  auto* state = new FutureState<void>(/*refs=*/2);
  state->SetDeadline(to_->executor(), deadline_);
  Reply<void> room{FutureRef<void>(state)};
  Wait(*run_, coroutine_, FutureRef<void>(state));
  to_->AwaitRoom(std::move(room));
}

void RoomWait::OnAnswer(absl::Status outcome) {
  if (envelope_ == nullptr) return Resume();
  if (absl::IsDeadlineExceeded(outcome)) {
    GiveUp(
        absl::DeadlineExceededError(absl::StrCat("no space in the mailbox of ", to_->label(), " before the deadline")));
  } else if (!Offer()) {
    return AwaitRoom();
  }
  Resume();
}

void RoomWait::GiveUp(const absl::Status& status) {
  if (!to_->Deliver(std::move(envelope_))) status_ = status;
}

SleepAwaiter::SleepAwaiter(Executor& executor, Duration duration) : state_(new FutureState<void>()) {
  state_->SetDeadline(executor, executor.DeadlineIn(duration));
}

}  // namespace troupe::internal
