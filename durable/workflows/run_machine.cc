#include "durable/workflows/run_machine.h"

#include <glog/logging.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "durable/workflows/json_hash.h"
#include "durable/workflows/run_names.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

using actor::v1::Run;
using actor::v1::RunCommand;

// Every commit rewrites the head, so it keeps no more of the history than this.
constexpr size_t kMaxRecentBytes = 4 << 10;
// With one more record, a page still fits into a row.
constexpr size_t kFullPageBytes = 128 << 10;
// A full run still takes a result or an awaited signal of this size, so that it can compensate and finish.
constexpr size_t kSmallValueBytes = 128;
// The SDKs stop a function at this many entries. Together, the two limits let a history fit into one commit.
constexpr size_t kMaxRunEntries = 2100;
constexpr size_t kMaxHistoryBytes = 1280 << 10;

absl::Status NoSpaceError(const std::string& what, size_t total_bytes) {
  return absl::OutOfRangeError(absl::StrCat(what, " would make the run's data ", Grouped(total_bytes),
                                            " bytes, and the limit is ", Grouped(kMaxRunDataBytes),
                                            "; store large data in keys"));
}

Run::Error RunErrorOf(const absl::Status& status) {
  Run::Error error;
  error.set_code(status.raw_code());
  error.set_message(std::string(status.message()));
  return error;
}

RunOutcome OutcomeOfEntry(uint32_t entry, const absl::Status& error = absl::OkStatus()) {
  RunOutcome outcome;
  outcome.set_entry(entry);
  if (!error.ok()) *outcome.mutable_error() = RunErrorOf(error);
  return outcome;
}

// An unsent call has a hash only if a retry has marked it, and not if release 0.7 had yet to send it.
bool WasSent(const pb::RunRecord::Made& made) { return made.unsent() && made.argument_hash() != 0; }

// Such a child is sent despite a cancellation, because it may have failed in the middle of its compensation.
bool IsRetriedChild(RunEntryKind kind, bool was_sent) { return kind == Run::Entry::CHILD && was_sent; }

std::string LabelOf(const pb::RunRecord::Made& made) {
  return absl::StrCat(made.kind() == Run::Entry::CHILD ? "the child " : "the step ", Quoted(made.name()));
}

absl::Status OversizeError(const pb::RunRecord::Made& made, uint64_t bytes) {
  return absl::OutOfRangeError(absl::StrCat("the argument of ", LabelOf(made), " has ", Grouped(bytes),
                                            " bytes, and the limit is ", Grouped(kMaxStepArgumentBytes),
                                            "; store large data in keys"));
}

}  // namespace

void ShortenText(std::string& text, size_t max_bytes) {
  if (text.size() <= max_bytes) return;
  const auto continues_character = [](char byte) { return (static_cast<unsigned char>(byte) & 0xc0) == 0x80; };
  while (max_bytes > 0 && continues_character(text[max_bytes])) --max_bytes;
  text.resize(max_bytes);
}

bool RunMachine::needs_replay() const {
  return running() && (!stored_.has_seen() || stored_.seen() < log_.finished().size() || stored_.needs_replay());
}

RunMachine::Request RunMachine::RequestOf(uint32_t entry) const {
  const pb::RunRecord::Made& made = *log_.entries()[entry].made;
  return {.entry = entry,
          .is_child = made.kind() == Run::Entry::CHILD,
          .target = TargetOf(name_, stored_, made),
          .context_json = RequestContextOf(stored_, entry),
          .id = StepIdOf(name_, stored_, made)};
}

void RunMachine::Record(pb::RunRecord record) {
  std::string& recent = *mutable_stored().mutable_recent();
  if (recent.size() >= kFullPageBytes) changes_.pages.push_back(std::exchange(recent, {}));
  pb::RunPage page;
  *page.add_records() = std::move(record);
  (void)page.AppendToString(&recent);
  CHECK(log_.Append(std::move(*page.mutable_records(0)))) << "a new record fits the history";
}

