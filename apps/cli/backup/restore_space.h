// Reserves disk space on the nodes for a restore, so that it does not begin unless it fits, and so that moves and
// splits do not take its space meanwhile. kvstore/storage/space_account.h is the nodes' side.
//
// A backup is uncompressed, and the nodes compress what they store. So a backup records the size that its data had on
// disk. For a backup without that size, only an upper bound is known, and the restore may fit although that bound does
// not.
#ifndef TROUPE_APPS_CLI_BACKUP_RESTORE_SPACE_H_
#define TROUPE_APPS_CLI_BACKUP_RESTORE_SPACE_H_

#include <cstdint>
#include <thread>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "troupe/cluster/v1/placement.pb.h"

namespace troupe {

// The disk space of one replica of the cluster's data, without the history of watches.
absl::StatusOr<uint64_t> StoredBytesOfCluster(KvApi& api, absl::Duration timeout);

// Holds the reservation, and renews it in the background, until it is destroyed.
class RestoreSpace {
 public:
  // `file_bytes` is the part of the backup's files that will be restored.
  RestoreSpace(CommandCall call, const BackupManifest& manifest, uint64_t file_bytes);
  RestoreSpace(const RestoreSpace&) = delete;
  RestoreSpace& operator=(const RestoreSpace&) = delete;
  ~RestoreSpace();

  // Waits for the space. kAlreadyExists is a refusal whose message has the remedy. If the nodes cannot reserve, or the
  // size is too uncertain to refuse, this succeeds without a reservation.
  absl::Status Reserve(Patience& patience);

 private:
  absl::StatusOr<cluster::v1::ReserveSpaceResponse> Request(uint64_t bytes, absl::Duration timeout) const;
  uint64_t RemainingBytes(uint64_t stored_bytes) const;
  void Renew() const;

  const CommandCall call_;
  const uint64_t needed_bytes_;  // on disk, for one replica
  const bool may_refuse_;
  uint64_t other_bytes_ = 0;  // what the cluster stored before, and is not part of the backup
  std::jthread renewals_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_RESTORE_SPACE_H_
