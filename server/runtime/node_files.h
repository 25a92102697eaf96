// Opens what a node has on disk: its directory, with the identity of the node, and the stores in it.
#ifndef TROUPE_SERVER_RUNTIME_NODE_FILES_H_
#define TROUPE_SERVER_RUNTIME_NODE_FILES_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/directory/data_dir.h"
#include "kvstore/storage/rocksdb/node_disk.h"
#include "server/config/node_config.h"
#include "server/node/probation.h"

namespace troupe {

struct NodeFilesOptions {
  DataDirOptions directory;
  // If something is damaged or lost that only other nodes have: whether this one begins anew, with a new id, and gets
  // its data from them. A directory that is whole stays as it is, so the flag may stand in a service's command line,
  // but not when a node is to found a cluster.
  bool replace_copy = false;
  bool knows_others = false;  // whether nodes to join were named
  ShardId shards = 0;         // how many a new cluster has
  ShardId legacy_shards = 0;  // how many the data of release 0.1 is migrated to
  // If set, it is asked whether a node that has never been in a cluster bootstraps one, although it has nodes to join.
  std::function<absl::StatusOr<bool>(DataDir& directory)> elect = nullptr;
  StorageBudget budget = {};
  std::string keep_cluster = {};  // see OpenProbation
};

struct NodeFiles {
  std::unique_ptr<DataDir> directory;
  std::unique_ptr<NodeDisk> disk;
  std::string set_aside;  // the directory that has what was there before; empty if nothing was replaced
  Probation probation = {};
};

DataDirOptions DirectoryOptionsOf(const NodeConfig& config);

// `troupe-node init`: makes an empty data directory that of a new cluster, and returns the cluster's ID. The node's
// first start creates the shards. kInvalidArgument if the settings are those of a node that joins.
absl::StatusOr<std::string> InitCluster(const NodeConfig& config);

// Migrates a directory of release 0.1 first, which may take long.
// `executor` and `exit` are those of LogWriter. Each error says what to do.
absl::StatusOr<NodeFiles> OpenNodeFiles(NodeFilesOptions options, Executor& executor, const LogWriter::Exit& exit);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_FILES_H_
