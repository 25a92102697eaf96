// The part of RunMachine that continues a failed run.
#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/workflows/run_machine.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

// 0 if no cancellation has ended an entry.
uint32_t NewestCancellationOf(const RunLog& log) {
  uint32_t newest = 0;
  for (const uint32_t entry : log.finished()) newest = std::max(newest, log.entries()[entry].outcome->cancellation());
  return newest;
}

}  // namespace

absl::Status RunMachine::Retry(std::optional<uint32_t> from_entry, int64_t now_ms) {
  if (absl::Status allowed = CheckRetry(from_entry); !allowed.ok()) return allowed;
  const uint32_t cancellation = NewestCancellationOf(log_);
  Rewind(from_entry, now_ms);
  // The function must get a cancellation again if the entry at which it got it is gone.
  if (const uint32_t kept = NewestCancellationOf(log_); kept < cancellation) {
    stored_.set_cancels_raised(std::min(stored_.cancels_raised(), kept));
  }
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

absl::Status RunMachine::CheckRetry(std::optional<uint32_t> from_entry) const {
  const auto refusal = [this](const std::string& why) {
    return absl::FailedPreconditionError(absl::StrCat(Escaped(name_), " cannot be retried: ", why));
  };
  if (!exists()) return absl::NotFoundError("there is no run " + Escaped(name_));
  if (stored_.status() != actor::v1::Run::FAILED) return refusal("it has not failed");
  const std::vector<RunLog::Entry>& entries = log_.entries();
  if (from_entry.has_value()) {
    if (*from_entry >= entries.size()) {
      return absl::InvalidArgumentError(absl::StrCat(Escaped(name_), " has no entry ", *from_entry));
    }
    const auto open = log_.open_calls().lower_bound(*from_entry);
    if (open == log_.open_calls().end()) return absl::OkStatus();
    return refusal(absl::StrCat("entry ", *open, ", ", Quoted(entries[*open].made->name()), ", has not finished"));
  }
  constexpr char kRemedy[] = "; name the entry from which it must be repeated, such as the first that was undone";
  if (stored_.made_later_entries()) return refusal(absl::StrCat("its function went on after the error", kRemedy));
  const auto last_call = std::find_if(entries.rbegin(), entries.rend(),
                                      [](const RunLog::Entry& entry) { return SendsRequest(entry.made->kind()); });
  if (last_call == entries.rend() || !last_call->made->compensates()) return absl::OkStatus();
  // A compensation that has failed may well be tried again.
  if (std::ranges::count(stored_.unhandled(), last_call->made->entry()) > 0) return absl::OkStatus();
  return refusal(absl::StrCat("its last call, ", Quoted(last_call->made->name()), ", may have undone others", kRemedy));
}

// Writes the history again, without the entries from `from_entry` on, and with the unhandled calls open and unsent.
void RunMachine::Rewind(std::optional<uint32_t> from_entry, int64_t now_ms) {
  const size_t end = from_entry.value_or(log_.entries().size());
  const std::set<uint32_t> unhandled(stored_.unhandled().begin(), stored_.unhandled().end());
  const RunLog old = ReplaceHistory();
  const auto stays_as_it_is = [&](uint32_t entry) { return entry < end && !unhandled.contains(entry); };
  const auto newest = std::find_if(old.finished().rbegin(), old.finished().rend(), stays_as_it_is);
  for (pb::RunRecord record : old.records()) {
    // This moves the function's time to the present. Otherwise a wait that it makes again would time out at once.
    if (from_entry.has_value() && newest == old.finished().rend()) {
      if (record.has_begun()) record.mutable_begun()->set_time_ms(now_ms);
    } else if (from_entry.has_value() && record.has_finished() && record.finished().entry() == *newest) {
      record.mutable_finished()->set_time_ms(now_ms);
    }
    if (record.has_finished() && !stays_as_it_is(record.finished().entry())) continue;
    // A dropped wait had freed this signal, by replacing the wait that had it first. That one has it again.
    if (record.has_signal() && !log_.unread().contains(record.signal())) continue;
    if (record.has_withdrawn() && !stays_as_it_is(record.withdrawn())) continue;
    if (record.has_made()) {
      const uint32_t entry = record.made().entry();
      // A call that was sent again has two records. The newer one takes the place of the older.
      if (entry >= end || entry < log_.entries().size()) continue;
      *record.mutable_made() = *old.entries()[entry].made;
      if (unhandled.contains(entry)) record.mutable_made()->set_unsent(true);
    }
    Record(std::move(record));
  }
}

}  // namespace troupe::durable
