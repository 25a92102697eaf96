// The view of an actor from outside: its figures, its label, and the notice of its end.
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/local_cell.h"
#include "actor/cell/rare_state.h"
#include "actor/metrics/actor_kind.h"

namespace troupe {

internal::ActorKind& LocalCell::type_kind() const { return host_.KindOf(type_slot(), actor_type()); }

std::string LocalCell::label() const {
  std::string name = particulars_.name();
  return name.empty() ? absl::StrCat(type_kind().name(), "#", id_.value) : name;
}

internal::Figures LocalCell::figures() const {
  return {.handled = handled_.load(std::memory_order_relaxed),
          .mailbox_high_mark = mailbox_high_mark_.load(std::memory_order_relaxed),
          .mailbox_depth = mailbox_.depth()};
}

void LocalCell::AddMetrics(internal::MetricsRows& rows) const { particulars_.AddTo(rows, type_kind(), figures()); }

ActorInfo LocalCell::Info() const {
  const internal::Figures figures = this->figures();
  return {.id = id_,
          .name = particulars_.name(),
          .type = type_kind().name(),
          .state = state_.load(),
          .parent = parent_id_,
          .mailbox_depth = figures.mailbox_depth,
          .mailbox_capacity = mailbox_.capacity(),
          .mailbox_high_mark = figures.mailbox_high_mark,
          .handled = figures.handled,
          .restarts = particulars_.restarts(),
          .last_failure = particulars_.last_failure()};
}

void LocalCell::HandleTimed(std::unique_ptr<Envelope> envelope) {
  const uint64_t handled = handled_.load(std::memory_order_relaxed);
  const Instant begin = turn_executor().Now();
  HandleEnvelope(std::move(envelope));
  if (handled_.load(std::memory_order_relaxed) == handled) return;  // the message was deferred or buried
  particulars_.RecordHandling(turn_executor().Now() - begin, type_kind());
}

void LocalCell::AddWatcher(std::shared_ptr<Cell> watcher) {
  if (Post([this, watcher] { rare().watchers().Add(watcher); })) return;
  watcher->NotifyTerminated(id_, particulars_.termination_reason());
}

void LocalCell::RemoveWatcher(ActorId watcher) {
  Post([this, watcher] { rare().watchers().Remove(watcher); });
}

void LocalCell::NotifyTerminated(ActorId who, absl::Status reason) {
  Post([this, who, reason = std::move(reason)] { rare().watches().OnTerminated(who, reason); });
}

}  // namespace troupe
