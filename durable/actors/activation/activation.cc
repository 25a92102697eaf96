#include "durable/actors/activation/activation.h"

#include <glog/logging.h>

#include <algorithm>

#include "cluster/app/call_error.h"
#include "durable/actors/activation/reminders.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

// A head is removed only once both clocks agree that its receipts have expired. This margin allows for the shard's
// clock, which may lag behind the wall clock.
constexpr Duration kRemovalMargin = absl::Seconds(5);
// A parsed message takes this much more than its bytes.
constexpr size_t kParsedOverhead = 256;

}  // namespace

absl::Status Activation::Load(LoadedActor actor, bool in_process) {
  record_.Load(std::move(actor.head), actor.version);
  inbox_.Load(std::move(actor.inbox), in_process);
  outbox_.Load(std::move(actor.outbox));
  if (!record_.head().has_run()) {
    effects_.set_events(std::move(actor.events));
  } else if (absl::Status parsed = run_.Load(actor.events); !parsed.ok()) {
    return parsed;
  }
  loaded_ = true;
  return absl::OkStatus();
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
  turns_.SetHosts(conditions.hosts);
  if (durable_) AdvanceQueues(now, conditions, output);
  turns_.ApplyResults(now);
  output.tells.swap(record_.commits().ready_tells());
  if (!durable_) {
    AdvanceNonDurable(now, conditions, output);
    return output;
  }
  if (!conditions.shortage.total) DeleteStrayDueRow();
  turns_.CancelWithdrawn(now);
  AdvanceRun();
  AdmitCalls(now);
  StartTurns(now, conditions, output);
  // One commit is in flight at a time. Meanwhile the changes of all the steps above collect for the next one.
  if (!record_.commits().in_flight()) {
    if (!conditions.shortage.total) output.lists_dead_letters = deletion_.Advance(now);
    output.holds_commit = run_.HoldsCommit(turns_.has_batch());
    if (!output.holds_commit) Commit(now, output);
  }
  holds_commit_ = output.holds_commit;
  RequestReads(output);
  output.wake_ms = TakeWakeTime(now);
  return output;
}

void Activation::AdvanceQueues(const ActorTime& now, const ActorConditions& conditions, Output& output) {
  const DiskShortage& shortage = conditions.shortage;
  record_.set_shortage(shortage);
  record_.set_number_floor(conditions.number_floor);
  run_.SetConditions(now, conditions.workflow_keep_ms);
  inbox_.AdvancePage();
  for (pb::QueuedMessage& outcome : outbox_.requests().Advance(now)) {
    // A request's timeout must not pass a reminder that was due before it.
    FireReminders(record_, inbox_, outcome.deadline().time_ms(), now);
    inbox_.AddOutcome(std::move(outcome));
  }
  outbox_.set_congested(conditions.congested);
  if (shortage.refusal.ok()) effects_.OnDiskSpace();
  // The outbox deletes the rows of delivered messages, and even that cannot be committed without the disk reserve.
  if (shortage.total) return;
  while (std::optional<pb::QueuedMessage> outcome = outbox_.TakeDirectOutcome()) {
    outcome->set_sent_ms(now.wall_ms);
    inbox_.AddOutcome(*std::move(outcome));
    run_.BeginHold();
  }
  outbox_.Advance(now, output.deliveries, output.attempts);
}

void Activation::AdvanceRun() {
  if (!turns_.has_batch() && run_.Adopt()) {
    turns_.Reset();
    // These have waited for a turn. Their routers send them again, and the run then answers them.
    while (!calls_.asks().empty()) {
      calls_.Fail(calls_.asks().begin(), Undelivered(CallError::HOST_UNAVAILABLE, record_.name() + " is moving"));
    }
  }
  run_.Advance();
}

void Activation::AdvanceNonDurable(const ActorTime& now, const ActorConditions& conditions, Output& output) {
  // A turn for a deposed owner would replace the instance of the new owner, so asks fail and are retried there. Tells
  // are acknowledged already and cannot be retried, so they still run here.
  const auto must_move = [&] {
    return conditions.deposed && !calls_.asks().empty() && calls_.asks().front().call.kind() == pb::OwnerCall::ASK;
  };
  // An ask that a host has may be running, so it must not be retried before its batch has been withdrawn.
  while (!turns_.has_batch() && must_move()) {
    calls_.Fail(calls_.asks().begin(), Undelivered(CallError::HOST_UNAVAILABLE, record_.name() + " is moving"));
  }
  output.withdraws = must_move() || turns_.TakeWithdrawal();
  output.turns = turns_.NextBatch(now, /*checks_state=*/false);
}

// A restore can leave a row in the due index that the head does not name, and no other step would delete that row. If
// it is this head that is stale, the commit is fenced, so a valid row is never lost.
void Activation::DeleteStrayDueRow() {
  const int64_t row_ms = woken_by_.value_or(0);
  if (row_ms == 0 || row_ms == record_.head().due_ms()) return;
  RowKey row(record_.keys().Due(row_ms), SystemKind::kActorDue);
  if (record_.commits().Find(row) == nullptr) record_.commits().Write(std::move(row), std::nullopt);
}

