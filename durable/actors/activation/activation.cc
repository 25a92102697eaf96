#include "durable/actors/activation/activation.h"

#include <glog/logging.h>

#include <algorithm>

#include "cluster/app/call_error.h"
#include "durable/actors/activation/reminders.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

// For the shard's clock, which may lag behind the wall clock.
constexpr Duration kRemovalMargin = absl::Seconds(5);

}  // namespace

void Activation::Load(LoadedActor actor, bool in_process) {
  record_.Load(std::move(actor.head), actor.version);
  inbox_.Load(std::move(actor.inbox), in_process);
  outbox_.Load(std::move(actor.outbox));
  effects_.set_events(std::move(actor.events));
  loaded_ = true;
}

absl::Status Activation::OnPage(const PageRead& read, std::vector<pb::QueuedMessage> messages) {
  if (IsInboxKey(read.prefix)) return inbox_.OnPage(std::move(messages));
  outbox_.requests().OnPage(std::move(messages));
  return absl::OkStatus();
}

void Activation::OnCommitted(uint64_t version) {
  record_.OnCommitted(version);
  inbox_.OnCommitted();
  outbox_.OnCommitted();
}

void Activation::Abort(const absl::Status& error, bool unknown) {
  record_.commits().Abort(error, unknown);
  calls_.FailAll(error);
}

Activation::Output Activation::Advance(const ActorTime& now, const ActorConditions& conditions) {
  Output output;
  if (!loaded_) return output;
  const DiskShortage& shortage = conditions.shortage;
  turns_.SetHosts(conditions.hosts);
  if (durable_) {
    record_.set_shortage(shortage);
    inbox_.AdvancePage();
    for (pb::QueuedMessage& outcome : outbox_.requests().Advance(now)) {
      FireReminders(record_, inbox_, outcome.deadline().time_ms(), now);
      inbox_.AddOutcome(std::move(outcome));
    }
    outbox_.set_congested(conditions.congested);
    if (shortage.refusal.ok()) effects_.OnDiskSpace();
    if (!shortage.total) outbox_.Advance(now, output.deliveries);
  }
  turns_.ApplyResults(now);
  output.tells.swap(record_.commits().ready_tells());
  if (!durable_) {
    // A turn for the old owner would replace the instance of the new one. Only tells cannot be retried there.
    const auto must_move = [&] {
      return conditions.deposed && !calls_.asks().empty() && calls_.asks().front().call.kind() == pb::OwnerCall::ASK;
    };
    while (!turns_.has_batch() && must_move()) {
      calls_.Fail(calls_.asks().begin(), Undelivered(CallError::HOST_UNAVAILABLE, record_.name() + " is moving"));
    }
    output.withdraws = must_move() || turns_.TakeWithdrawal();
    output.turns = turns_.NextBatch(now, /*checks_state=*/false);
    return output;
  }
  // A restore can leave a row that the head does not name. If it is this head that is stale, the commit is fenced.
  if (!shortage.total && woken_by_.value_or(0) != 0 && *woken_by_ != record_.head().due_ms()) {
    RowKey row(record_.keys().Due(*woken_by_), SystemKind::kActorDue);
    if (record_.commits().Find(row) == nullptr) record_.commits().Write(std::move(row), std::nullopt);
  }
  // Waiting for a host writes nothing. But a call must not pass a reminder that was due before it, such as a deadline.
  if (!record_.commits().full() && (!HostIsMissing() || calls_.has_arrivals())) {
    FireReminders(record_, inbox_, now.wall_ms, now);
  }
  calls_.Admit(inbox_, turns_, deletion_, now);
  output.drops_instance = deletion_.TakeBegun();
  output.withdraws = output.drops_instance || turns_.TakeWithdrawal();
  in_backlog_ = conditions.backlogged && turns_.idle() && !turns_.loads_rows() && calls_.asks().empty() &&
                InboxCanRun(now) && NeedsOnlyPlace();
  if (!deletion_.blocks_calls() && !in_backlog_) output.turns = turns_.NextBatch(now, woken_by_.has_value());
  if (!record_.commits().in_flight()) {
    output.lists_dead_letters = !shortage.total && deletion_.Advance(now);
    Commit(now, output);
  }
  if (std::optional<PageRead> page = inbox_.NextPage()) output.pages.push_back(*std::move(page));
  if (std::optional<PageRead> page = outbox_.requests().NextPage()) output.pages.push_back(*std::move(page));
  output.reads = record_.TakeReads();
  output.wake_ms = TakeWakeTime(now);
  return output;
}

bool Activation::InboxCanRun(const ActorTime& now) const {
  return InboxIsDue(now) && !effects_.inbox_postponed() && !turns_.backoff().waiting(now);
}