std::optional<RunMachine::Changes> RunMachine::TakeChanges() {
  if (!std::exchange(changed_, false)) return std::nullopt;
  if (stored_.recent().size() > kMaxRecentBytes) changes_.pages.push_back(std::exchange(*stored_.mutable_recent(), {}));
  stored_.clear_oldest_step();
  if (running() && !log_.open_calls().empty()) {
    stored_.set_oldest_step(TargetOf(name_, stored_, *log_.entries()[*log_.open_calls().begin()].made));
  }
  return std::exchange(changes_, {});
}

RunLog RunMachine::ReplaceHistory() {
  mutable_stored().clear_recent();
  changes_ = {.drops_pages = true, .pages = {}};
  return std::exchange(log_, {});
}

void RunMachine::AdoptConverted(int64_t now_ms) {
  const RunLog converted = ReplaceHistory();
  for (const pb::RunRecord& record : converted.records()) Record(record);
  if (!running()) {
    const int64_t since_ms = HasFinished(stored_.status()) ? stored_.ended_ms() : now_ms;
    return stored_.set_due_ms(since_ms + static_cast<int64_t>(stored_.keep_ms()));
  }
  // Release 0.7 ended a wait only when the function awaited it.
  while (cancel_pending() && !log_.open_waits().empty()) FinishCancelled(*log_.open_waits().begin(), now_ms);
  // No timer finishes yet, because the stored inbox may have a signal that came in time.
  Settle(/*now_ms=*/0, Timers::kMayWait);
}

absl::Status RunMachine::Begin(std::string_view input_json, const std::set<uint32_t>& signals, int64_t now_ms) {
  size_t bytes = input_json.size();
  for (const uint32_t number : signals) bytes += log_.signal(number).ByteSizeLong();
  if (bytes > kMaxRunDataBytes) return NoSpaceError("the input", bytes);
  const RunLog old = ReplaceHistory();
  pb::RunRecord begun;
  begun.mutable_begun()->set_time_ms(now_ms);
  begun.mutable_begun()->set_input_json(std::string(input_json));
  Record(std::move(begun));
  for (const uint32_t number : signals) {
    pb::RunRecord signalled;
    *signalled.mutable_signalled() = old.signal(number);
    Record(std::move(signalled));
  }
  stored_.clear_seen();
  stored_.clear_due_ms();
  return absl::OkStatus();
}

absl::Status RunMachine::Start(std::string_view input_json, const std::string& message_id, int64_t now_ms) {
  const uint64_t input_hash = HashOfJsonValue(input_json);
  if (exists() && stored_.status() != Run::PENDING && !stored_.input_rejected()) {
    if (input_hash == stored_.input_hash()) return absl::OkStatus();
    return absl::AlreadyExistsError(Escaped(name_) + " was started with another input; use another ID");
  }
  if (absl::Status begun = Begin(input_json, std::set(log_.unread()), now_ms); !begun.ok()) return begun;
  pb::StoredRun started;
  started.set_status(Run::RUNNING);
  started.set_started_ms(now_ms);
  started.set_origin(message_id);
  started.set_input_hash(input_hash);
  started.set_keep_ms(stored_.keep_ms());
  started.mutable_recent()->swap(*stored_.mutable_recent());
  stored_ = std::move(started);
  return absl::OkStatus();
}

