// Fills a new keyspace with keys from etcd, which keep their revisions. It stays closed until Open, so no client sees a
// part of an import. A repeated import starts over, since its input may differ.
#ifndef TROUPE_APPS_CLI_BACKUP_KEYSPACE_IMPORT_H_
#define TROUPE_APPS_CLI_BACKUP_KEYSPACE_IMPORT_H_

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "apps/cli/backup/import_record.h"
#include "apps/cli/commands/command_call.h"
#include "apps/cli/commands/patience.h"
#include "apps/cli/output/progress_line.h"
#include "kvstore/etcd/snapshot/snapshot_format.h"
#include "troupe/keyspace/v1/keyspace.pb.h"

namespace troupe {

// The first call creates the keyspace. Transient errors are retried.
class KeyspaceImport {
 public:
  KeyspaceImport(CommandCall call, std::string name, ProgressLine& progress)
      : call_(call), name_(std::move(name)), patience_(call, progress) {}

  // Call it first, if at all. The TTLs start with Open.
  absl::Status WriteLeases(const etcd::LeaseTtls& leases);
  // The keys must fit one LoadKeyspaceRequest.
  absl::Status Write(const std::vector<ImportRecord>& keys);
  absl::Status Open(int64_t etcd_revision);

  absl::Status CreateOnce();
  bool created() const { return creation_id_ != 0; }
  const std::string& name() const { return name_; }
  Patience& patience() { return patience_; }

 private:
  absl::Status Load(keyspace::v1::LoadKeyspaceRequest request);
  absl::Status RemoveUnfinished();

  const CommandCall call_;
  const std::string name_;
  Patience patience_;
  uint64_t creation_id_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_KEYSPACE_IMPORT_H_
