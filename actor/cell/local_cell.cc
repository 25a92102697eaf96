#include "actor/cell/local_cell.h"

#include <glog/logging.h>

#include <algorithm>
#include <exception>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/base/caught_failure.h"
#include "actor/cell/actor_base.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/rare_state.h"
#include "actor/executor/outside_batch.h"
#include "actor/executor/this_worker.h"
#include "actor/executor/workers.h"

namespace troupe {
namespace {

// The number of messages that this thread handles until it times one. The thread counts them, not the actor, so that
// each message has the same chance. The number is random, so that it does not keep step with what an actor does
// regularly.
constinit thread_local uint32_t messages_to_sample = 64;

[[gnu::noinline]] uint32_t NextSample() {
  thread_local Random random(0);
  return 2 + static_cast<uint32_t>(random.Below(125));
}

MailboxQueue QueueOf(const Envelope& envelope) {
  return envelope.control ? MailboxQueue::kSystem : MailboxQueue::kUser;
}

// Whether all options but those for the mailbox are the defaults.
bool AreUsual(const SpawnOptions& options) {
  const SpawnOptions& usual = UsualOptions();
  return &options == &usual ||
         (options.on_failure == usual.on_failure && options.restart_limit == usual.restart_limit &&
          options.restart_backoff == usual.restart_backoff && options.decide == nullptr &&
          options.children == usual.children && options.children_limit == usual.children_limit &&
          options.dispatch.place() == nullptr);
}

}  // namespace

LocalCell::LocalCell(CellHost& host, ActorId id, LocalCell* parent, const SpawnOptions& options)
    : host_(host),
      id_(id),
      parent_id_(parent == nullptr ? ActorId{} : parent->id()),
      mailbox_(options.mailbox_capacity, options.overflow),
      placed_(options.dispatch.place() != nullptr),
      particulars_(AreUsual(options) ? nullptr : std::make_unique<SpawnOptions>(options)) {
  flags_.drops_oldest = options.overflow == Overflow::kDropOldest;
  flags_.traced = host.traces();
}

// The destructor is defined here, where ActorBase and the parts are complete types.
LocalCell::~LocalCell() = default;

// The executor of the actor's turns would not do: it may end with the actor, and an answer may be awaited for longer.
Executor& LocalCell::executor() {
  CHECK(alive() || CellHost::Exists(&host_))
      << "actor#" << id_.value << " was asked after its ActorSystem was destroyed";
  return host_.executor();
}

Executor& LocalCell::turn_executor() const { return placed_ ? *options().dispatch.place() : host_.executor(); }

void LocalCell::Refuse(absl::Status reason) {
  incarnation_ = 1;  // so that the first turn begins no incarnation
  Post([this, reason = std::move(reason)] {
    LOG(WARNING) << label() << " does not begin: " << reason.message();
    BeginStop(reason);
  });
  Start();
}

// The functions for other threads.

// There are three ways into the mailbox, and a sender tries the cheapest first. The first two return false, and do not
// take the item, if they are not open to this thread.

// The way for the worker that holds the actor.
[[gnu::always_inline]] inline bool LocalCell::PushHeld(MailboxItem* item, MailboxQueue queue) {
  OwnerLock* const lock = internal::this_worker.lock;
  if (holder() != lock || lock == nullptr) return false;
  // Under the lock nobody takes the actor from this worker; but a thief may have done so just before.
  return lock->TryAsOwner([&] { return holder() == lock && mailbox_.PushHeld(item, queue); });
}

// The way for a worker that finds the actor idle, and may give it its turn.
[[gnu::always_inline]] inline bool LocalCell::PushIdle(MailboxItem* item, MailboxQueue queue) {
  // The executor is looked up only if the actor is idle: if its system has ended, there may be none any more.
  if (!mailbox_.PushIdle(item, queue, [this] { return &turn_executor() == internal::this_worker.executor; }))
    return false;
  Workers::ScheduleHere(*this);
  return true;
}

// The way for any thread. After a push that wakes nobody, the cell must not be touched here: a child that tells its
// parent of its end has no reference to it, and the parent may be gone at once.
[[gnu::noinline]] Mailbox::PushResult LocalCell::PushToStack(std::unique_ptr<MailboxItem>& item, MailboxQueue queue,
                                                             bool may_drop) {
  const internal::ThisWorker& worker = internal::this_worker;
  const void* const held_by = holder();
  const size_t capacity = mailbox_.capacity();
  const Mailbox::PushResult result = mailbox_.Push(item, queue, may_drop);
  if (result.wake) {
    turn_executor().Schedule(*this);
  } else if (item == nullptr && worker.lock != nullptr && held_by != nullptr && held_by != worker.lock) {
    worker.crossings->Add(held_by);
  }
  if (OutsideBatch::IsOpen()) OutsideBatch::CountMessage(capacity);
  return result;
}

[[gnu::flatten]] bool LocalCell::Deliver(std::unique_ptr<Envelope> envelope) {
  Envelope* const raw = envelope.release();
  return PushHeld(raw, QueueOf(*raw)) || PushIdle(raw, QueueOf(*raw)) || DeliverByStack(raw);
}

[[gnu::noinline]] bool LocalCell::DeliverByStack(Envelope* envelope) {
  std::unique_ptr<MailboxItem> item(envelope);
  const Mailbox::PushResult result = PushToStack(item, QueueOf(*envelope), /*may_drop=*/true);
  if (item == nullptr) [[likely]] {
    return true;
  }
  const bool closed = result.outcome == Mailbox::PushResult::kClosed;
  Bury(closed ? DeadLetterReason::kTerminated : DeadLetterReason::kMailboxFull, static_cast<Envelope&>(*item));
  return !closed && mailbox_.overflow() != Overflow::kReject;
}

[[gnu::flatten]] Cell::Offered LocalCell::Offer(std::unique_ptr<Envelope>& envelope) {
  if (!PushHeld(envelope.get(), QueueOf(*envelope.get()))) return OfferUnheld(envelope);
  envelope.release();
  return Offered::kTaken;
}

[[gnu::noinline]] Cell::Offered LocalCell::OfferUnheld(std::unique_ptr<Envelope>& envelope) {
  Envelope* const raw = envelope.release();
  if (PushIdle(raw, QueueOf(*raw))) return Offered::kTaken;
  std::unique_ptr<MailboxItem> item(raw);
  const Mailbox::PushResult result = PushToStack(item, QueueOf(*raw), /*may_drop=*/false);
  if (item == nullptr) return Offered::kTaken;
  envelope.reset(static_cast<Envelope*>(item.release()));
  if (result.outcome == Mailbox::PushResult::kFull) return Offered::kFull;
  Bury(DeadLetterReason::kTerminated, *envelope);
  return Offered::kRefused;
}

[[gnu::flatten]] bool LocalCell::PostSignal(std::unique_ptr<Signal> signal) {
  Signal* const raw = signal.release();
  if (PushHeld(raw, MailboxQueue::kSystem) || PushIdle(raw, MailboxQueue::kSystem)) [[likely]] {
    return true;
  }
  std::unique_ptr<MailboxItem> item(raw);
  PushToStack(item, MailboxQueue::kSystem, /*may_drop=*/true);
  return item == nullptr;
}

void LocalCell::Stop() {
  Post([this] { BeginStop(absl::OkStatus()); });
}

// The turn.

namespace {

// Ends long turns, since other actors wait for the worker. Looks at the clock after 2 messages, after 4, and after each
// eighth, so that a turn of one message pays nothing, and a turn outlasts the limit by eight messages at most.
class TurnClock {
 public:
  explicit TurnClock(int max_messages) : max_messages_(max_messages), next_look_(std::min(2, max_messages)) {}

