#include "clients/cpp/internal/calls/client_backup.h"

#include <utility>

#include "clients/cpp/internal/calls/backup_wire.h"
#include "kvstore/keyspace/cluster_version.h"
#include "troupe/kv/v1/backup.grpc.pb.h"

namespace troupe {
namespace {

using BackupStub = kv::v1::BackupService::Stub;

BackupApi::HeldShard HeldShardOf(const kv::v1::HoldShardResponse& wire) {
  return {wire.moment(),
          wire.revision(),
          wire.first_bucket(),
          wire.last_bucket(),
          wire.has_system_rows(),
          wire.clock(),
          {wire.position().offset(), wire.position().stamp()}};
}

}  // namespace

absl::StatusOr<BackupApi::ShardCopies> ClientBackup::VerifyShard(uint32_t shard, uint64_t place,
                                                                 absl::Duration timeout) {
  kv::v1::VerifyShardRequest request;
  request.set_shard(shard);
  request.set_place(place);
  const auto response = calls_.Call(&BackupStub::VerifyShard, request, {timeout});
  if (!response.ok()) return response.status();
  ShardCopies copies{.keys = response->keys(),
                     .bytes = response->bytes(),
                     .place = response->place(),
                     .shard_id = response->shard_id(),
                     .first_bucket = response->first_bucket(),
                     .last_bucket = response->last_bucket(),
                     .shards = response->shards()};
  for (const kv::v1::VerifyShardResponse::Copy& wire : response->copies()) {
    Copy& copy = copies.copies.emplace_back(Copy{wire.node(), wire.error(), {}, wire.not_ready()});
    for (int i = 0; i < wire.first_slots_size() && i < wire.last_slots_size(); ++i) {
      copy.differs_in.emplace_back(wire.first_slots(i), wire.last_slots(i));
    }
  }
  return copies;
}

absl::StatusOr<std::string> ClientBackup::VerifyFiles(const std::string& node, absl::Duration timeout) {
  kv::v1::VerifyFilesRequest request;
  request.set_node(node);
  const auto response = calls_.Call(&BackupStub::VerifyFiles, request, {timeout});
  if (!response.ok()) return response.status();
  return response->damage();
}

absl::StatusOr<BackupApi::HeldShard> ClientBackup::HoldShard(uint32_t position, absl::Duration timeout) {
  kv::v1::HoldShardRequest request;
  request.set_shard(position);
  request.set_with_system_rows(true);
  request.set_live_position(true);
  request.set_known_version(kNewestClusterVersion);
  const auto response = calls_.Call(&BackupStub::HoldShard, request, {timeout});
  if (!response.ok()) return response.status();
  return HeldShardOf(*response);
}

absl::StatusOr<std::vector<BackupApi::HeldShard>> ClientBackup::OpenSnapshot(absl::Duration timeout, bool continuous) {
  kv::v1::OpenSnapshotRequest request;
  request.set_continuous(continuous);
  request.set_known_version(kNewestClusterVersion);
  const auto response = calls_.Call(&BackupStub::OpenSnapshot, request, {timeout});
  if (!response.ok()) return response.status();
  std::vector<HeldShard> shards;
  shards.reserve(static_cast<size_t>(response->shards_size()));
  for (const kv::v1::HoldShardResponse& shard : response->shards())
    shards.emplace_back(HeldShardOf(shard)).continuous = continuous;
  return shards;
}

absl::Status ClientBackup::CloseSnapshot(const std::vector<HeldShard>& shards, absl::Duration timeout) {
  kv::v1::CloseSnapshotRequest request;
  for (const HeldShard& shard : shards) request.add_moments(shard.moment);
  return calls_.Call(&BackupStub::CloseSnapshot, request, {timeout}).status();
}

absl::Status ClientBackup::TrackBackup(const Tracking& tracking, absl::Duration timeout) {
  kv::v1::TrackBackupRequest request;
  request.set_repository(tracking.repository);
  request.set_interval_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(tracking.interval)));
  request.set_point_age_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(tracking.point_age)));
  for (const HeldShard& shard : tracking.stored) {
    kv::v1::HoldShardResponse& stored = *request.add_stored();
    stored.set_last_bucket(shard.last_bucket);
    stored.mutable_position()->set_offset(shard.position.offset);
  }
  return calls_.Call(&BackupStub::TrackBackup, request, {timeout}).status();
}

absl::Status ClientBackup::ForgetBackup(absl::Duration timeout) {
  return calls_.Call(&BackupStub::ForgetBackup, kv::v1::ForgetBackupRequest(), {timeout}).status();
}

absl::StatusOr<BackupApi::ShardPart> ClientBackup::ReadShard(const ShardQuery& query, absl::Duration timeout) {
  kv::v1::ReadShardRequest request;
  request.set_shard(query.shard);
  request.set_moment(query.moment);
  request.set_cursor(query.cursor);
  request.set_continuous(query.continuous);
  auto response = calls_.Call(&BackupStub::ReadShard, request, {timeout});
  if (!response.ok()) return response.status();
  return ShardPart{TakeBackupKeys(*response), response->cursor(), response->leased_keys()};
}

