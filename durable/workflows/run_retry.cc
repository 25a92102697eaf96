// The part of RunMachine that continues a failed run.
#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/workflows/run_machine.h"
#include "durable/workflows/run_names.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

// The last call or child, if that compensates. It may have undone any call before it.
const pb::RunRecord::Made* FinalCompensationOf(const RunLog& log) {
  const auto last_call = std::find_if(log.entries().rbegin(), log.entries().rend(),
                                      [](const RunLog::Entry& entry) { return SendsRequest(entry.made->kind()); });
  return last_call != log.entries().rend() && last_call->made->compensates() ? last_call->made : nullptr;
}

}  // namespace

absl::Status RunMachine::Retry(std::optional<uint32_t> from_entry, int64_t now_ms) {
  if (!exists()) return absl::NotFoundError("there is no run " + Escaped(name_));
  if (stored_.status() != actor::v1::Run::FAILED) return RetryRefusal("it has not failed");
  if (absl::Status allowed = from_entry.has_value() ? CheckRewind(*from_entry) : CheckPlainRetry(); !allowed.ok()) {
    return allowed;
  }
  Rewind(from_entry, now_ms);
  if (from_entry.has_value()) stored_.set_rewinds(stored_.rewinds() + 1);
  stored_.set_status(actor::v1::Run::RUNNING);
  stored_.clear_ended_ms();
  stored_.clear_error();
  stored_.clear_unhandled();
  stored_.clear_made_later_entries();
  stored_.clear_input_rejected();
  if (stored_.has_seen()) stored_.set_seen(static_cast<uint32_t>(log_.finished().size()));
  stored_.set_needs_replay(true);
  while (cancel_pending() && !log_.open_waits().empty()) FinishCancelled(*log_.open_waits().begin(), now_ms);
  Settle(now_ms, Timers::kMayWait);
  return absl::OkStatus();
}

void RunMachine::FinishDroppedCalls(int64_t now_ms) {
  if (stored_.status() != actor::v1::Run::FAILED) return;
  for (const uint32_t position : std::set(log_.open_calls())) {
    if (!log_.entries()[position].made->converted() || log_.entries()[position].made->unsent()) continue;
    RunOutcome outcome;
    outcome.set_entry(position);
    outcome.mutable_error()->set_code(static_cast<int>(absl::StatusCode::kUnknown));
    outcome.mutable_error()->set_message(
        "the step has finished after its run, and release 0.7 has not kept its outcome");
    outcome.mutable_error()->set_may_have_run(true);
    Finish(std::move(outcome), now_ms);
  }
}

void RunMachine::OnChildOwes(const std::string& child, bool owes) {
  for (uint32_t position = 0; position < log_.entries().size(); ++position) {
    if (!log_.IsFailedChild(position) || log_.entries()[position].child_owes == owes) continue;
    if (TargetOf(name_, stored_, *log_.entries()[position].made) != child) continue;
    pb::RunRecord record;
    record.mutable_child_owes()->set_entry(position);
    record.mutable_child_owes()->set_owes(owes);
    Record(std::move(record));
  }
}

bool RunMachine::OwesCompensation() const {
  if (stored_.status() != actor::v1::Run::FAILED) return false;
  if (FinalCompensationOf(log_) != nullptr && CheckPlainRetry().ok()) return true;
  return std::ranges::any_of(log_.entries(), &RunLog::Entry::child_owes);
}

absl::Status RunMachine::RetryRefusal(const std::string& why) const {
  return absl::FailedPreconditionError(absl::StrCat(Escaped(name_), " cannot be retried: ", why));
}

absl::Status RunMachine::CheckPlainRetry() const {
  constexpr char kRemedy[] = "; name the entry from which it must be repeated, such as the first that was undone";
  if (stored_.made_later_entries()) return RetryRefusal(absl::StrCat("its function went on after the error", kRemedy));
  const pb::RunRecord::Made* compensation = FinalCompensationOf(log_);
  // A compensation that has failed may well be tried again.
  if (compensation == nullptr || std::ranges::count(stored_.unhandled(), compensation->entry()) > 0) {
    return absl::OkStatus();
  }
  return RetryRefusal(
      absl::StrCat("its last call, ", Quoted(compensation->name()), ", may have undone others", kRemedy));
}

