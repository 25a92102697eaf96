// One timer of an actor, with the message that it sends.
#ifndef TROUPE_ACTOR_CELL_ACTOR_TIMER_H_
#define TROUPE_ACTOR_CELL_ACTOR_TIMER_H_

#include <concepts>
#include <cstdint>
#include <memory>
#include <utility>

#include "actor/base/time.h"
#include "actor/message/envelope.h"
#include "actor/message/handler_envelope.h"
#include "actor/timers/cron.h"
#include "actor/timers/deadline.h"

namespace troupe {

class LocalCell;
namespace internal {
class Timers;
}  // namespace internal

// The timer lies on the executor's wheel by itself, so it needs only one block of memory and its place in the
// TimerTable.
class ActorTimer : public Deadline {
 public:
  // Without a period or a cron clock the timer fires once.
  ActorTimer(Duration period, std::unique_ptr<CronClock> cron) : period_(period), cron_(std::move(cron)) {}

  // Makes the message of a tick, in the actor's turn. If `last` is true, moves the timer's message instead of copying
  // it.
  virtual std::unique_ptr<Envelope> MakeEnvelope(bool last) = 0;

  void Expire(const absl::Status& status) final;

 protected:
  ~ActorTimer() override = default;

 private:
  friend class internal::Timers;
  void OnUnreferenced() final { delete this; }

  // Set by Timers::Start.
  std::weak_ptr<LocalCell> cell_;
  TimerId id_ = 0;

  const Duration period_;
  const std::unique_ptr<CronClock> cron_;
};

struct DropReference {
  void operator()(Deadline* deadline) const { deadline->Unref(); }
};
using ActorTimerRef = std::unique_ptr<ActorTimer, DropReference>;

template <typename A, typename M>
requires Handles<A, M>
class ActorTimerOf final : public ActorTimer {
 public:
  ActorTimerOf(M message, Duration period, std::unique_ptr<CronClock> cron)
      : ActorTimer(period, std::move(cron)), message_(std::move(message)) {}

  std::unique_ptr<Envelope> MakeEnvelope(bool last) override {
    if constexpr (std::copy_constructible<M>) {
      if (!last) return internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(M(message_));
    }
    return internal::MakeAs<Envelope, HandlerEnvelope<A, M>>(std::move(message_));
  }

 private:
  M message_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_CELL_ACTOR_TIMER_H_