absl::StatusOr<BackupApi::ChangedRows> ClientBackup::ReadChangedRows(uint64_t moment, Position after,
                                                                     const std::string& cursor,
                                                                     absl::Duration timeout) {
  kv::v1::ReadChangedRowsRequest request;
  request.set_moment(moment);
  request.mutable_after()->set_offset(after.offset);
  request.mutable_after()->set_stamp(after.stamp);
  request.set_cursor(cursor);
  auto response = calls_.Call(&BackupStub::ReadChangedRows, request, {timeout});
  if (!response.ok()) return response.status();
  ChangedRows changed{TakeBackupKeys(*response), TakeSystemRows(*response), {}, response->cursor()};
  for (const kv::v1::SystemRow& row : response->deleted()) changed.deleted.push_back({row.kind(), row.key()});
  return changed;
}

absl::Status ClientBackup::RestoreKeys(const std::vector<Key>& keys, absl::Duration timeout) {
  kv::v1::RestoreKeysRequest request;
  for (const Key& key : keys) AddBackupKey(key, request);
  // To write the same keys again does no harm, so this may be sent again like a question.
  return calls_.Call(&BackupStub::RestoreKeys, request, {timeout}).status();
}

absl::StatusOr<BackupApi::SystemPart> ClientBackup::ReadSystemRows(const SystemQuery& query, absl::Duration timeout) {
  kv::v1::ReadSystemRowsRequest request;
  request.set_shard(query.shard);
  request.set_moment(query.moment);
  request.set_after_kind(query.after_kind);
  request.set_after_key(query.after_key);
  request.set_renew_only(query.renew_only);
  request.set_with_keyspaces(query.with_keyspaces);
  request.set_continuous(query.continuous);
  auto response = calls_.Call(&BackupStub::ReadSystemRows, request, {timeout});
  if (!response.ok()) return response.status();
  if (response->more() && response->rows().empty()) {
    return absl::InternalError("the node announced more system rows, but sent none");
  }
  return SystemPart{.rows = TakeSystemRows(*response), .more = response->more()};
}

absl::StatusOr<bool> ClientBackup::RestoreSystemRows(const std::vector<SystemRow>& rows, absl::Duration timeout) {
  kv::v1::RestoreSystemRowsRequest request;
  AddSystemRows(rows, request);
  // Safe to retry: a second attempt finds the rows and writes nothing.
  const auto response = calls_.Call(&BackupStub::RestoreSystemRows, request, {timeout});
  if (!response.ok()) return response.status();
  return response->written();
}

absl::StatusOr<uint64_t> ClientBackup::RaiseRevisions(uint64_t highest_old_revision, absl::Duration timeout) {
  kv::v1::RaiseRevisionsRequest request;
  request.set_highest_old_revision(highest_old_revision);
  const auto response = calls_.Call(&BackupStub::RaiseRevisions, request, {timeout});
  if (!response.ok()) return response.status();
  return response->revision();
}

absl::StatusOr<BackupApi::RestoredKeys> ClientBackup::RestoreMissingKeys(const std::vector<Key>& keys,
                                                                         absl::Duration timeout) {
  kv::v1::RestoreKeysRequest request;
  request.set_only_missing(true);
  for (const Key& key : keys) AddBackupKey(key, request);
  // Safe to retry: a second attempt keeps what the first has written.
  const auto response = calls_.Call(&BackupStub::RestoreKeys, request, {timeout});
  if (!response.ok()) return response.status();
  return RestoredKeys{response->written(), response->kept(), response->differing()};
}

absl::StatusOr<BackupApi::RestoreRecord> ClientBackup::RecordRestore(const RestoreRecord& record, uint64_t replaces,
                                                                     absl::Duration timeout) {
  kv::v1::TrackActorRestoreRequest request;
  if (record.id != 0) {
    request.mutable_restore()->set_id(record.id);
    request.mutable_restore()->set_description(record.description);
    request.mutable_restore()->set_finished(record.finished);
    request.set_replaces(replaces);
  }
  const auto response = calls_.Call(&BackupStub::TrackActorRestore, request, {timeout});
  if (!response.ok()) return response.status();
  return RestoreRecord{response->restore().id(), response->restore().description(), response->restore().finished()};
}

absl::StatusOr<std::string> ClientBackup::RestoreActorRows(std::span<const SystemRow> rows, absl::Duration timeout) {
  kv::v1::RestoreActorRowsRequest request;
  AddSystemRows(rows, request);
  const auto response = calls_.Call(&BackupStub::RestoreActorRows, request, {timeout});
  if (!response.ok()) return response.status();
  return response->conflicting_key();
}

absl::StatusOr<BackupApi::ActorRestoreMark> ClientBackup::TrackActorRestore(const ActorRestoreMark& reached,
                                                                            absl::Duration timeout) {
  kv::v1::TrackActorRestoreRequest request;
  request.set_backup(reached.backup);
  request.set_steps(reached.steps);
  const auto response = calls_.Call(&BackupStub::TrackActorRestore, request, {timeout});
  if (!response.ok()) return response.status();
  return ActorRestoreMark{response->backup(), response->steps()};
}

}  // namespace troupe