absl::StatusOr<bool> RunMachine::Signal(const std::string& name, std::string_view json, int64_t now_ms) {
  if (HasFinished(stored_.status())) return false;
  const size_t bytes = name.size() + json.size();
  const auto awaits_it = [&](uint32_t wait) { return log_.entries()[wait].made->name() == name; };
  // Each open wait lets only one signal exceed the limit, even while its timer or the function is late.
  const bool is_exempt = json.size() <= kSmallValueBytes && !log_.FindUnread(name, 0).has_value();
  if (!HasSpaceFor(bytes) && !(is_exempt && std::ranges::any_of(log_.open_waits(), awaits_it))) {
    return NoSpaceError("the signal " + Quoted(name), log_.bytes() + bytes);
  }
  pb::RunRecord record;
  record.mutable_signalled()->set_name(name);
  record.mutable_signalled()->set_json(std::string(json));
  record.mutable_signalled()->set_accepted_ms(now_ms);
  Record(std::move(record));
  if (!exists()) {
    stored_.set_status(Run::PENDING);
    stored_.set_due_ms(now_ms + static_cast<int64_t>(stored_.keep_ms()));
  }
  Settle(now_ms, Timers::kMayWait);
  return true;
}

bool RunMachine::Cancel(bool withdraw, int64_t now_ms) {
  if (!running()) return false;
  Settle(now_ms, Timers::kFinish);
  const bool is_new = !cancel_pending();
  const bool is_news_to_children = is_new || (withdraw && !stored_.withdraws_steps());
  if (is_new) mutable_stored().set_cancels(stored_.cancels() + 1);
  if (is_news_to_children) mutable_stored().set_withdraws_steps(withdraw);
  while (!log_.open_waits().empty()) FinishCancelled(*log_.open_waits().begin(), now_ms);
  stored_.clear_due_ms();
  for (const uint32_t position : std::set(log_.open_calls())) {
    const RunLog::Entry& entry = log_.entries()[position];
    if (entry.made->compensates() || IsRetriedChild(entry.made->kind(), WasSent(*entry.made))) continue;
    if (entry.made->unsent()) {
      FinishCancelled(position, now_ms, WasSent(*entry.made));
    } else if (entry.made->kind() == Run::Entry::CHILD ? is_news_to_children : withdraw && !entry.withdrawn) {
      Withdraw(position);
    }
  }
  return true;
}

void RunMachine::Withdraw(uint32_t entry) {
  mutable_stored().add_withdrawals(entry);
  RecordWithdrawn(entry);
}

void RunMachine::RecordWithdrawn(uint32_t entry) {
  if (log_.entries()[entry].withdrawn) return;
  pb::RunRecord record;
  record.set_withdrawn(entry);
  Record(std::move(record));
}

std::optional<RunMachine::Request> RunMachine::TakeWithdrawal() {
  if (stored_.withdrawals().empty()) return std::nullopt;
  // The newest goes first, since it is the least likely to have begun.
  const uint32_t entry = *stored_.withdrawals().rbegin();
  mutable_stored().mutable_withdrawals()->RemoveLast();
  return RequestOf(entry);
}

void RunMachine::BeginDeletion() {
  mutable_stored().set_deleting(true);
  stored_.set_withdraws_steps(true);
  stored_.clear_withdrawals();
  stored_.clear_due_ms();
  for (const uint32_t position : log_.open_calls()) {
    if (!log_.entries()[position].made->unsent()) stored_.add_withdrawals(position);
  }
}

void RunMachine::Finish(RunOutcome outcome, int64_t time_ms, std::optional<uint32_t> signal) {
  outcome.set_time_ms(time_ms);
  pb::RunRecord record;
  *record.mutable_finished() = std::move(outcome);
  if (signal.has_value()) record.set_signal(*signal);
  Record(std::move(record));
}

void RunMachine::FinishCancelled(uint32_t entry, int64_t now_ms, bool may_have_run) {
  RunOutcome outcome = OutcomeOfEntry(entry, absl::CancelledError("the run was cancelled"));
  outcome.set_cancellation(stored_.cancels());
  outcome.mutable_error()->set_may_have_run(may_have_run);
  Finish(std::move(outcome), now_ms);
}

