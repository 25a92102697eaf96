#include "durable/workflows/run_views.h"

#include <cstddef>

#include "durable/workflows/run_names.h"

namespace troupe::durable {
namespace {

using actor::v1::Run;
using actor::v1::RunHistory;

bool IsUnsent(const RunLog::Entry& entry) { return entry.made->unsent() && entry.outcome == nullptr; }

Run::Entry DescribeEntry(const RunLog& log, const RunLog::Entry& entry) {
  const pb::RunRecord::Made& made = *entry.made;
  Run::Entry described;
  described.set_kind(made.kind());
  described.set_name(made.name());
  described.set_until_ms(made.until_ms());
  described.set_done_ms(made.time_ms());
  described.set_unsent(IsUnsent(entry));
  // All calls of release 0.7 are treated like compensations, which would mislead a reader.
  described.set_compensates(made.compensates() && !made.converted());
  described.set_withdrawn(entry.withdrawn);
  described.set_replaced(entry.replaced);
  if (entry.outcome == nullptr) return described;
  described.set_done_ms(entry.outcome->time_ms());
  if (entry.replaced) return described;
  described.set_timed_out(entry.outcome->timed_out());
  described.set_result_json(log.ValueOf(entry));
  if (entry.outcome->has_error()) *described.mutable_error() = entry.outcome->error();
  return described;
}

void AddOutcomesFrom(size_t first, const RunLog& log, RunHistory& history) {
  for (size_t i = first; i < log.finished().size(); ++i) {
    const RunLog::Entry& entry = log.entries()[log.finished()[i]];
    RunOutcome& outcome = *history.add_outcomes() = *entry.outcome;
    // Any number of replaced waits may have had the same signal, and the function gets it from none of them.
    if (entry.signal.has_value()) outcome.set_json(entry.replaced ? "null" : log.ValueOf(entry));
  }
}

}  // namespace

Run SummarizeRun(const std::string& name, const pb::StoredRun& stored) {
  Run run;
  run.set_actor(name);
  run.set_status(stored.status());
  run.set_started_ms(stored.started_ms());
  run.set_ended_ms(stored.ended_ms());
  run.set_epoch(stored.epoch());
  run.set_cancel_requested(stored.cancels() > 0);
  run.set_progress_json(stored.progress_json());
  run.set_parent(stored.parent());
  if (stored.has_error()) *run.mutable_error() = stored.error();
  return run;
}

Run DescribeRun(const std::string& name, const pb::StoredRun& stored, const RunLog& log) {
  Run run = SummarizeRun(name, stored);
  run.set_input_json(log.beginning().input_json());
  run.set_result_json(stored.result_json());
  for (const RunLog::Entry& entry : log.entries()) {
    Run::Entry& described = *run.add_entries() = DescribeEntry(log, entry);
    if (described.kind() == Run::Entry::CHILD) described.set_child(TargetOf(name, stored, *entry.made));
  }
  for (const uint32_t number : log.unread()) {
    Run::Signal& signal = *run.add_unread_signals();
    signal.set_name(log.signal(number).name());
    signal.set_value_json(log.signal(number).json());
  }
  return run;
}

RunHistory WholeHistory(const pb::StoredRun& stored, const RunLog& log) {
  RunHistory history;
  RunHistory::Beginning& beginning = *history.mutable_beginning() = log.beginning();
  beginning.set_is_new(IsNewRun(stored));
  if (stored.has_seen()) beginning.set_replayed_outcomes(stored.seen());
  for (const RunLog::Entry& entry : log.entries()) {
    RunHistory::Entry& added = *history.add_entries();
    added.set_kind(entry.made->kind());
    added.set_name(entry.made->name());
    added.set_argument_hash(entry.made->argument_hash());
    added.set_unsent(IsUnsent(entry));
    added.set_converted(entry.made->converted());
    added.set_raised_at_call(entry.made->raised_at_call());
    added.set_rewound_ms(entry.made->rewound_ms());
  }
  AddOutcomesFrom(0, log, history);
  return history;
}

RunHistory UnseenOutcomes(const pb::StoredRun& stored, const RunLog& log) {
  RunHistory history;
  AddOutcomesFrom(stored.seen(), log, history);
  return history;
}

}  // namespace troupe::durable
