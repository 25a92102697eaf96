// How the client library makes the calls of BackupApi.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_BACKUP_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_BACKUP_H_

#include <span>
#include <string>
#include <vector>

#include "clients/cpp/backup_api.h"
#include "clients/cpp/internal/calls/retrying_calls.h"

namespace troupe {

class ClientBackup final : public BackupApi {
 public:
  // The calls must outlive this object.
  explicit ClientBackup(RetryingCalls& calls) : calls_(calls) {}

  absl::StatusOr<ShardCopies> VerifyShard(uint32_t shard, uint64_t place, absl::Duration timeout) override;
  absl::StatusOr<std::string> VerifyFiles(const std::string& node, absl::Duration timeout) override;
  absl::StatusOr<HeldShard> HoldShard(uint32_t position, absl::Duration timeout) override;
  absl::StatusOr<std::vector<HeldShard>> OpenSnapshot(absl::Duration timeout, bool continuous) override;
  absl::Status CloseSnapshot(const std::vector<HeldShard>& shards, absl::Duration timeout) override;
  absl::Status TrackBackup(const Tracking& tracking, absl::Duration timeout) override;
  absl::Status ForgetBackup(absl::Duration timeout) override;
  absl::Status RestoreKeys(const std::vector<Key>& keys, absl::Duration timeout) override;
  absl::StatusOr<SystemPart> ReadSystemRows(const SystemQuery& query, absl::Duration timeout) override;
  absl::StatusOr<bool> RestoreSystemRows(const std::vector<SystemRow>& rows, absl::Duration timeout) override;
  absl::StatusOr<uint64_t> RaiseRevisions(uint64_t highest_old_revision, absl::Duration timeout) override;
  absl::StatusOr<ShardPart> ReadShard(const ShardQuery& query, absl::Duration timeout) override;
  absl::StatusOr<ChangedRows> ReadChangedRows(uint64_t moment, Position after, const std::string& cursor,
                                              absl::Duration timeout) override;
  absl::StatusOr<RestoredKeys> RestoreMissingKeys(const std::vector<Key>& keys, absl::Duration timeout) override;
  absl::StatusOr<RestoreRecord> RecordRestore(const RestoreRecord& record, uint64_t replaces,
                                              absl::Duration timeout) override;
  absl::StatusOr<std::string> RestoreActorRows(std::span<const SystemRow> rows, absl::Duration timeout) override;
  absl::StatusOr<ActorRestoreMark> TrackActorRestore(const ActorRestoreMark& reached, absl::Duration timeout) override;

 private:
  RetryingCalls& calls_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_BACKUP_H_