bool Activation::NeedsOnlyPlace() const {
  const pb::ActorQueue& inbox = record_.head().inbox();
  // A suspect that waits for its isolation must not hold up the others.
  return outbox_.queue().empty() && !deletion_.has_work() && !inbox.blocked() && inbox_.crashes() <= 1;
}

InboxStage Activation::stage(const ActorTime& now) const {
  if (in_backlog_) return InboxStage::kInBacklog;
  if (!InboxCanRun(now) || inbox_.crashes() > 1) return InboxStage::kNone;
  if (turns_.running()) return InboxStage::kRunning;
  // An actor that the backlog cannot hold back must not keep the others in there.
  return NeedsOnlyPlace() && calls_.asks().empty() ? InboxStage::kAwaitsPlace : InboxStage::kNone;
}

void Activation::CheckInvariants(const ActorTime& now) const {
  turns_.CheckInvariants();
  outbox_.requests().CheckInvariants(now);
  const pb::ActorHead& head = record_.head();
  const CommitQueue& commits = record_.commits();
  CHECK_EQ(head.inbox().size(), inbox_.queue().items().size() + head.overflow().messages());
  CHECK_EQ(head.outbox().size(), outbox_.queue().items().size());
  CHECK(inbox_.queue().empty() || inbox_.queue().items().rbegin()->first < inbox_.overflow().first());
  CHECK(!head.deleting() || (!head.has_state() && head.reminders().empty())) << "no turn runs during a deletion";
  CHECK(durable_ || (commits.idle() && inbox_.empty())) << "only a durable actor stores anything";
  CHECK(commits.idle() || commits.in_flight()) << "changes and replies wait only for a commit";
  if (!loaded_ || !commits.idle() || record_.shortage().total) return;
  CHECK((inbox_.empty() && outbox_.queue().empty()) || head.due_ms() != 0) << "a new owner finds all work";
  CHECK(!head.has_requests() || head.due_ms() != 0) << "a new owner finds all timeouts";
  CHECK(!in_backlog_ || head.due_ms() == kDueForPlace) << "a scan finds the backlog";
  const bool awaits_io = !turns_.idle() || record_.has_fetched() || inbox_.overflow().reading() || deletion_.has_work();
  CHECK(awaits_io || (calls_.empty() && (in_backlog_ || !InboxCanRun(now)))) << record_.name() << " has stalled";
}

bool Activation::UpdateDue(const ActorTime& now) {
  const CommitQueue& commits = record_.commits();
  const pb::ActorHead& head = record_.head();
  // The head of a deleted journal stays, with its numbers.
  const bool stays = head.journal().last() != 0;
  if (HoldsData(head) || head.has_requests() || head.has_outcomes() || deletion_.has_work()) {
    if (overdue(now) && waits_for_host(now) && !in_backlog_) return true;
    const int64_t inbox_retry = inbox_.paused(now) ? inbox_.queue().status().retry_ms() : 0;
    const bool has_work = InboxIsDue(now) || !outbox_.queue().empty() || deletion_.has_work();
    // The row of an actor that is at work does not move back and forth.
    const int64_t at_once = in_backlog_ || (NeedsOnlyPlace() && head.due_ms() != kDueNow) ? kDueForPlace : kDueNow;
    const int64_t timer = EarlierTime(NextReminder(head), outbox_.requests().due_ms());
    record_.SetDue(has_work ? at_once : EarlierTime(inbox_retry, timer));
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
    inbox_.OnCommitBegun();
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
  for (const int64_t timer : {inbox_.queue().status().retry_ms(), turns_.backoff().retry_ms(now), outbox_.retry_ms(),
                              outbox_.requests().due_ms()}) {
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
  const bool inbox_runs = (InboxCanRun(now) && !in_backlog_) || inbox_.overflow().reading();
  const bool outbox_runs = outbox_.active() && (record_.head().due_ms() == kDueNow || !record_.shortage().total);
  if (deletion_.has_work() || outbox_.requests().expiring()) return false;
  return loaded_ && calls_.empty() && turns_.idle() && !turns_.loads_rows() && record_.commits().idle() &&
         !inbox_runs && !outbox_runs;
}

size_t Activation::MemoryUsage() const {
  // A parsed message takes this much more than its bytes.
  constexpr size_t kParsedOverhead = 256;
  size_t bytes = sizeof(*this) + record_.head().ByteSizeLong() + kParsedOverhead;
  for (const MessageQueue* queue : {&inbox_.queue(), &outbox_.queue()}) {
    bytes += queue->bytes() + queue->items().size() * kParsedOverhead;
  }
  for (const actor::v1::Event& event : effects_.events()) bytes += event.protobuf().size() + kParsedOverhead;
  return bytes;
}

}  // namespace troupe::durable
