#include "kvstore/storage/rows.h"

#include <google/protobuf/io/coded_stream.h>

#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

namespace wire = internal::v1;

constexpr char kVersion = 1;
// Older releases would apply a partial entry again from its start, so they must refuse the row.
constexpr char kPartialEntryVersion = 2;

std::string Encode(const google::protobuf::MessageLite& message, char version = kVersion) {
  std::string row(1, version);
  (void)message.AppendToString(&row);
  return row;
}

absl::Status Decode(const char* what, std::string_view row, google::protobuf::MessageLite& message,
                    char newest = kVersion) {
  if (row.empty()) return absl::DataLossError(absl::StrCat(what, " is empty"));
  if (row.front() != kVersion && row.front() != newest) {
    return absl::DataLossError(absl::StrCat(what, " has version ", static_cast<uint8_t>(row.front()),
                                            ", and this program reads version ", static_cast<int>(newest),
                                            "; was the directory used by a newer one?"));
  }
  if (message.ParseFromArray(row.data() + 1, static_cast<int>(row.size() - 1))) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(what, " is malformed"));
}

void Set(const raft::Configuration& configuration, wire::RaftConfiguration& to) {
  for (raft::ReplicaId voter : configuration.voters) to.add_voters(voter.value());
  for (raft::ReplicaId learner : configuration.learners) to.add_learners(learner.value());
}

raft::Configuration Get(const wire::RaftConfiguration& from) {
  raft::Configuration configuration;
  for (uint64_t voter : from.voters()) configuration.voters.emplace_back(voter);
  for (uint64_t learner : from.learners()) configuration.learners.emplace_back(learner);
  return configuration;
}

void Set(const HistoryExtent& history, wire::AppliedRow::History& to) {
  to.set_enabled(history.enabled);
  to.set_renewed_at(history.renewed_at);
  to.set_trimmed(history.trimmed);
  to.set_last(history.last);
  to.set_mark(history.mark);
  to.set_marked_at(history.marked_at);
  to.set_bytes_since_mark(history.bytes_since_mark);
}

HistoryExtent Get(const wire::AppliedRow::History& from) {
  return {.enabled = from.enabled(),
          .renewed_at = from.renewed_at(),
          .trimmed = from.trimmed(),
          .last = from.last(),
          .mark = from.mark(),
          .marked_at = from.marked_at(),
          .bytes_since_mark = from.bytes_since_mark()};
}

void Set(const ChangeTracking& tracking, wire::AppliedRow::Tracking& to) {
  to.set_enabled(tracking.enabled);
  to.set_last_offset(tracking.last.offset);
  to.set_last_stamp(tracking.last.stamp);
  to.set_stored(tracking.stored);
  to.set_trimmed(tracking.trimmed);
  to.set_trimmed_at(tracking.trimmed_at);
  to.set_repository(tracking.repository);
  to.set_interval_ms(tracking.interval_ms);
  to.set_backed_up_at(tracking.backed_up_at);
  to.set_has_point(tracking.has_point);
}

ChangeTracking Get(const wire::AppliedRow::Tracking& from) {
  return {.enabled = from.enabled(),
          .last = {from.last_offset(), from.last_stamp()},
          .stored = from.stored(),
          .trimmed = from.trimmed(),
          .trimmed_at = from.trimmed_at(),
          .repository = from.repository(),
          .interval_ms = from.interval_ms(),
          .backed_up_at = from.backed_up_at(),
          .has_point = from.has_point()};
}

void Set(const CleanupProgress& cleanup, wire::AppliedRow::Cleanup& to) {
  to.set_history_through(cleanup.history_through);
  to.set_history_end(cleanup.history_end);
  to.set_last_participant(cleanup.last_participant);
  to.set_leases_dropped_at(cleanup.leases_dropped_at);
  to.set_done(cleanup.done);
}

CleanupProgress Get(const wire::AppliedRow::Cleanup& from) {
  return {.history_through = from.history_through(),
          .history_end = from.history_end(),
          .last_participant = from.last_participant(),
          .leases_dropped_at = from.leases_dropped_at(),
          .done = from.done()};
}

}  // namespace

void ToProto(const raft::LogPoint& point, wire::RaftPoint& to) {
  to.set_index(point.index.value());
  to.set_term(point.term.value());
  Set(point.configuration, *to.mutable_configuration());
}

raft::LogPoint FromProto(const wire::RaftPoint& from) {
  return {raft::LogIndex(from.index()), raft::Term(from.term()), Get(from.configuration())};
}

std::string EncodeEntry(const raft::Entry& entry) { return EncodeEntryHeader(entry) + entry.data; }

