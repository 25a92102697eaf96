#include "kvstore/recovery/state_survey.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "kvstore/placement/cluster_map.h"

namespace troupe::recovery {
namespace {

constexpr size_t kSurveyPieceBytes = 4 << 20;

void DescribePoint(const AppliedPoint& applied, RecoveryReport::State& state) {
  state.set_term(applied.point.term.value());
  state.set_index(applied.point.index.value());
  state.set_revision(applied.revision);
  state.set_shard(applied.shard);
  state.set_sealed(applied.sealed.has_value());
  state.set_target_epoch(applied.target.epoch);
  for (const raft::ReplicaId id : applied.point.configuration.voters) state.add_voters(id.value());
  for (const raft::ReplicaId id : applied.point.configuration.learners) state.add_learners(id.value());
  for (const raft::ReplicaId id : applied.target.voters) state.add_target(id.value());
}

void CountRow(const KeyRecord& row, RecoveryReport::State& state) {
  const uint32_t slot = SlotOf(row.key);
  state.set_first_slot(state.rows() == 0 ? slot : std::min(state.first_slot(), slot));
  state.set_last_slot(std::max(state.last_slot(), slot));
  state.set_rows(state.rows() + 1);
  if (row.kind == SystemKind::kNone) state.set_revision(std::max(state.revision(), row.record.version));
}

// kDataLoss says why the state is not complete.
absl::Status DescribeState(StateStore& states, RecoveryReport::State& state) {
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(StateId(state.id()));
  if (!view.ok()) return view.status();
  const AppliedPoint& applied = (*view)->applied();
  DescribePoint(applied, state);
  raft::LogIndex last_answered;
  std::string from;
  do {
    absl::StatusOr<StateView::Piece> piece = (*view)->Read(from, kSurveyPieceBytes);
    if (!piece.ok()) return piece.status();
    for (const KeyRecord& row : piece->records) CountRow(row, state);
    if (!piece->answers.empty()) last_answered = piece->answers.back().index;
    from = std::move(piece->next);
  } while (!from.empty());
  if (applied.partial_requests > 0) return absl::DataLossError("a log entry is applied only in part");
  if (state.index() == 0 || state.revision() > applied.revision || last_answered > applied.point.index) {
    return absl::DataLossError("a snapshot transfer is unfinished, or the copy for a split");
  }
  return states.Expiries(StateId(state.id()), /*from=*/0, /*most=*/1).status();
}

// The empty map unless the state is that of the map group, whose only row is the map.
absl::StatusOr<ClusterMap> MapIn(StateStore& states, const RecoveryReport::State& state) {
  if (!state.damage().empty() || state.rows() != 1) return ClusterMap();
  const absl::StatusOr<StateReading> read =
      states.Read(StateId(state.id()), {std::string(kMapKey)}, StateStore::ReadFrom::kDisk);
  if (!read.ok()) return read.status();
  const std::optional<Record>& row = read->records.front();
  return row.has_value() ? DecodeClusterMap(row->value, row->version).value_or(ClusterMap()) : ClusterMap();
}

}  // namespace

absl::Status SurveyStates(StateStore& states, RecoveryReport& report) {
  const absl::StatusOr<std::vector<StateId>> ids = states.States();
  if (!ids.ok()) return ids.status();
  ClusterMap newest;
  for (const StateId id : *ids) {
    RecoveryReport::State& state = *report.add_states();
    state.set_id(id.value());
    if (absl::Status complete = DescribeState(states, state); !complete.ok()) {
      if (!absl::IsDataLoss(complete)) return complete;
      state.set_damage(absl::CHexEscape(complete.message()));
    }
    absl::StatusOr<ClusterMap> map = MapIn(states, state);
    if (!map.ok()) return map.status();
    state.set_is_map(map->epoch > 0);
    if (map->epoch > newest.epoch && map->Find(report.node_id()) != nullptr) newest = *std::move(map);
  }
  if (newest.epoch > 0) report.set_saved_map(EncodeSavedMap(newest));
  return absl::OkStatus();
}

}  // namespace troupe::recovery