void RunMachine::OnOutcome(RunOutcome outcome, int64_t now_ms) {
  if (!log_.open_calls().contains(outcome.entry())) return;
  const RunLog::Entry& entry = log_.entries()[outcome.entry()];
  if (entry.made->unsent()) return;
  Settle(now_ms, Timers::kFinish);
  if (const size_t bytes = outcome.json().size(); bytes > kSmallValueBytes && !HasSpaceFor(bytes)) {
    const std::string what = "the result of " + LabelOf(*entry.made);
    outcome = OutcomeOfEntry(outcome.entry(), NoSpaceError(what, log_.bytes() + bytes));
    outcome.mutable_error()->set_may_have_run(true);
  } else if (!HasSpaceFor(outcome.error().message().size()) && outcome.has_error()) {
    // An error is always recorded, so the errors of many steps must not add much.
    ShortenText(*outcome.mutable_error()->mutable_message(), kSmallValueBytes);
  }
  if (entry.withdrawn && outcome.error().code() == static_cast<int>(absl::StatusCode::kCancelled)) {
    outcome.set_cancellation(stored_.cancels());
  }
  Finish(std::move(outcome), now_ms);
}

void RunMachine::OnTime(int64_t now_ms) {
  if (IsDue(now_ms)) Settle(now_ms, Timers::kMayWait);
}

void RunMachine::Settle(int64_t now_ms, Timers timers) {
  if (!running()) return;
  struct Ready {
    int64_t time_ms;
    uint32_t entry;
    std::optional<uint32_t> signal;
  };
  std::vector<Ready> ready;
  std::map<std::string_view, uint32_t> first_free_signals;
  int64_t due_ms = 0;
  for (const uint32_t position : log_.open_waits()) {
    const pb::RunRecord::Made& made = *log_.entries()[position].made;
    // A sleep has no name, and so no signal.
    uint32_t& first_free = first_free_signals[made.name()];
    const std::optional<uint32_t> signal = log_.FindUnread(made.name(), first_free);
    const bool has_deadline = made.until_ms() != 0;
    if (signal.has_value() && (!has_deadline || log_.signal(*signal).accepted_ms() <= made.until_ms())) {
      first_free = *signal + 1;
      ready.push_back({log_.signal(*signal).accepted_ms(), position, signal});
    } else if (has_deadline && made.until_ms() <= now_ms) {
      ready.push_back({made.until_ms(), position, std::nullopt});
    } else if (has_deadline && (due_ms == 0 || made.until_ms() < due_ms)) {
      due_ms = made.until_ms();
    }
  }
  std::ranges::sort(ready, {}, [](const Ready& each) { return std::tuple(each.time_ms, each.entry); });
  for (const Ready& each : ready) {
    const bool is_timer = !each.signal.has_value();
    const bool follows_unread =
        !log_.unread().empty() && log_.signal(*log_.unread().begin()).accepted_ms() <= each.time_ms;
    // The function may be about to wait for that signal, which must then come first. Its replay leads here again.
    if (is_timer && follows_unread && needs_replay() && timers == Timers::kMayWait) {
      due_ms = 0;
      break;
    }
    RunOutcome outcome = OutcomeOfEntry(each.entry);
    outcome.set_timed_out(is_timer && log_.entries()[each.entry].made->kind() == Run::Entry::SIGNAL);
    Finish(std::move(outcome), each.time_ms, each.signal);
  }
  if (due_ms != stored_.due_ms()) mutable_stored().set_due_ms(due_ms);
}