std::string EncodeEntryHeader(const raft::Entry& entry) {
  wire::RaftEntry row;
  row.set_term(entry.term.value());
  row.set_kind(static_cast<wire::RaftEntry::Kind>(entry.kind));
  if (entry.kind == raft::EntryKind::kConfiguration) Set(entry.configuration, *row.mutable_configuration());
  std::string header = Encode(row);
  if (entry.data.empty()) return header;
  // The tag and the length of the field `data`, as protobuf writes them.
  constexpr int kLengthDelimited = 2;
  uint8_t field[11] = {wire::RaftEntry::kDataFieldNumber << 3 | kLengthDelimited};
  header.append(field, google::protobuf::io::CodedOutputStream::WriteVarint64ToArray(entry.data.size(), field + 1));
  return header;
}

absl::StatusOr<raft::EntryPtr> DecodeEntry(raft::LogIndex index, std::string_view row) {
  wire::RaftEntry from;
  if (absl::Status status = Decode("an entry of the log", row, from); !status.ok()) return status;
  if (!wire::RaftEntry::Kind_IsValid(from.kind())) {
    return absl::DataLossError(absl::StrCat("entry ", index.value(), " of the log is of an unknown kind"));
  }
  auto entry = std::make_shared<raft::Entry>();
  entry->index = index;
  entry->term = raft::Term(from.term());
  entry->kind = static_cast<raft::EntryKind>(from.kind());
  entry->data = std::move(*from.mutable_data());
  entry->configuration = Get(from.configuration());
  return entry;
}

std::string EncodeHardState(const raft::HardState& hard_state) {
  wire::RaftHardState row;
  row.set_term(hard_state.term.value());
  row.set_vote(hard_state.vote.value());
  row.set_commit(hard_state.commit.value());
  return Encode(row);
}

absl::StatusOr<raft::HardState> DecodeHardState(std::string_view row) {
  wire::RaftHardState from;
  if (absl::Status status = Decode("a replica's term and vote", row, from); !status.ok()) return status;
  return raft::HardState{raft::Term(from.term()), raft::ReplicaId(from.vote()), raft::LogIndex(from.commit())};
}

std::string EncodeCopy(const Copy& copy) {
  wire::CopyRow row;
  row.set_replica(copy.replica.value());
  row.set_state(copy.state.value());
  ToProto(copy.start, *row.mutable_start());
  return Encode(row);
}

absl::StatusOr<Copy> DecodeCopy(std::string_view row) {
  wire::CopyRow from;
  if (absl::Status status = Decode("the record of a replica", row, from); !status.ok()) return status;
  return Copy{raft::ReplicaId(from.replica()), StateId(from.state()), FromProto(from.start())};
}

std::string EncodeApplied(const AppliedPoint& applied) {
  wire::AppliedRow row;
  ToProto(applied.point, *row.mutable_point());
  row.set_revision(applied.revision);
  row.set_clock(applied.clock);
  row.set_forgotten(applied.forgotten.value());
  row.set_target_epoch(applied.target.epoch);
  for (const raft::ReplicaId voter : applied.target.voters) row.add_target_voters(voter.value());
  if (applied.history != HistoryExtent()) Set(applied.history, *row.mutable_history());
  row.set_scaled_limits(applied.scaled_limits);
  row.set_has_stamped_rows(applied.has_stamped_rows);
  row.set_partial_requests(applied.partial_requests);
  if (applied.sealed.has_value()) ToProto(*applied.sealed, *row.mutable_sealed());
  row.set_shard(applied.shard);
  row.set_split_attempt(applied.split_attempt);
  if (applied.cleanup != CleanupProgress()) Set(applied.cleanup, *row.mutable_cleanup());
  if (applied.tracking != ChangeTracking()) Set(applied.tracking, *row.mutable_tracking());
  return Encode(row, applied.partial_requests == 0 ? kVersion : kPartialEntryVersion);
}

absl::StatusOr<AppliedPoint> DecodeApplied(std::string_view row) {
  wire::AppliedRow from;
  absl::Status status = Decode("the record of what a state has applied", row, from, kPartialEntryVersion);
  if (!status.ok()) return status;
  AppliedPoint applied{FromProto(from.point()), from.revision(), from.clock(), raft::LogIndex(from.forgotten())};
  applied.target.epoch = from.target_epoch();
  for (const uint64_t voter : from.target_voters()) applied.target.voters.emplace_back(voter);
  applied.history = Get(from.history());
  applied.scaled_limits = from.scaled_limits();
  applied.has_stamped_rows = from.has_stamped_rows();
  applied.partial_requests = from.partial_requests();
  if (from.has_sealed()) applied.sealed = FromProto(from.sealed());
  applied.shard = static_cast<ShardId>(from.shard());
  applied.split_attempt = from.split_attempt();
  applied.cleanup = Get(from.cleanup());
  applied.tracking = Get(from.tracking());
  return applied;
}

void AppendBigEndian(std::string& out, uint64_t value, int bytes) {
  for (int shift = 8 * (bytes - 1); shift >= 0; shift -= 8) out.push_back(static_cast<char>(value >> shift));
}

uint64_t ReadBigEndian(std::string_view bytes) {
  uint64_t value = 0;
  for (char byte : bytes) value = value << 8 | static_cast<unsigned char>(byte);
  return value;
}

}  // namespace troupe