absl::Status RunMachine::CheckRewind(uint32_t from_entry) const {
  if (from_entry >= log_.entries().size()) {
    return absl::InvalidArgumentError(absl::StrCat(Escaped(name_), " has no entry ", from_entry));
  }
  // The rewind would forget the steps that this compensation has yet to undo.
  const pb::RunRecord::Made* compensation = FinalCompensationOf(log_);
  if (compensation != nullptr && from_entry < compensation->entry() && CheckPlainRetry().ok()) {
    return RetryRefusal(absl::StrCat("its compensation ", Quoted(compensation->name()),
                                     " has failed; first retry the run without an entry, to finish that"));
  }
  for (uint32_t position = from_entry; position < log_.entries().size(); ++position) {
    const RunLog::Entry& entry = log_.entries()[position];
    if (log_.open_calls().contains(position)) {
      return RetryRefusal(absl::StrCat("entry ", position, ", ", Quoted(entry.made->name()), ", has not finished"));
    }
    // No later retry of this run would reach that child.
    if (entry.child_owes) {
      return RetryRefusal(absl::StrCat("entry ", position, " is the child ", Escaped(RequestOf(position).target),
                                       ", in which a compensation has failed; first retry that child without an entry, "
                                       "or delete it if nothing is owed"));
    }
    // The function would get the old result, although a compensation may have undone the child's work.
    if (!entry.made->child_id().empty() && entry.outcome != nullptr && !entry.outcome->has_error()) {
      return RetryRefusal(absl::StrCat("entry ", position, " is the child ", Escaped(RequestOf(position).target),
                                       ", which has completed, and would not run again under that ID; if its work was "
                                       "undone, delete both runs and start again"));
    }
  }
  return absl::OkStatus();
}

// Writes the history again, without the entries from `from_entry` on, and with the unhandled calls open and unsent.
void RunMachine::Rewind(std::optional<uint32_t> from_entry, int64_t now_ms) {
  const size_t end = from_entry.value_or(log_.entries().size());
  // A run that has begun to compensate can only go on with that.
  const bool only_compensates = !from_entry.has_value() && FinalCompensationOf(log_) != nullptr;
  std::set<uint32_t> unhandled;
  for (const uint32_t entry : stored_.unhandled()) {
    if (!only_compensates || log_.entries()[entry].made->compensates()) unhandled.insert(entry);
  }
  const RunLog old = ReplaceHistory();
  const auto stays_as_it_is = [&](uint32_t entry) { return entry < end && !unhandled.contains(entry); };
  for (pb::RunRecord record : old.records()) {
    if (record.has_finished() && !stays_as_it_is(record.finished().entry())) {
      // The function may have got its cancellation here. If it gets it from another entry, it reports that again.
      const uint32_t cancellation = record.finished().cancellation();
      if (cancellation != 0) stored_.set_cancels_raised(std::min(stored_.cancels_raised(), cancellation - 1));
      continue;
    }
    // A dropped wait had freed this signal, by replacing the wait that had it first. That one has it again.
    if (record.has_signal() && !log_.unread().contains(record.signal())) continue;
    if (record.has_withdrawn() && !stays_as_it_is(record.withdrawn())) continue;
    if (record.has_child_owes() && !stays_as_it_is(record.child_owes().entry())) continue;
    // The function's time moves to the present where the kept history ends, or a wait would time out at once.
    if (record.has_begun() && from_entry == 0U) record.mutable_begun()->set_time_ms(now_ms);
    if (record.has_made()) {
      const uint32_t entry = record.made().entry();
      // A call that was sent again has two records. The newer one takes the place of the older.
      if (entry >= end || entry < log_.entries().size()) continue;
      *record.mutable_made() = *old.entries()[entry].made;
      if (unhandled.contains(entry)) record.mutable_made()->set_unsent(true);
      if (from_entry == entry + 1) record.mutable_made()->set_rewound_ms(now_ms);
    }
    Record(std::move(record));
  }
}

}  // namespace troupe::durable
