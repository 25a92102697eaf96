#include "kvstore/recovery/state_rewrite.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "kvstore/keyspace/shard_map.h"
#include "kvstore/placement/cluster_map.h"
#include "kvstore/recovery/log_replay.h"
#include "kvstore/replica/split/divide_state.h"

namespace troupe::recovery {
namespace {

using ShardChoices = std::vector<const Plan::Shard*>;

// `plan` has passed CheckPlan.
ShardMap PlannedShards(const Plan& plan) { return DecodeSavedMap(plan.saved_map())->shard_map(); }

// What a plan asks of one node's states.
struct StateTasks {
  StateTasks(const Plan& plan, const RecoveryReport& report) {
    const int founding = PlannedShards(plan).founding();
    for (const Plan::Shard& choice : plan.shards()) {
      if (choice.node_name() != report.node_name()) continue;
      if (choice.unseal()) {
        sealed.push_back(&choice);
      } else if (choice.outcome() == Plan::OUTCOME_FROM_ANCESTOR) {
        by_ancestor[static_cast<ShardId>(choice.ancestor())].push_back(&choice);
      } else if (choice.outcome() == Plan::OUTCOME_LOST && std::cmp_greater_equal(choice.shard(), founding)) {
        lost_children.push_back(&choice);
      }
    }
  }

  ShardChoices sealed;
  std::map<ShardId, ShardChoices> by_ancestor;
  ShardChoices lost_children;
};

class StateRewriter {
 public:
  StateRewriter(ShardMap shards, StateId last_state, LogStore& logs, StateStore& states)
      : shards_(shards), last_state_(last_state), logs_(logs), states_(states) {}

  absl::StatusOr<RewrittenStates> Run(const StateTasks& tasks) && {
    absl::Status status = DropEarlierAttempt();
    for (const Plan::Shard* choice : tasks.sealed) {
      if (status.ok()) status = Unseal(*choice);
    }
    for (const auto& [ancestor, choices] : tasks.by_ancestor) {
      if (status.ok()) status = Divide(ancestor, choices);
    }
    for (const Plan::Shard* choice : tasks.lost_children) {
      if (status.ok()) status = CreateEmptyChild(*choice);
    }
    if (status.ok()) status = states_.Flush();
    if (!status.ok()) return status;
    return std::move(rewritten_);
  }

 private:
  absl::Status DropEarlierAttempt() {
    const absl::StatusOr<std::vector<StateId>> present = states_.States();
    if (!present.ok()) return present.status();
    for (const StateId state : *present) {
      if (state <= last_state_) continue;
      if (absl::Status dropped = states_.Drop(state); !dropped.ok()) return dropped;
      last_state_ = state;
    }
    return absl::OkStatus();
  }

  // The state that has all that this node knows of `source`.
  absl::StatusOr<StateId> LatestState(ShardId source, const Plan::Shard& choice) {
    if (choice.state() != 0) return StateId(choice.state());
    const Copy copy = logs_.Copies().at(source);
    // The state of a log that was never truncated was not inspected, and may be damaged.
    const StateId state = copy.start.index == raft::LogIndex() ? ++last_state_ : copy.state;
    absl::Status replayed = ReplayLog(source, shards_.RangeOf(source), logs_, states_, state);
    if (!replayed.ok()) return replayed;
    return state;
  }

  absl::Status Unseal(const Plan::Shard& choice) {
    const absl::StatusOr<StateId> state = LatestState(static_cast<ShardId>(choice.shard()), choice);
    if (!state.ok()) return state.status();
    const absl::StatusOr<std::optional<AppliedPoint>> found = states_.Applied(*state);
    if (!found.ok()) return found.status();
    std::optional<AppliedPoint> applied = *found;
    if (!applied.has_value()) return absl::DataLossError("a state has been lost since it was inspected");
    applied->sealed.reset();
    return SetPoint(choice, *state, *applied);
  }

  absl::Status Divide(ShardId ancestor, const ShardChoices& choices) {
    const absl::StatusOr<StateId> source = LatestState(ancestor, *choices.front());
    if (!source.ok()) return source.status();
    std::vector<split::ChildState> children;
    for (const Plan::Shard* choice : choices) {
      const auto shard = static_cast<ShardId>(choice->shard());
      children.push_back({shard, shards_.RangeOf(shard), ++last_state_});
    }
    const absl::StatusOr<AppliedPoint> first = DivideState(states_, *source, states_, children);
    if (!first.ok()) return first.status();
    for (size_t i = 0; i < choices.size(); ++i) AddCopy(*choices[i], children[i].state, first->point);
    return absl::OkStatus();
  }

  // A child's state must name its shard, which no log entry could make it do.
  absl::Status CreateEmptyChild(const Plan::Shard& choice) {
    const raft::LogPoint start{.index = raft::LogIndex(1),
                               .term = raft::Term(1),
                               .configuration = {.voters = {raft::ReplicaId(choice.replica())}}};
    return SetPoint(choice, ++last_state_, {.point = start, .shard = static_cast<ShardId>(choice.shard())});
  }

  absl::Status SetPoint(const Plan::Shard& choice, StateId state, const AppliedPoint& applied) {
    AddCopy(choice, state, applied.point);
    const StateChange change{.applied = applied};
    absl::Status written = states_.Apply(state, change);
    if (!absl::IsUnavailable(written)) return written;
    written = states_.Flush();
    return written.ok() ? states_.Apply(state, change) : written;
  }

  void AddCopy(const Plan::Shard& choice, StateId state, const raft::LogPoint& start) {
    rewritten_[static_cast<ShardId>(choice.shard())] = {raft::ReplicaId(choice.replica()), state, start};
  }

  const ShardMap shards_;
  StateId last_state_;
  LogStore& logs_;
  StateStore& states_;
  RewrittenStates rewritten_;
};

}  // namespace

bool RewritesStates(const Plan& plan, const RecoveryReport& report) {
  const StateTasks tasks(plan, report);
  return !tasks.sealed.empty() || !tasks.by_ancestor.empty() || !tasks.lost_children.empty();
}

absl::StatusOr<RewrittenStates> RewriteStates(const Plan& plan, const RecoveryReport& report, LogStore& logs,
                                              StateStore& states) {
  if (logs.SavedMap() == plan.saved_map()) return RewrittenStates();
  return StateRewriter(PlannedShards(plan), LastStateOf(report, logs), logs, states).Run(StateTasks(plan, report));
}

StateId LastStateOf(const RecoveryReport& report, const LogStore& logs) {
  StateId last = logs.highest_state();
  for (const RecoveryReport::State& state : report.states()) last = std::max(last, StateId(state.id()));
  return last;
}

}  // namespace troupe::recovery
