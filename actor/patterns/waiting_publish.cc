#include "actor/patterns/waiting_publish.h"

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"
#include "actor/timers/deadline.h"

namespace troupe::internal {

WaitingPublish::~WaitingPublish() {
  count_(delivered_, refused_ + timed_out_);
  if (timed_out_ == 0) {
    reply_(delivered_.load());
  } else {
    reply_(absl::DeadlineExceededError(absl::StrCat(timed_out_.load(), " of ", delivered_ + refused_ + timed_out_,
                                                    " subscribers had a full mailbox at the deadline")));
  }
}

bool WaitingPublish::Offer(Cell& to, std::unique_ptr<Envelope>& envelope) {
  const Cell::Offered offered = to.Offer(envelope);
  if (offered == Cell::Offered::kFull) return false;
  ++(offered == Cell::Offered::kTaken ? delivered_ : refused_);
  return true;
}

void WaitingPublish::Send(const std::shared_ptr<Cell>& to, std::unique_ptr<Envelope> envelope, Instant deadline) {
  if (Offer(*to, envelope)) return;
  auto [space, reply] = MakeFuture<void>(to->executor(), deadline);
  std::move(space).Then(
      [self = shared_from_this(), to, envelope = std::move(envelope), deadline](absl::Status waited) mutable {
        // Any other error means that the actor has terminated, which the next offer finds out.
        const bool over = absl::IsDeadlineExceeded(waited) || waited == Deadline::ExecutorEnded();
        if (!over) return self->Send(to, std::move(envelope), deadline);
        if (self->Offer(*to, envelope)) return;
        ++self->timed_out_;
        to->Deliver(std::move(envelope));  // the overflow policy decides which message is lost
      });
  to->AwaitRoom(std::move(reply));
}

}  // namespace troupe::internal