void Activation::AdmitCalls(const ActorTime& now) {
  // Without a host, reminders do not fire, so that waiting writes nothing. But a call must not pass a reminder that was
  // due before it, such as a deadline.
  if (!record_.commits().full() && (!HostIsMissing() || calls_.has_arrivals())) {
    FireReminders(record_, inbox_, now.wall_ms, now);
  }
  calls_.Admit(inbox_, turns_, deletion_, run_, now);
  turns_.CancelWithdrawn(now);
}

void Activation::StartTurns(const ActorTime& now, const ActorConditions& conditions, Output& output) {
  output.drops_instance = deletion_.TakeBegun();
  output.withdraws = output.drops_instance || turns_.TakeWithdrawal();
  // The driver may unload an actor in the backlog, so only one with no turn and no ask in progress can go there.
  const bool can_wait = turns_.idle() && !turns_.loads_rows() && calls_.asks().empty() && InboxCanRun(now);
  in_backlog_ = conditions.backlogged && can_wait && NeedsOnlyPlace();
  // An actor that keeps sending would never go to the backlog, and each turn could add to its outbox. Deliveries need
  // no turn, so this wait ends. Messages that wait for a retry do not prolong it.
  delivers_first_ = conditions.short_of_memory && can_wait && outbox_.has_deliveries() && !conditions.shortage.total;
  if (deletion_.blocks_calls() || in_backlog_ || delivers_first_ || run_.has_stored_messages()) return;
  output.turns = turns_.NextBatch(now, /*checks_state=*/woken_by_.has_value());
}

void Activation::RequestReads(Output& output) {
  if (std::optional<PageRead> page = inbox_.NextPage()) output.pages.push_back(*std::move(page));
  if (std::optional<PageRead> page = outbox_.requests().NextPage()) output.pages.push_back(*std::move(page));
  output.reads = record_.TakeReads();
}

bool Activation::InboxCanRun(const ActorTime& now) const {
  return InboxIsDue(now) && !effects_.inbox_postponed() && !turns_.backoff().waiting(now);
}

bool Activation::NeedsOnlyPlace() const {
  const pb::ActorQueue& inbox = record_.head().inbox();
  // An owner counts a blocked inbox only once it has loaded the actor (ShardCensus). If that actor were in the backlog,
  // a new owner would not report it until the actor's turn came.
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
  run_.CheckInvariants();
  const pb::ActorHead& head = record_.head();
  const CommitQueue& commits = record_.commits();
  CHECK_EQ(head.inbox().size(), inbox_.queue().items().size() + head.overflow().messages());
  CHECK_EQ(head.outbox().size(), outbox_.queue().items().size());
  CHECK(inbox_.queue().empty() || inbox_.queue().items().rbegin()->first < inbox_.overflow().first());
  CHECK(!head.deleting() || (!head.has_state() && head.reminders().empty())) << "no turn runs during a deletion";
  CHECK(durable_ || (commits.idle() && inbox_.empty())) << "only a durable actor stores anything";
  CHECK(!in_backlog_ || turns_.idle()) << "an actor in the backlog has no batch";
  CHECK(commits.idle() || commits.in_flight() || holds_commit_) << "changes and replies wait only for a commit";
  if (!loaded_ || !commits.idle() || record_.shortage().total) return;
  CHECK((inbox_.empty() && outbox_.queue().empty()) || head.due_ms() != 0) << "a new owner finds all work";
  CHECK(!head.has_requests() || head.due_ms() != 0) << "a new owner finds all timeouts";
  CHECK(!in_backlog_ || head.due_ms() == kDueForPlace) << "a scan finds the backlog";
  const bool awaits_io = !turns_.idle() || record_.has_fetched() || inbox_.overflow().reading() ||
                         deletion_.has_work() || (delivers_first_ && outbox_.delivering());
  CHECK(awaits_io || (calls_.empty() && (in_backlog_ || !InboxCanRun(now)))) << record_.name() << " has stalled";
}

