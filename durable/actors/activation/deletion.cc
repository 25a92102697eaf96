#include "durable/actors/activation/deletion.h"

#include "cluster/app/call_error.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/request_outcomes.h"
#include "durable/actors/number_gaps.h"

namespace troupe::durable {
namespace {

absl::Status DeletedError(const std::string& actor, bool at_host = false) {
  if (at_host) return ApplicationFailure(absl::AbortedError(actor + " was deleted, which cancelled the turn"));
  return WithDelivery(ApplicationFailure(absl::AbortedError(actor + " was deleted")), CallError::NOT_DELIVERED);
}

void MarkDeleted(ActorRecord& record) {
  record.ClearSuspension();
  pb::ActorHead& head = record.mutable_head();
  head.set_deleting(true);
  head.clear_state();
  head.clear_run();
  head.clear_reminders();
  DropPendingOutcomes(head);
  DropJournal(head);
}

// A job that sends each step to itself would outlive its deletion. The mark makes duplicates of such messages, also of
// those whose delivery is in flight.
void DropSendsToSelf(ActorRecord& record, const ActorTime& now) {
  if (record.head().outbox().size() == 0) return;
  pb::ExpiringRow mark;
  mark.set_mark(record.head().outbox().last());
  *mark.mutable_written() = now.Stamp();
  record.Put(record.keys().Mark(record.name()), mark.SerializeAsString());
}

}  // namespace

void DropJournal(pb::ActorHead& head) {
  if (head.journal().last() == 0) return;
  // A projection would take new events for duplicates if their numbers began at 1 again.
  pb::ActorJournal& journal = *head.mutable_journal();
  if (!IsPurging(journal)) journal.set_purged(journal.truncated());
  journal.set_deleted(journal.last());
  journal.set_truncated(journal.last());
  journal.set_snapshot(journal.last());
}

void BeginSelfDeletion(ActorRecord& record) {
  MarkDeleted(record);
  pb::ActorHead& head = record.mutable_head();
  head.set_keeps_messages(true);
  if (head.has_overflow()) head.mutable_overflow()->set_cancelled_through(head.inbox().last());
}

std::optional<CallResult> Deletion::Accept(const pb::OwnerCall& call, const ActorTime& now) {
  ReceiptSearch receipt = FindReceipt(record_, call, now);
  if (!receipt.is_new()) return std::move(receipt.result);
  if (absl::Status admitted = record_.AdmitChange(/*adds_data=*/false); !admitted.ok()) return admitted;
  pb::TurnOutcome outcome;
  outcome.mutable_reply()->set_json(HoldsData(record_.head()) || !calls_.asks().empty() ? "true" : "false");
  StoreReceipt(record_, call, outcome, now);
  DropSendsToSelf(record_, now);
  Begin();
  return std::nullopt;
}

void Deletion::Begin() {
  begun_ = true;
  turns_.Reset();
  for (auto ask = calls_.asks().begin(); ask != calls_.asks().end();) {
    ask = calls_.Fail(ask, DeletedError(record_.name(), ask->at_host));
  }
  if (record_.head().has_run()) run_.BeginDeletion();
  if (!run_.has_withdrawals()) RemoveData();
}

void Deletion::RemoveData() {
  MarkDeleted(record_);
  run_.Forget();
}

bool Deletion::Advance(const ActorTime& now) {
  if (record_.head().run().deleting() && !run_.has_withdrawals()) RemoveData();
  const bool lists = record_.head().deleting() && EmptyQueues(now);
  PurgeJournal();
  return lists;
}

bool Deletion::awaits_outbox() const {
  // Without an overflow, the outcomes always fit.
  constexpr size_t kOutboxes = 4;
  return blocks_calls() && !record_.head().keeps_messages() && !inbox_.queue().empty() &&
         inbox_.queue().front().has_tag() &&
         record_.head().outbox().size() >= kOutboxes * record_.settings().queue_limit;
}

bool Deletion::EmptyInbox(const ActorTime& now) {
  while (!inbox_.queue().empty() && !record_.commits().full() && !awaits_outbox())
    inbox_.OnHandled(DeletedError(record_.name()), now);
  return inbox_.empty();
}

bool Deletion::EmptyQueues(const ActorTime& now) {
  const CommitQueue& commits = record_.commits();
  const bool inbox_is_done = record_.head().keeps_messages() ? inbox_.RemoveTicksAndOutcomes() : EmptyInbox(now);
  for (; !dead_letters_.empty() && !commits.full(); dead_letters_.pop_back()) record_.Delete(dead_letters_.back());
  if (!inbox_is_done || !dead_letters_.empty()) return false;
  if (record_.head().dead_letters() == 0) {
    record_.mutable_head().clear_deleting();
    record_.mutable_head().clear_keeps_messages();
    return false;
  }
  // The listing must see all earlier writes.
  return !commits.changed() && !std::exchange(listing_, true);
}

void Deletion::OnDeadLetters(std::vector<std::string> keys) {
  listing_ = false;
  dead_letters_ = std::move(keys);
  if (dead_letters_.empty()) record_.mutable_head().clear_dead_letters();
}

void Deletion::PurgeJournal() {
  while (!blocks_calls() && IsPurging(record_.head().journal()) && !record_.commits().full()) {
    pb::ActorJournal& journal = *record_.mutable_head().mutable_journal();
    journal.set_purged(SequenceAfter(journal.gaps(), journal.purged()));
    record_.Delete(record_.keys().Event(journal.purged()));
  }
  const pb::ActorHead& head = record_.head();
  if (head.journal().transient() && !head.has_run() && !IsPurging(head.journal()))
    record_.mutable_head().clear_journal();
}

}  // namespace troupe::durable
