#include "kvstore/recovery/log_replay.h"

#include <optional>
#include <vector>

#include "actor/executor/deterministic_executor.h"
#include "kvstore/replica/state_machine.h"
#include "kvstore/storage/log_writer.h"

namespace troupe::recovery {
namespace {

// A replica's state machine, with stand-ins for the node around it. Neither they nor its Raft core ever run.
class OfflineReplica {
 public:
  OfflineReplica(ShardId shard, SlotRange slots, LogStore& logs, StateStore& states)
      : writer_(logs, executor_, /*run=*/nullptr, [this](const absl::Status& error) { failure_ = error; }),
        host_{.disk = {logs, writer_, states, writer_.exit()}, .state_failed = writer_.exit()},
        machine_(shard, slots, host_) {}

  absl::Status Open(StateId state, const raft::LogPoint& start) {
    StateStore& states = host_.disk.states;
    const absl::StatusOr<std::optional<AppliedPoint>> applied = states.Applied(state);
    if (!applied.ok()) return applied.status();
    const AppliedPoint point = applied->value_or(AppliedPoint{.point = {.configuration = start.configuration}});
    if (point.point.index < start.index) return absl::DataLossError("a state has lost entries since it was inspected");
    const absl::StatusOr<std::vector<AnswersRow>> answers = states.Answers(state);
    if (!answers.ok()) return answers.status();
    const absl::StatusOr<std::vector<KeyRecord>> txn_rows = states.ReadTxnRows(state);
    return txn_rows.ok() ? machine_.Open(state, point, *answers, *txn_rows) : txn_rows.status();
  }

  absl::Status Apply(const std::vector<raft::EntryPtr>& entries) {
    for (const raft::EntryPtr& entry : entries) {
      if (entry->index > machine_.applied_index()) machine_.Enqueue({entry});
    }
    while (failure_.ok() && !entries.empty() && machine_.applied_index() < entries.back()->index)
      failure_.Update(Step());
    return failure_;
  }

 private:
  static constexpr int kMaxStalls = 100;

  absl::Status Step() {
    using Kind = replica::ShardStateMachine::Step::Kind;
    const replica::ShardStateMachine::Step step = machine_.ApplyNext(raft_, /*urgent=*/true);
    stalls_ = step.kind == Kind::kIdle ? stalls_ + 1 : 0;
    if (step.kind == Kind::kNeedsDiskRead) return machine_.OnDiskRead(machine_.DiskRead()());
    if (step.kind != Kind::kIdle) return step.error;
    // The store is behind with its flushes.
    if (stalls_ > kMaxStalls) return absl::UnavailableError("state/ takes no writes; repeat this command");
    machine_.Tick();
    return host_.disk.states.Flush();
  }

  absl::Status failure_;
  int stalls_ = 0;
  Simulator simulator_{/*seed=*/1};
  DeterministicExecutor executor_{simulator_, 1, {}};
  LogWriter writer_;
  const ReplicaHost host_;
  // Without other voters, so that damage never makes the state machine give up the files.
  const raft::Raft raft_{{.id = kNoVoter}, {.start = {.configuration = {.voters = {kNoVoter}}}}};
  replica::ShardStateMachine machine_;
};

}  // namespace

absl::Status ReplayLog(ShardId shard, SlotRange slots, LogStore& logs, StateStore& states, StateId state) {
  const absl::StatusOr<StoredLog> log = logs.Load(shard);
  if (!log.ok()) return log.status();
  OfflineReplica replica(shard, slots, logs, states);
  const absl::Status opened = replica.Open(state, log->copy.start);
  return opened.ok() ? replica.Apply(log->entries) : opened;
}

}  // namespace troupe::recovery
