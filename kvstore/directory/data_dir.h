// A node's data directory: the identity of its owner, and the locks that keep a second process out.
//
//   NODE    the owner's identity, for people and programs: format, ids, name, role, generation, pid, start
//   PEERS   up to 64 addresses of other nodes, a line each: a hint for the next start
//   LINEAGE what tells a copied or rolled-back directory (cluster/membership/lineage.h), after a line with its checksum
//           (a LineageFile with the last 32 processes and 256 storage nodes; ignored if damaged or of another cluster)
//   PROMISE the node IDs of the last promise in the election of --bootstrap-expect, a line each
//   LOCK    locked (flock) while a process uses the directory, for release 0.7, which lacks directory_locks.h
//   STORE   exists since the store was first made
//   PROBATION exists while the cluster that this node bootstrapped is new (server/runtime/probation_file.h)
//   RECOVERY  the RecoveryPlan that is being applied, in JSON (recovery/survivor.h)
//   log/    the Raft logs of the shards' copies (storage/log_store.h), with log.mark (storage/rocksdb_log_mark.h)
//   state/  their data (storage/state_store.h). Like log/, it may be an empty directory at the first start.
//   GIVEN-UP        in either marks a damaged store, which only a recovery still uses
//   state.damaged/  a damaged state, until a start finds all replicas intact; inside state/ if that is another volume
//   migration.tmp/  the new stores during a migration from release 0.1
//   replaced-N/     what --reinitialize has moved aside
//   *.replaced      a file that a running node found in the place of its own (file_guard.h)
//
// Each error says what happened, with the path. If the user can do something about it, a second, indented line says
// what.
//
// Read next: data_dir_io.h, file_guard.h, docs/internals/storage-formats.md.
#ifndef TROUPE_KVSTORE_DIRECTORY_DATA_DIR_H_
#define TROUPE_KVSTORE_DIRECTORY_DATA_DIR_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"
#include "cluster/node_identity.h"
#include "kvstore/directory/directory_locks.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe {

class FileGuard;

// Whether a node that has lost its own copies may get them from others: from those that it knows from before, or if it
// knows none, from those that it is told to join. Clusters of two nodes have one voter for each shard.
bool OthersMayHaveCopies(const std::vector<std::string>& peers, bool join);
// The error of a node that is to be replaced though nobody has copies. `why` says in its first line what is damaged,
// and then advises --reinitialize.
absl::Status NobodyHasCopiesError(const absl::Status& why);

// Whether DataDir::Open has refused to create a cluster, because of Bootstrap::kNever.
bool NeedsInit(const absl::Status& error);

struct DataDirOptions {
  // When a node that has no cluster, and joins none, creates one.
  enum class Bootstrap : uint8_t {
    kIfEmpty,
    kNever,   // an empty directory may be the mount point of a volume that is missing
    kAlways,  // a directory that has a cluster is refused
  };

  std::string path;
  // The name is not empty, and printable ASCII without '"' and '\'.
  std::string node_name;
  // Makes an id: 16 random bytes as 32 lower-case hex digits, different ones at each call. Called only when the
  // directory is founded.
  std::function<std::string()> make_id;
  // The time by the wall clock, for people to read.
  absl::Time now;
  // Whether a new directory belongs to a node that joins a cluster and does not found one.
  bool join = false;
  // Whether a directory whose NODE is lost or damaged becomes that of a new node, as by BeginAnew. It needs other nodes
  // that may have copies: those of PEERS, or with `join` those that are named.
  bool replace_damaged = false;
  // Whether this process has opened the directory before, so that its start is already counted in the generation.
  bool reopen = false;
  Bootstrap bootstrap = Bootstrap::kIfEmpty;
};

// DataDir is thread-safe.
class DataDir final : public NodeMemory {
 public:
  // The newest format, which a directory gets if it bootstraps a cluster. One that joins starts at 5, and follows the
  // cluster's version by RaiseFormat. Open turns format 4 into 5, and format 2 (release 0.1) needs a migration to 5.
  // Older formats are refused.
  static constexpr uint32_t kFormat = kNewestClusterVersion;

  // Takes the directory for this process until destruction, and raises its generation, durably. Founds a directory that
  // is missing or empty; a missing one is made with mode 0700, and so are its missing parents. Blocks on the disk.
  //   kFailedPrecondition: the directory is in use, of another format, another node's, or none of ours.
  //   kPermissionDenied, kResourceExhausted (disk full), ...: as errno says.
  //   kDataLoss:           NODE is damaged.
  static absl::StatusOr<std::unique_ptr<DataDir>> Open(const DataDirOptions& options);

  // Takes the directory of a stopped node for an offline tool. Changes nothing, not even the generation.
  static absl::StatusOr<std::unique_ptr<DataDir>> OpenStopped(const std::string& path);