absl::Status RunMachine::CheckCommands(const RunCommands& commands) const {
  size_t next = log_.entries().size();
  std::set<uint32_t> resent;
  for (const RunCommand& command : commands) {
    if (EndsFunction(command) && &command != &*commands.rbegin()) {
      return absl::InvalidArgumentError("the worker has sent commands after the function's end");
    }
    if (!command.has_make()) continue;
    const RunCommand::Make& make = command.make();
    if (make.has_replaces() && (make.replaces() >= make.entry() || make.kind() != Run::Entry::SIGNAL)) {
      return absl::InvalidArgumentError(absl::StrCat("entry ", make.entry(), " cannot replace ", make.replaces()));
    }
    if (make.entry() < log_.entries().size()) {
      const pb::RunRecord::Made& made = *log_.entries()[make.entry()].made;
      const bool matches = made.unsent() && made.kind() == make.kind() && made.name() == make.name();
      if (matches && resent.insert(make.entry()).second) continue;
    }
    if (make.entry() != next++) {
      return absl::InvalidArgumentError(absl::StrCat("the worker has made entry ", make.entry(), " out of turn"));
    }
    if (next > kMaxRunEntries || log_.bytes() > kMaxHistoryBytes) {
      return absl::OutOfRangeError(absl::StrCat("the run's history is full, with ", next - 1, " entries and ",
                                                Grouped(log_.bytes()), " bytes; restart the function earlier"));
    }
  }
  return absl::OkStatus();
}

std::vector<RunMachine::Request> RunMachine::OnCommands(const RunCommands& commands, bool more, uint32_t seen,
                                                        int64_t now_ms) {
  mutable_stored().set_seen(seen);
  stored_.set_needs_replay(more);
  std::vector<Request> requests;
  for (const RunCommand& command : commands) {
    if (command.has_make()) {
      if (std::optional<Request> request = Make(command.make(), now_ms)) requests.push_back(*std::move(request));
    }
    if (command.has_raised()) {
      stored_.set_cancels_raised(std::clamp(command.raised(), stored_.cancels_raised(), stored_.cancels()));
    }
    if (command.has_progress_json()) stored_.set_progress_json(command.progress_json());
    if (command.has_restart()) Restart(command.restart(), now_ms);
    if (command.has_fail()) Fail(command.fail(), now_ms);
    if (command.has_return_json()) {
      stored_.set_result_json(command.return_json());
      End(Run::COMPLETED, now_ms);
    }
  }
  Settle(now_ms, Timers::kMayWait);
  return requests;
}

std::optional<RunMachine::Request> RunMachine::Make(const RunCommand::Make& make, int64_t now_ms) {
  const bool is_known = make.entry() < log_.entries().size();
  // A cancellation may have ended the unsent call while the replay was under way.
  if (is_known && !log_.open_calls().contains(make.entry())) return std::nullopt;
  const bool was_sent_before = is_known && WasSent(*log_.entries()[make.entry()].made);
  RecordEntry(make, now_ms);
  if (make.kind() == Run::Entry::CHANGED) return std::nullopt;
  return RequestOrFinish(make, was_sent_before, now_ms);
}

void RunMachine::RecordEntry(const RunCommand::Make& make, int64_t now_ms) {
  pb::RunRecord record;
  pb::RunRecord::Made& made = *record.mutable_made();
  if (make.entry() < log_.entries().size()) {
    made = *log_.entries()[make.entry()].made;
    made.clear_unsent();
  } else {
    made.set_entry(make.entry());
    made.set_kind(make.kind());
    made.set_name(make.name());
    made.set_compensates(make.compensates() && SendsRequest(make.kind()));
    made.set_child_id(make.child_id());
    made.set_until_ms(make.until_ms());
    made.set_rewinds(stored_.rewinds());
    if (make.kind() == Run::Entry::CHANGED) made.set_time_ms(now_ms);
  }
  made.set_argument_hash(make.argument_hash());
  if (make.has_replaces()) {
    made.set_replaces(make.replaces());
    if (log_.open_waits().contains(make.replaces())) {
      RunOutcome timed_out = OutcomeOfEntry(make.replaces());
      timed_out.set_timed_out(true);
      Finish(std::move(timed_out), now_ms);
    }
  }
  Record(std::move(record));
}