bool Activation::UpdateDue(const ActorTime& now) {
  const CommitQueue& commits = record_.commits();
  const pb::ActorHead& head = record_.head();
  if (HoldsData(head) || head.has_requests() || head.has_outcomes() || deletion_.has_work()) {
    // Waiting for a host writes nothing. The row is overdue, so the scan after a change of hosts finds it as it is.
    const bool row_stays = overdue(now) && waits_for_host(now) && !in_backlog_;
    if (!row_stays) record_.SetDue(NextDueTime(now));
    return true;
  }

  // The actor is empty, and its head stays only for as long as its receipts, which answer retries. But the head of a
  // deleted journal stays for good, so that the journal's sequence numbers are never used again.
  const bool had_journal = head.journal().last() != 0;
  const bool is_stored = commits.version() != 0;
  if (had_journal && head.receipts().empty()) {
    record_.SetDue(0);
    return true;
  }
  if (commits.changed() || (is_stored && !now.IsOlder(head.written(), kReceiptRetention))) {
    // Receipts may still be needed. A row that is due earlier serves as well, since its wake leads here again.
    const int64_t removal = now.After(kReceiptRetention + kRemovalMargin);
    record_.SetDue(head.due_ms() > now.wall_ms ? std::min(head.due_ms(), removal) : removal);
    return true;
  }
  // All receipts have expired.
  if (had_journal) {
    record_.mutable_head().clear_receipts();
    record_.SetDue(0);
    return true;
  }
  return !is_stored;
}

int64_t Activation::NextDueTime(const ActorTime& now) const {
  const pb::ActorHead& head = record_.head();
  if (InboxIsDue(now) || !outbox_.queue().empty() || deletion_.has_work()) {
    if (in_backlog_) return kDueForPlace;
    // A row at kDueNow stays there, or the row of an actor that is at work would move back and forth.
    return NeedsOnlyPlace() && head.due_ms() != kDueNow ? kDueForPlace : kDueNow;
  }
  const int64_t inbox_retry = inbox_.paused(now) ? inbox_.queue().status().retry_ms() : 0;
  const int64_t timer = EarlierTime(NextReminder(head), outbox_.requests().due_ms());
  return EarlierTime(EarlierTime(inbox_retry, head.run().due_ms()), timer);
}

void Activation::Commit(const ActorTime& now, Output& output) {
  CommitQueue& commits = record_.commits();
  CHECK(!commits.in_flight()) << "each commit is fenced by the version that the one before it has written";
  // Without the disk reserve every commit is refused, and fails the reads that wait for it. So the due index alone must
  // not cause one.
  const bool may_write = commits.changed() || !record_.shortage().total;
  if (may_write && !UpdateDue(now)) {
    output.commit = record_.BeginRemoval();
    return;
  }
  if (commits.changed()) {
    inbox_.OnCommitBegun();
    output.commit = record_.BeginCommit(now);
  } else if (commits.has_waiters()) {
    // Replies that have changed nothing still need proof that no other owner has changed the actor meanwhile.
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
                              outbox_.requests().due_ms(), record_.head().run().due_ms()}) {
    if (timer > now.wall_ms) next = EarlierTime(next, timer);
  }
  // The reminders behind an overdue one count too, since each adds to the waiting work.
  for (const pb::ActorReminder& reminder : record_.head().reminders()) {
    if (reminder.due_ms() > now.wall_ms) next = EarlierTime(next, reminder.due_ms());
  }
  return next;
}

int64_t Activation::TakeWakeTime(const ActorTime& now) {
  // A wake consumes the driver's entry for the row, and may come early if the wall clock was set back. The row's time
  // must then be reported again, or the actor would miss it.
  const bool woken = std::exchange(woken_by_, std::nullopt).has_value();
  if (!overdue(now) || idle(now)) {
    reported_timer_ = 0;
    return woken && !overdue(now) ? record_.head().due_ms() : 0;
  }
  // The row of a busy actor is overdue, so the index does not have the actor's timers. A distant timer can be reported
  // later, because Advance is called again within kTurnTimeout.
  const int64_t timer = NextTimer(now);
  if (timer > now.After(kTurnTimeout)) return 0;
  const bool is_new = timer != reported_timer_;
  reported_timer_ = timer;
  return is_new || woken ? timer : 0;
}

bool Activation::idle(const ActorTime& now) const {
  const bool inbox_runs = (InboxCanRun(now) && !in_backlog_) || inbox_.overflow().reading();
  if (deletion_.has_work() || outbox_.requests().expiring()) return false;
  return loaded_ && calls_.empty() && turns_.idle() && !turns_.loads_rows() && record_.commits().idle() &&
         !inbox_runs && !outbox_.active();
}

size_t Activation::MemoryUsage() const {
  return sizeof(*this) + record_.head().ByteSizeLong() + kParsedOverhead + BytesOfRows();
}

size_t Activation::BacklogMemoryUsage() const {
  if (inbox_.empty() && outbox_.queue().empty()) return 0;
  const size_t data = record_.head().state().protobuf().size() + BytesOfRows();
  return sizeof(*this) + (turns_.has_batch() ? 2 * data : data);
}

size_t Activation::BytesOfRows() const {
  size_t bytes = run_.MemoryUsage();
  for (const MessageQueue* queue : {&inbox_.queue(), &outbox_.queue()}) {
    bytes += queue->bytes() + queue->items().size() * kParsedOverhead;
  }
  for (const actor::v1::Event& event : effects_.events()) bytes += event.protobuf().size() + kParsedOverhead;
  return bytes;
}

}  // namespace troupe::durable
