#include "durable/actors/activation/activation.h"

#include <algorithm>

#include "durable/actors/activation/reminders.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

// For the shard's clock, which may lag behind the wall clock.
constexpr Duration kRemovalMargin = absl::Seconds(5);

// 0 stands for never.
int64_t EarlierTime(int64_t a, int64_t b) { return a == 0 || b == 0 ? a + b : std::min(a, b); }

}  // namespace

void Activation::Load(LoadedActor actor, uint64_t host_state) {
  record_.Load(std::move(actor.head), actor.version);
  inbox_.Load(std::move(actor.inbox));
  outbox_.Load(std::move(actor.outbox));
  turns_.Load(std::move(actor.events), host_state);
  loaded_ = true;
}

void Activation::OnCommitted(uint64_t version) {
  record_.OnCommitted(version);
  outbox_.OnCommitted();
}

void Activation::Abort(const absl::Status& error, bool unknown) {
  record_.commits().Abort(error, unknown);
  calls_.FailAll(error);
}

Activation::Output Activation::Advance(const ActorTime& now, const DiskShortage& shortage, HostsVersion hosts) {
  Output output;
  if (!loaded_) return output;
  if (durable_) record_.set_shortage(shortage);
  turns_.SetHosts(hosts);
  turns_.ApplyResults(now);
  output.tells = turns_.TakeTells();
  if (!durable_) {
    output.turns = turns_.NextBatch(now);
    return output;
  }
  // A restore can leave a row that the head does not name. If it is this head that is stale, the commit is fenced.
  if (!shortage.total && woken_by_.value_or(0) != 0 && *woken_by_ != record_.head().due_ms()) {
    RowKey row(record_.keys().Due(*woken_by_), SystemKind::kActorDue);
    if (record_.commits().Find(row) == nullptr) record_.commits().Write(std::move(row), std::nullopt);
  }
  if (!shortage.total) outbox_.Advance(now, output.deliveries);
  if (!record_.commits().full() && !HostIsMissing()) FireReminders(record_, inbox_, now);
  calls_.Admit(inbox_, turns_, deletion_, now);
  output.drops_instance = deletion_.TakeBegun();
  if (woken_by_.has_value()) turns_.CheckSuspension();
  if (!deletion_.blocks_calls()) output.turns = turns_.NextBatch(now);
  if (!record_.commits().in_flight()) {
    output.lists_dead_letters = !shortage.total && deletion_.Advance(now);
    Commit(now, output);
  }
  output.reads = record_.TakeReads();
  output.wake_ms = TakeWakeTime(now);
  return output;
}

bool Activation::UpdateDue(const ActorTime& now) {
  const CommitQueue& commits = record_.commits();
  const pb::ActorHead& head = record_.head();
  // The head of a deleted journal stays, with its numbers.
  const bool stays = head.journal().last() != 0;
  if (HoldsData(head) || deletion_.has_work()) {
    if (overdue(now) && waits_for_host(now)) return true;
    const int64_t inbox_retry = inbox_.paused(now) ? inbox_.queue().status().retry_ms() : 0;
    const bool has_work = InboxIsDue(now) || !outbox_.queue().empty() || deletion_.has_work();
    record_.SetDue(has_work ? kDueNow : EarlierTime(inbox_retry, NextReminder(head)));
  } else if (stays && head.receipts().empty()) {
    record_.SetDue(0);
  } else if (commits.changed() || (commits.version() != 0 && !now.IsOlder(head.written(), kReceiptRetention))) {
    // The head stays for as long as its receipts.
    const int64_t removal = now.After(kReceiptRetention + kRemovalMargin);
    record_.SetDue(head.due_ms() > now.wall_ms ? std::min(head.due_ms(), removal) : removal);
  } else if (stays) {
    record_.mutable_head().clear_receipts();
    record_.SetDue(0);
  } else if (commits.version() != 0) {
    return false;
  }
  return true;
}

void Activation::Commit(const ActorTime& now, Output& output) {
  CommitQueue& commits = record_.commits();
  if ((commits.changed() || !record_.shortage().total) && !UpdateDue(now)) {
    output.commit = record_.BeginRemoval();
    return;
  }
  if (commits.changed()) {
    output.commit = record_.BeginCommit(now);
  } else if (commits.has_waiters()) {
    commits.BeginCheck();
    output.check = true;
  }
}

bool Activation::waits_for_host(const ActorTime& now) const {
  const int64_t reminder = NextReminder(record_.head());
  return HostIsMissing() && (InboxIsDue(now) || (reminder != 0 && reminder <= now.wall_ms));
}

int64_t Activation::NextTimer(const ActorTime& now) const {
  int64_t next = 0;
  for (const int64_t timer : {inbox_.queue().status().retry_ms(), turns_.backoff().retry_ms(now), outbox_.retry_ms()}) {
    if (timer > now.wall_ms) next = EarlierTime(next, timer);
  }
  // Also behind an overdue one, since each adds to the backlog.
  for (const pb::ActorReminder& reminder : record_.head().reminders()) {
    if (reminder.due_ms() > now.wall_ms) next = EarlierTime(next, reminder.due_ms());
  }
  return next;
}

int64_t Activation::TakeWakeTime(const ActorTime& now) {
  // A wake consumes the index's entry, and may come early if the wall clock was set back.
  const bool woken = std::exchange(woken_by_, std::nullopt).has_value();
  if (!overdue(now) || idle(now)) {
    reported_timer_ = 0;
    return woken && !overdue(now) ? record_.head().due_ms() : 0;
  }
  // While the index says "now", it does not have the timers. Advance is called again within kTurnTimeout.
  const int64_t timer = NextTimer(now);
  if (timer > now.After(kTurnTimeout)) return 0;
  return std::exchange(reported_timer_, timer) != timer || woken ? timer : 0;
}

bool Activation::idle(const ActorTime& now) const {
  const bool inbox_runs = InboxIsDue(now) && !turns_.inbox_postponed() && !turns_.backoff().waiting(now);
  const bool outbox_runs = outbox_.active() && (record_.head().due_ms() == kDueNow || !record_.shortage().total);
  if (deletion_.has_work()) return false;
  return loaded_ && calls_.empty() && !turns_.busy() && !turns_.loads_rows() && record_.commits().idle() &&
         !inbox_runs && !outbox_runs;
}

size_t Activation::MemoryUsage() const {
  // A parsed message takes this much more than its bytes.
  constexpr size_t kParsedOverhead = 256;
  size_t bytes = sizeof(*this) + record_.head().ByteSizeLong() + kParsedOverhead;
  for (const MessageQueue* queue : {&inbox_.queue(), &outbox_.queue()}) {
    bytes += queue->bytes() + queue->items().size() * kParsedOverhead;
  }
  for (const actor::v1::Event& event : turns_.events()) bytes += event.protobuf().size() + kParsedOverhead;
  return bytes;
}

}  // namespace troupe::durable
