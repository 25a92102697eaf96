#include "kvstore/migration/migration.h"

#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "kvstore/migration/rocksdb_legacy_store.h"
#include "kvstore/migration/staging_directory.h"
#include "kvstore/storage/disk_space.h"
#include "kvstore/storage/rocksdb/rocksdb_stores.h"

namespace troupe {
namespace {

constexpr uint64_t kMiB = 1 << 20;
// RocksDB preallocates its write-ahead logs and manifests.
constexpr uint64_t kEmptyStoresBytes = 32 * kMiB;

absl::Status CheckFreeSpace(const std::string& path, uint64_t old_bytes) {
  // The new rows have longer headers, and their order compresses less well.
  const uint64_t needed = old_bytes + old_bytes / 4 + kEmptyStoresBytes;
  const uint64_t available = UseOfDisk(path).free;
  if (available >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(absl::StrCat("it needs ", (needed + kMiB - 1) / kMiB,
                                                   " MiB of free space, and the disk has ", available / kMiB, " MiB"));
}

// Leaves verified stores in the staging directory, and changes nothing outside it.
absl::Status Stage(const DataDir& directory, const StagingDirectory& staging, const MigrationOptions& options) {
  if (!directory.founder()) return absl::DataLossError("it has a store, but NODE describes a member without one");
  if (options.shards != LegacyStore::kShards) {
    return absl::FailedPreconditionError(
        absl::StrCat("it has ", LegacyStore::kShards, " shards, and this node is set up for ", options.shards));
  }
  if (absl::Status created = staging.Create(); !created.ok()) return created;
  const std::string old_path = directory.path() + "/state";
  if (absl::Status fits = CheckFreeSpace(directory.path(), LegacyStoreBytes(old_path)); !fits.ok()) return fits;

  options.progress("checking the old files", 0);
  const absl::StatusOr<std::unique_ptr<LegacyStore>> source = OpenLegacyStore(old_path);
  if (!source.ok()) return source.status();
  const StoresOptions target{.directory = staging.path(), .owner = directory.node_id()};
  {
    const absl::StatusOr<Stores> stores = OpenStores(target);
    if (!stores.ok()) return stores.status();
    absl::Status converted = ConvertShards(**source, *stores->logs, *stores->states, options.progress);
    if (!converted.ok()) return converted;
  }
  // Reopened stores show what is in the files, not what was in memory.
  const absl::StatusOr<Stores> stores = OpenStores(target);
  if (!stores.ok()) return stores.status();
  return VerifyConversion(**source, *stores->logs, *stores->states, options.progress);
}

// Replaces the remedy on the cause's second line, which is meant for a replicated store.
absl::Status MigrationError(const std::string& path, const absl::Status& cause) {
  const char* remedy = absl::IsDataLoss(cause) ? "restore the directory from a backup, since no other node has its "
                                                 "keys; after a power failure, see docs/operating/upgrading.md first"
                       : absl::IsResourceExhausted(cause)
                           ? "free some space or move the directory to a larger disk, then start again"
                           : "correct this and start again, or continue with release 0.1";
  return {cause.code(), absl::StrCat("cannot migrate ", path,
                                     " from release 0.1: ", cause.message().substr(0, cause.message().find('\n')),
                                     "\n  the old data is unchanged: ", remedy)};
}

}  // namespace

absl::Status MigrateDataDir(DataDir& directory, const MigrationOptions& options) {
  const StagingDirectory staging(directory.path());
  if (directory.needs_migration()) {
    // Members have no store, nor has a first node that was killed during its first start.
    const bool has_store = directory.store_made() || LegacyStoreBytes(directory.path() + "/state") > 0;
    absl::Status staged = staging.Discard();
    if (staged.ok() && has_store) staged = Stage(directory, staging, options);
    if (!staged.ok()) {
      staging.Discard().IgnoreError();  // the next start tries again
      return MigrationError(directory.path(), staged);
    }
    if (absl::Status committed = directory.SaveAsCurrentFormat(); !committed.ok()) return committed;
  }
  if (!staging.exists()) return absl::OkStatus();
  options.progress("replacing the old files", 0);
  absl::Status status = staging.Install();
  if (status.ok()) status = directory.MarkStoreMade();
  if (status.ok()) status = staging.Remove();
  if (status.ok()) options.progress("done", 0);
  return status;
}

}  // namespace troupe
