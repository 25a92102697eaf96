#include "server/runtime/node_files.h"

#include <glog/logging.h>

#include <filesystem>
#include <random>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "kvstore/migration/migration.h"
#include "kvstore/storage/restore.h"
#include "server/runtime/probation_file.h"

namespace troupe {
namespace {

// Logs the start of each step of a migration, and then its progress at most once a second.
MigrationProgress LogProgress(Executor& executor) {
  return [&executor, logged = executor.Now()](std::string_view step, int percent) mutable {
    if (percent > 0 && executor.Now() - logged < absl::Seconds(1)) return;
    logged = executor.Now();
    LOG(INFO) << "migrating from release 0.1: " << step << (percent > 0 ? absl::StrCat(", ", percent, "%") : "");
  };
}

// Opens the stores. The first node of a cluster gets its copies of the shards at its first start.
absl::StatusOr<std::unique_ptr<NodeDisk>> OpenDisk(const DataDir& directory, const NodeFilesOptions& options,
                                                   Executor& executor, const LogWriter::Exit& exit) {
  const std::string log = directory.path() + "/log";
  const bool has_log = std::filesystem::exists(log + "/CURRENT");
  // An empty store in the place of one that was lost would forget what was promised and answered.
  const bool was_in_use = directory.store_made() || (directory.founder() && !directory.peers().empty());
  if (was_in_use && !has_log) {
    return absl::DataLossError(
        absl::StrCat(log,
                     " holds no store, but this node has run before: is a volume not mounted?\n  if it is lost and "
                     "other nodes have replicas, start this one with --reinitialize"
                     "\n  if none has, or most nodes have lost their logs, run: troupe-node recover DATA_DIR..."));
  }
  absl::StatusOr<std::unique_ptr<NodeDisk>> disk = NodeDisk::Open({.directory = directory.path(),
                                                                   .owner = directory.node_id(),
                                                                   .read_all_logs = options.replace_copy,
                                                                   .budget = options.budget},
                                                                  executor, exit);
  if (!disk.ok() || directory.store_made()) return disk;
  LogStore& logs = (*disk)->disk().logs;
  absl::Status made;
  if (directory.founder() && logs.Copies().empty()) {
    made =
        WriteProbation(directory, options.elect ? Probation::BeginElected(directory.cluster_id()) : Probation::Begin());
    if (made.ok()) made = FoundCopies(options.shards, logs);
  }
  if (made.ok()) made = directory.MarkStoreMade();
  if (!made.ok()) return made;
  return disk;
}

// Opens the directory again as that of a bootstrap node, if this node wins the election.
absl::Status ElectIfNew(NodeFilesOptions options, std::unique_ptr<DataDir>& directory) {
  // A node that knows peers, or replaces its data, belongs to a cluster that exists.
  const bool is_new = directory->cluster_id().empty() && directory->peers().empty() && !options.replace_copy;
  if (!options.elect || !is_new) return absl::OkStatus();
  const absl::StatusOr<bool> elected = options.elect(*directory);
  if (!elected.ok() || !*elected) return elected.status();
  directory.reset();
  options.directory.join = false;
  options.directory.reopen = true;
  options.directory.bootstrap = DataDirOptions::Bootstrap::kIfEmpty;
  absl::StatusOr<std::unique_ptr<DataDir>> reopened = DataDir::Open(options.directory);
  if (!reopened.ok()) return reopened.status();
  directory = *std::move(reopened);
  return absl::OkStatus();
}

std::string RandomId() {
  std::random_device entropy;
  std::string id;
  for (int i = 0; i < 4; ++i) id += absl::StrFormat("%08x", entropy());
  return id;
}

}  // namespace

DataDirOptions DirectoryOptionsOf(const NodeConfig& config) {
  using Bootstrap = DataDirOptions::Bootstrap;
  return {.path = config.data_dir,
          .node_name = config.name,
          .make_id = RandomId,
          .now = absl::Now(),
          .join = !config.join.empty(),
          .bootstrap = ServesOnlyLoopback(config) ? Bootstrap::kIfEmpty : Bootstrap::kNever};
}

absl::StatusOr<std::string> InitCluster(const NodeConfig& config) {
  if (!config.join.empty() || config.replace_copy) {
    return absl::InvalidArgumentError(
        "init creates a cluster of one node, so it takes neither --join nor --reinitialize; a node with those starts "
        "without init");
  }
  DataDirOptions options = DirectoryOptionsOf(config);
  options.bootstrap = DataDirOptions::Bootstrap::kAlways;
  const absl::StatusOr<std::unique_ptr<DataDir>> directory = DataDir::Open(options);
  if (!directory.ok()) return directory.status();
  return (*directory)->cluster_id();
}

absl::StatusOr<NodeFiles> OpenNodeFiles(NodeFilesOptions options, Executor& executor, const LogWriter::Exit& exit) {
  options.directory.replace_damaged = options.replace_copy;
  absl::StatusOr<std::unique_ptr<DataDir>> directory = DataDir::Open(options.directory);
  if (!directory.ok()) return directory.status();
  NodeFiles files{.directory = *std::move(directory)};
  absl::Status migrated =
      MigrateDataDir(*files.directory, {.shards = options.legacy_shards, .progress = LogProgress(executor)});
  if (!migrated.ok()) return migrated;
  if (absl::Status elected = ElectIfNew(options, files.directory); !elected.ok()) return elected;
  absl::StatusOr<std::unique_ptr<NodeDisk>> disk = OpenDisk(*files.directory, options, executor, exit);
  if (absl::IsDataLoss(disk.status()) && options.replace_copy) {
    if (!OthersMayHaveCopies(files.directory->peers(), options.knows_others)) {
      return absl::FailedPreconditionError(absl::StrCat(NobodyHasCopiesError(disk.status()).message(),
                                                        "\n  if the log is lost for good, run: troupe-node recover ",
                                                        files.directory->path()));
    }
    absl::StatusOr<std::string> aside = files.directory->BeginAnew(options.directory.make_id);
    if (!aside.ok()) return aside.status();
    files.set_aside = *std::move(aside);
    disk = OpenDisk(*files.directory, options, executor, exit);
  }
  if (!disk.ok()) return disk.status();
  files.disk = *std::move(disk);
  if (absl::Status locked = files.directory->LockStores(); !locked.ok()) return locked;
  files.directory->GuardWith(files.disk->guard());
  absl::StatusOr<Probation> probation = OpenProbation(*files.directory, options.keep_cluster);
  if (!probation.ok()) return probation.status();
  files.probation = *std::move(probation);
  // A node makes a promise only while no node in --join has a cluster, so the cluster that it joins is a new one.
  const bool joins_elected_node = options.elect && files.directory->cluster_id().empty() && !options.replace_copy &&
                                  !files.directory->ReadPromise().empty();
  if (joins_elected_node) files.probation = Probation::BeginElected("");
  return files;
}

}  // namespace troupe
