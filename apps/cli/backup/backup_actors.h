// Writes the rows of durable actors and keyspaces into files of a few megabytes, in the order that a restore needs.
#ifndef TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_
#define TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "apps/cli/backup/backup_format.h"
#include "apps/cli/backup/backup_writer.h"
#include "clients/cpp/backup_api.h"
#include "kvstore/keyspace/system_kind.h"

namespace troupe {

// A file has the rows of one stage, and a restore writes the stages in this order.
enum class ActorRestoreStage : uint8_t {
  kKeyspaces,  // the manifest lists these apart
  kQueues,     // with dead letters, events and data rows
  kExpiring,   // a sender's mark may be removed unless its outbox is there
  kHeads,      // an actor that has its head is complete
  kDue,        // these rows wake the actors
};

// kvstore/etcd/model/rows.h has the keys.
inline bool IsKeyspaceHead(SystemKind kind, std::string_view key) {
  return kind == SystemKind::kEtcd && key.starts_with('h');
}
enum class KeyspaceState : uint8_t { kOpen, kLoading, kDeleting, kDamaged };
KeyspaceState StateOfKeyspace(const std::string& head);

struct ActorCounts {
  void Add(const BackupApi::SystemRow& row);

  uint64_t actors = 0;
  uint64_t queued_messages = 0;
  uint64_t open_keyspaces = 0;
};

struct ShardActors {
  std::multimap<ActorRestoreStage, BackupFile> files;
  ActorCounts counts;
};

class ActorBackup {
 public:
  explicit ActorBackup(BackupWriter& writer) : writer_(writer) {}

  absl::Status Add(std::span<const BackupApi::SystemRow> rows);
  absl::StatusOr<ShardActors> Finish() &&;

 private:
  absl::Status Flush();

  BackupWriter& writer_;
  ShardActors actors_;
  // The next file. Rows come in key order, so the stage changes only a few times.
  ActorRestoreStage stage_ = ActorRestoreStage::kQueues;
  std::string pending_;
  uint64_t pending_rows_ = 0;
};

// Sets the manifest's actors and keyspaces, if there are any.
void AddActorFiles(std::span<const ShardActors> shards, BackupManifest& manifest);
// The same for its users, whose file this writes.
absl::Status WriteUsers(std::span<const BackupApi::SystemRow> rows, BackupWriter& writer, BackupManifest& manifest);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_BACKUP_ACTORS_H_