  // Whether the turn must end now that it has handled this many messages.
  bool IsOver(const LocalCell& cell, int handled) {
    if (handled < next_look_) [[likely]] {
      return false;
    }
    if (handled >= max_messages_) return true;
    next_look_ = std::min(handled + std::min(handled, 8), max_messages_);
    const int64_t now = cell.turn_executor().CoarseNow().nanos();
    if (handled == 2) begin_ = now;
    return now - begin_ >= kTurnLimitNanos;
  }

 private:
  static constexpr int64_t kTurnLimitNanos = 5'000'000;
  const int max_messages_;
  int next_look_;
  int64_t begin_ = 0;
};

}  // namespace

// The way of most messages: everything else is left to other functions, so that this one stays short.
[[gnu::flatten]] void LocalCell::RunTurn(int max_messages) {
  internal::turn_mark.Begin(id_.value);
  if (!flags_.none()) [[unlikely]] {
    return RunUnusualTurn(max_messages);
  }
  NoteWaiting(mailbox_.DepthInTurn());
  TurnClock clock(max_messages);
  int handled = 0;
  while (!clock.IsOver(*this, handled)) {
    MailboxItem* const item = mailbox_.PopAtHand().release();
    if (item == nullptr) {
      if (!LetGo()) return internal::turn_mark.End();
      SetHolder(internal::this_worker.lock);
      continue;
    }
    ++handled;
    if (IsPlain(*item)) [[likely]] {
      --messages_to_sample;
      Invoke(static_cast<Envelope*>(item));
      if (!flags_.none()) [[unlikely]] {
        return GoOnAfterMail(max_messages - handled);
      }
    } else {
      HandleItem(std::unique_ptr<MailboxItem>(item));
      if (!flags_.none()) return RunUnusualTurn(max_messages - handled);
    }
  }
  internal::turn_mark.End();
  if (LetGo()) turn_executor().Schedule(*this);
}

// Whether the item is a message with which a running actor has nothing to do but call its handler.
bool LocalCell::IsPlain(const MailboxItem& item) const {
  return !item.is_signal() && messages_to_sample > 1 && !Expired(static_cast<const Envelope&>(item));
}

// Does what HandleMail does after a handler, and then the rest of the turn.
[[gnu::noinline]] void LocalCell::GoOnAfterMail(int max_messages) {
  StopIfRequested();
  if (flags_.notes_activity) rare_->idle_timer().NoteActivity();
  RunUnusualTurn(max_messages);
}

void LocalCell::NoteWaiting(size_t waiting) {
  if (waiting > mailbox_high_mark_.load(std::memory_order_relaxed)) [[unlikely]] {
    mailbox_high_mark_.store(static_cast<uint32_t>(waiting), std::memory_order_relaxed);
  }
}

// Lets the actor go idle if nothing waits. Otherwise returns true.
bool LocalCell::LetGo() {
  if (senders_wait_) [[unlikely]] {
    TellSenders();
  }
  // Nobody else may hold the actor before the mailbox has let it go.
  SetHolder(nullptr);
  return mailbox_.EndOrdinaryTurn();
}

[[gnu::noinline]] void LocalCell::TellSenders() {
  rare_->room_waiters().TellIfHalfEmpty(mailbox_);
  senders_wait_ = !rare_->room_waiters().empty();
}

// Does what RunTurn does, for an actor with any of the flags.
[[gnu::noinline]] void LocalCell::RunUnusualTurn(int max_messages) {
  int handled = 0;
  if (incarnation_ == 0) {
    internal::turn_mark.Handling(nullptr);
    CreateIncarnation(/*after=*/0);
    ++handled;
  }
  NoteWaiting(mailbox_.depth());
  for (TurnClock clock(max_messages); alive() && !flags_.turn_ends && !clock.IsOver(*this, handled); ++handled) {
    std::unique_ptr<MailboxItem> item =
        flags_.streams_ready ? rare_->streams().NextBesideMailbox(takes_mail()) : mailbox_.Pop(takes_mail());
    if (item == nullptr) break;
    HandleItem(std::move(item));
  }
  internal::turn_mark.End();
  if (state_.load(std::memory_order_relaxed) == ActorState::kTerminated) {
    // No message comes any more, so this turn was the last one.
    turn_executor().Retire();
    std::shared_ptr<LocalCell> last = std::move(self_);
    return;
  }
  if (flags_.streams_ready) rare_->streams().ComeBack();
  flags_.turn_ends = false;
  if (senders_wait_) TellSenders();
  SetHolder(nullptr);
  if (mailbox_.EndTurn(takes_mail())) turn_executor().Schedule(*this);
}

[[gnu::noinline, gnu::flatten]] void LocalCell::HandleItem(std::unique_ptr<MailboxItem> item) {
  if (item->is_signal()) {
    internal::turn_mark.Handling(nullptr);
    static_cast<Signal&>(*item).Run(*this);
  } else {
    HandleMail(std::unique_ptr<Envelope>(static_cast<Envelope*>(item.release())));
  }
}

void LocalCell::HandleMail(std::unique_ptr<Envelope> envelope) {
  HandleEnvelope(std::move(envelope));
  if (flags_.notes_activity) [[unlikely]] {
    rare_->idle_timer().NoteActivity();
  }
}

bool LocalCell::Expired(const Envelope& envelope) const {
  if (envelope.deadline == Instant::Never()) [[likely]] {
    return false;
  }
  // The exact clock costs more, so it is read only near the deadline.
  if (turn_executor().CoarseNow().nanos() + Executor::kCoarseNanos < envelope.deadline.nanos()) return false;
  return turn_executor().Now() >= envelope.deadline;
}

void LocalCell::StopIfRequested() {
  if (flags_.stop_requested) [[unlikely]] {
    BeginRequestedStop();
  }
}

void LocalCell::HandleEnvelope(std::unique_ptr<Envelope> envelope) {
  if (--messages_to_sample == 0) [[unlikely]] {
    messages_to_sample = NextSample();
    return HandleTimed(std::move(envelope));
  }
  if (flags_.not_running) [[unlikely]] {
    return Defer(std::move(envelope));
  }
  if (Expired(*envelope)) return Bury(DeadLetterReason::kExpired, *envelope);
  if (flags_.traced) [[unlikely]] {
    InvokeTraced(envelope.release());
  } else {
    Invoke(envelope.release());
  }
  StopIfRequested();
}

// Takes the envelope, and calls its handler.
void LocalCell::Invoke(Envelope* envelope) {
  handled_.store(handled_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  bool destroyed = false;
  (void)RunGuarded([&] { destroyed = envelope->Invoke(*actor_, *this); });
  if (!destroyed) [[unlikely]] {
    AfterHandler(envelope);
  }
}

// The handler has failed, or may wait as a coroutine.
[[gnu::noinline]] void LocalCell::AfterHandler(Envelope* invoked) {
  std::unique_ptr<Envelope> envelope(invoked);
  if (failure_pending()) {
    FailHandler(std::move(envelope), TakeFailure());
  } else if (envelope->suspended) {
    rare().coroutines().Keep(std::move(envelope));
  }
}

[[gnu::noinline]] void LocalCell::Defer(std::unique_ptr<Envelope> envelope) {
  if (state_.load() == ActorState::kTerminated) return Bury(DeadLetterReason::kTerminated, *envelope);
  rare().Defer(std::move(envelope));
}

std::unique_ptr<Envelope> LocalCell::NextInBatch(const std::type_info& envelope_type) {
  auto wanted = [&](MailboxItem& item) { return typeid(item) == envelope_type; };
  while (true) {
    const bool replays = flags_.draining || (rare_ != nullptr && !rare_->replay().empty());
    std::unique_ptr<MailboxItem> item = replays ? rare_->replay().PopIf(wanted) : mailbox_.PopUserIf(wanted);
    if (item == nullptr) return nullptr;
    std::unique_ptr<Envelope> envelope(static_cast<Envelope*>(item.release()));
    if (Expired(*envelope)) {
      Bury(DeadLetterReason::kExpired, *envelope);
      continue;
    }
    handled_.store(handled_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    if (flags_.traced) TraceInBatch(*envelope);
    return envelope;
  }
}

void LocalCell::RunInIncarnation(uint64_t incarnation, absl::FunctionRef<void()> callback) {
  if (incarnation != incarnation_ || !running()) return;
  if (!RunGuarded(callback)) HandleFailure(TakeFailure());
  StopIfRequested();
}

[[gnu::noinline]] void LocalCell::KeepException() {
  rare().failures().KeepException(std::current_exception());
  Fail(internal::CaughtFailure());
}

void LocalCell::Fail(absl::Status status) {
  CHECK(!status.ok()) << "Fail needs a reason";
  failure_pending_ = true;
  rare().failures().KeepPending(std::move(status));
}

absl::Status LocalCell::TakeFailure() {
  if (!failure_pending_) return absl::OkStatus();
  failure_pending_ = false;
  return rare_->failures().TakePending();
}

[[gnu::noinline]] void LocalCell::BeginRequestedStop() {
  flags_.stop_requested = false;
  BeginStop(absl::OkStatus());
}

[[gnu::noinline]] internal::RareState& LocalCell::rare() {
  if (rare_ == nullptr) rare_ = std::make_unique<internal::RareState>(*this);
  return *rare_;
}

}  // namespace troupe
