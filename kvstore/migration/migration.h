// Converts a data directory of release 0.1 (format 2) to the current format. docs/operating/upgrading.md is the
// operator's view.
//
// In 0.1 the node that bootstrapped the cluster held all shards, without Raft; the other nodes held no data. The
// migration reads that store (legacy_store.h), builds and verifies new stores (conversion.h) in a staging directory,
// and then swaps them in (staging_directory.h).
//
// Rewriting NODE is the commit point. Before it the old files are unchanged, 0.1 can still open them, and an
// interrupted migration starts over. After it 0.1 refuses the directory, and the next start completes the swap.
//
// Read next: conversion.h, then staging_directory.h.
#ifndef TROUPE_KVSTORE_MIGRATION_MIGRATION_H_
#define TROUPE_KVSTORE_MIGRATION_MIGRATION_H_

#include "absl/status/status.h"
#include "kvstore/directory/data_dir.h"
#include "kvstore/migration/conversion.h"

namespace troupe {

struct MigrationOptions {
  ShardId shards = 0;  // how many shards this program serves
  MigrationProgress progress;
};

// Runs or completes a migration if the directory needs one. To be called at each start, before the stores are opened.
//   kDataLoss:           the old data is damaged or missing.
//   kResourceExhausted:  the disk cannot hold the old and the new data together.
//   kFailedPrecondition: the files are not laid out as release 0.1 left them.
absl::Status MigrateDataDir(DataDir& directory, const MigrationOptions& options);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_MIGRATION_MIGRATION_H_