std::optional<RunMachine::Request> RunMachine::RequestOrFinish(const RunCommand::Make& make, bool was_sent_before,
                                                               int64_t now_ms) {
  const pb::RunRecord::Made& made = *log_.entries()[make.entry()].made;
  const bool is_cancelled = cancel_pending() && !made.compensates();
  if (is_cancelled && !IsRetriedChild(made.kind(), was_sent_before)) {
    FinishCancelled(make.entry(), now_ms, was_sent_before);
  } else if (make.oversize_bytes() != 0) {
    RunOutcome outcome = OutcomeOfEntry(make.entry(), OversizeError(made, make.oversize_bytes()));
    outcome.mutable_error()->set_may_have_run(was_sent_before);
    Finish(std::move(outcome), now_ms);
  } else if (SendsRequest(made.kind())) {
    if (is_cancelled) RecordWithdrawn(make.entry());
    Request request = RequestOf(make.entry());
    request.was_sent_before = was_sent_before;
    request.cancels_child = is_cancelled;
    return request;
  }
  return std::nullopt;
}

void RunMachine::Restart(const RunCommand::Restart& restart, int64_t now_ms) {
  CHECK(stored_.withdrawals().empty()) << "a withdrawal needs the entry of its request";
  std::set<uint32_t> signals = log_.unread();
  for (const uint32_t position : restart.unread_waits()) {
    if (position >= log_.entries().size()) continue;
    const RunLog::Entry& wait = log_.entries()[position];
    if (wait.signal.has_value() && !wait.replaced) signals.insert(*wait.signal);
  }
  const absl::Status begun = Begin(restart.input_json(), signals, now_ms);
  if (begun.ok()) return stored_.set_epoch(stored_.epoch() + 1);
  *stored_.mutable_error() = RunErrorOf(begun);
  End(Run::FAILED, now_ms);
}

void RunMachine::Fail(const RunCommand::Fail& fail, int64_t now_ms) {
  *stored_.mutable_error() = fail.error();
  if (fail.cancelled()) {
    stored_.mutable_error()->set_code(static_cast<int>(absl::StatusCode::kCancelled));
    return End(Run::CANCELLED, now_ms);
  }
  for (const uint32_t position : std::set(fail.unhandled().begin(), fail.unhandled().end())) {
    if (position >= log_.entries().size()) break;
    const RunLog::Entry& entry = log_.entries()[position];
    const bool has_failed = SendsRequest(entry.made->kind()) && entry.outcome != nullptr && entry.outcome->has_error();
    // A call that release 0.7 has sent cannot be sent again under its ID, because that ID was not derived from the run.
    const bool keeps_id = entry.made->argument_hash() != 0;
    if (has_failed && keeps_id) stored_.add_unhandled(position);
  }
  stored_.set_made_later_entries(fail.made_later_entries());
  End(Run::FAILED, now_ms);
}

void RunMachine::RejectInput(const std::string& message, int64_t now_ms) {
  *mutable_stored().mutable_error() = RunErrorOf(absl::InvalidArgumentError(message));
  stored_.set_input_rejected(true);
  End(Run::FAILED, now_ms);
}

void RunMachine::End(Run::Status status, int64_t now_ms) {
  mutable_stored().set_status(status);
  stored_.set_ended_ms(now_ms);
  stored_.set_due_ms(now_ms + static_cast<int64_t>(stored_.keep_ms()));
}

void RunMachine::CheckInvariants() const {
  CHECK_LE(stored_.cancels_raised(), stored_.cancels());
  CHECK_LE(stored_.seen(), log_.finished().size());
  if (!running()) return;
  CHECK(!cancel_pending() || log_.open_waits().empty()) << "a cancellation ends all waits";
  for (const uint32_t position : log_.open_waits()) {
    const pb::RunRecord::Made& made = *log_.entries()[position].made;
    const bool has_timer = stored_.due_ms() != 0 && stored_.due_ms() <= made.until_ms();
    CHECK(made.until_ms() == 0 || has_timer || needs_replay()) << "only a replay holds back a timer";
  }
}

}  // namespace troupe::durable