  ~DataDir() override;
  DataDir(const DataDir&) = delete;
  DataDir& operator=(const DataDir&) = delete;

  const std::string& path() const { return path_; }

  // The id and the name of the node that the directory belongs to.
  const std::string& node_id() const { return node_.node_id; }
  const std::string& node_name() const { return node_.node_name; }
  // Whether this node founded its cluster, and so holds its store.
  bool founder() const { return node_.founder; }

  // The cluster's id as Open found or made it; empty when the node has joined no cluster yet.
  const std::string& cluster_id() const { return opened_cluster_id_; }
  // The run's number: 1 when the directory was founded, higher at each Open.
  uint64_t generation() const { return opened_generation_; }
  // The addresses that were saved last. Lines that hold no address are left out.
  const std::vector<std::string>& peers() const { return opened_peers_; }

  // Whether this Open founded the directory, or is the first after `troupe-node init`.
  bool founded() const { return founded_; }

  // Whether the directory is one of release 0.1. Open has then left NODE unchanged, and the node must not run before
  // MigrateDataDir (migration/migration.h) has converted the data and called SaveAsCurrentFormat.
  bool needs_migration() const;
  // Rewrites NODE atomically, with format 5 if it was older. Only for the start, before other threads use this object.
  absl::Status SaveAsCurrentFormat();

  uint32_t format() const;
  // Durably raises the format, after which older releases refuse the directory. Never lowers it.
  absl::Status RaiseFormat(uint32_t format);

  // Open locks the stores that exist. Call this after creating one. Only for the start, like SaveAsCurrentFormat.
  absl::Status LockStores();

  // Whether a store has ever been made in log/ and state/. MarkStoreMade records that durably; from then on, a store
  // that is not there has been lost.
  bool store_made() const;
  absl::Status MarkStoreMade() const;

  // Makes this the directory of a new node, which has the old one's name and joins the cluster anew. What the old one
  // had is set aside, and the name of its new directory returned. `make_id` is that of DataDirOptions. If the process
  // ends in the midst of this, the next start refuses what is left, and it can be done again.
  absl::StatusOr<std::string> BeginAnew(const std::function<std::string()>& make_id);

  // The promise of cluster/bootstrap/election.h. A missing or damaged one reads as none, and is made again.
  std::vector<std::string> ReadPromise() const;
  absl::Status SavePromise(const std::vector<std::string>& node_ids) const;
  static bool IsNodeId(const std::string& text);

  // Stores a plan at recovery_path(). No release starts a node here until FinishRecovery has moved the directory to its
  // new cluster. Both are durable, and may be repeated.
  absl::Status BeginRecovery(const std::string& plan);
  absl::Status FinishRecovery(const std::string& cluster_id, const std::vector<std::string>& peers);
  std::string recovery_path() const { return path_ + "/RECOVERY"; }

  // Keeps the files through `guard` from now on. Only for the end of the start, before other threads use this object.
  void GuardWith(std::shared_ptr<FileGuard> guard);
  // Durably replace and remove a small file in this directory. Removing a missing one succeeds.
  absl::Status Save(const std::string& path, const std::string& text) const;
  absl::Status Remove(const std::string& path) const;

  absl::Status SaveIdentity(const std::string& cluster_id, uint64_t generation) override;
  absl::Status SavePeers(const std::vector<std::string>& addresses) override;
  std::optional<std::string> SavedLineage() const override { return opened_lineage_; }
  absl::Status SaveLineage(const std::string& lineage) override;

  // The content of NODE.
  struct NodeFile {
    uint64_t format = kOldestClusterVersion;
    std::string cluster_id;  // empty while the node has no cluster
    std::string node_id;
    std::string node_name;
    bool founder = true;
    uint64_t generation = 0;
    uint64_t pid = 0;
    std::string started;
  };

 private:
  DataDir() = default;
  // Locks the directory and its stores, and changes no file.
  absl::Status LockDirectories();
  std::string node_path() const { return path_ + "/NODE"; }

  // Open sets these, and nothing changes them later.
  std::string path_;
  std::string opened_cluster_id_;
  uint64_t opened_generation_ = 0;
  std::vector<std::string> opened_peers_;
  std::string opened_lineage_;
  bool founded_ = false;
  DirectoryLocks directory_locks_;
  int lock_ = -1;                     // of LOCK
  std::shared_ptr<FileGuard> guard_;  // null until GuardWith

  mutable Mutex saving_;
  // saving_ guards the cluster id, the generation and the format. The rest never changes after Open and is read without
  // the lock, so the member is not marked as guarded.
  NodeFile node_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_DIRECTORY_DATA_DIR_H_
