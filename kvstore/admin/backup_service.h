// The logic of troupe.kv.v1.BackupService, below gRPC: how copies are compared, and keys leave and come back with their
// versions.
#ifndef TROUPE_KVSTORE_ADMIN_BACKUP_SERVICE_H_
#define TROUPE_KVSTORE_ADMIN_BACKUP_SERVICE_H_

#include "cluster/operators/done.h"
#include "kvstore/admin/backup_activity.h"
#include "kvstore/service/router.h"
#include "kvstore/service/txn_writer.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

// The service is thread-safe and never blocks. Its arguments must outlive it.
class BackupService {
 public:
  BackupService(Cluster& cluster, Router& router, const TxnWriter& txn_writer)
      : cluster_(cluster), router_(router), txn_writer_(txn_writer) {}

  void VerifyShard(const kv::v1::VerifyShardRequest& request, Duration timeout, Done<kv::v1::VerifyShardResponse> done);
  void VerifyFiles(const kv::v1::VerifyFilesRequest& request, Duration timeout, Done<kv::v1::VerifyFilesResponse> done);
  void HoldShard(const kv::v1::HoldShardRequest& request, Duration timeout, Done<kv::v1::HoldShardResponse> done);
  void OpenSnapshot(const kv::v1::OpenSnapshotRequest& request, Duration timeout,
                    Done<kv::v1::OpenSnapshotResponse> done);
  void CloseSnapshot(const kv::v1::CloseSnapshotRequest& request, Duration timeout,
                     Done<kv::v1::CloseSnapshotResponse> done);
  void TrackBackup(const kv::v1::TrackBackupRequest& request, Duration timeout, Done<kv::v1::TrackBackupResponse> done);
  void ForgetBackup(const kv::v1::ForgetBackupRequest& request, Duration timeout,
                    Done<kv::v1::ForgetBackupResponse> done);
  void ReadChangedRows(const kv::v1::ReadChangedRowsRequest& request, Duration timeout,
                       Done<kv::v1::ReadChangedRowsResponse> done);
  void ReadShard(const kv::v1::ReadShardRequest& request, Duration timeout, Done<kv::v1::ReadShardResponse> done);
  void HashShard(const kv::v1::HashShardRequest& request, Duration timeout, Done<kv::v1::HashShardResponse> done);
  void RestoreKeys(const kv::v1::RestoreKeysRequest& request, Duration timeout, Done<kv::v1::RestoreKeysResponse> done);
  void ReadSystemRows(const kv::v1::ReadSystemRowsRequest& request, Duration timeout,
                      Done<kv::v1::ReadSystemRowsResponse> done);
  void RestoreSystemRows(const kv::v1::RestoreSystemRowsRequest& request, Duration timeout,
                         Done<kv::v1::RestoreSystemRowsResponse> done);
  void RaiseRevisions(const kv::v1::RaiseRevisionsRequest& request, Duration timeout,
                      Done<kv::v1::RaiseRevisionsResponse> done);
  void RestoreActorRows(const kv::v1::RestoreActorRowsRequest& request, Duration timeout,
                        Done<kv::v1::RestoreActorRowsResponse> done);
  void TrackActorRestore(const kv::v1::TrackActorRestoreRequest& request, Duration timeout,
                         Done<kv::v1::TrackActorRestoreResponse> done);

  // The API reports each call that is part of a backup or restore, also those of other services.
  void NoteCall() { activity_.OnCall(router_.executor().Now()); }
  bool InUse() const { return activity_.IsRunning(router_.executor().Now()); }

 private:
  Cluster& cluster_;
  Router& router_;
  const TxnWriter& txn_writer_;
  BackupActivity activity_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_ADMIN_BACKUP_SERVICE_H_
