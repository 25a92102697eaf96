#include "kvstore/storage/rocksdb/rocksdb_stores.h"

#include <glog/logging.h>
#include <rocksdb/env.h>

#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "kvstore/storage/buffered_state_store.h"
#include "kvstore/storage/restore.h"
#include "kvstore/storage/rocksdb/rocksdb_log_store.h"
#include "kvstore/storage/rocksdb/rocksdb_private_files.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace troupe {
namespace {

absl::Status OnlyCopyDamaged(const absl::Status& why) {
  // This is no kDataLoss, for which --reinitialize would set the only copy aside.
  return absl::FailedPreconditionError(
      absl::StrCat(why.message(),
                   "\n  no other node has a replica that votes: put the directory back as it was, or restore a "
                   "backup into a new cluster (troupe help restore); in a cluster of two nodes, you can also run "
                   "troupe-node recover on the other node's directory"));
}

absl::Status Remove(rocksdb::Env& env, const std::string& directory) {
  std::vector<std::string> files;
  if (!env.GetChildren(directory, &files).ok()) return absl::OkStatus();  // there is none
  for (const std::string& file : files) {
    if (file != "." && file != "..") (void)env.DeleteFile(absl::StrCat(directory, "/", file));
  }
  return ToStatus(env.DeleteDir(directory), "remove", directory);
}

absl::Status SetAside(rocksdb::Env& env, const std::string& directory, const std::string& aside) {
  std::vector<std::string> files;
  absl::Status moved = Remove(env, aside);
  if (moved.ok()) moved = ToStatus(env.CreateDir(aside), "make", aside);
  if (moved.ok()) moved = ToStatus(env.GetChildren(directory, &files), "read", directory);
  for (const std::string& file : files) {
    if (!moved.ok()) return moved;
    if (file == "." || file == "..") continue;
    const std::string from = absl::StrCat(directory, "/", file);
    // A store has no directories, but its volume may have lost+found, and what was set aside.
    if (bool is_directory = false; env.IsDirectory(from, &is_directory).ok() && is_directory) continue;
    moved = ToStatus(env.RenameFile(from, absl::StrCat(aside, "/", file)), "move", from);
  }
  return moved;
}

// Opening for writing deletes every table that a damaged or missing manifest does not list. So states that cannot be
// replaced are first checked without changing a file.
absl::Status ProtectSoleReplicas(LogStore& logs, rocksdb::Env& env, const std::string& directory) {
  const auto inspect = [&] {
    const auto states = RocksDbStateStore::Open(directory, &env, /*owner=*/"", OpenMode::kReadOnly);
    return states.ok() ? CheckStates(logs, **states) : states.status();
  };
  if (CheckNote(env, directory).ok() && inspect().ok()) return absl::OkStatus();
  const absl::StatusOr<bool> replaceable = CanFetchStates(logs);
  if (!replaceable.ok() || *replaceable) return LogDamaged(replaceable.status());
  // A shard that has other replicas may have given up the files that it shares with one that has none.
  absl::Status status = RemoveNote(env, directory);
  if (status.ok()) status = inspect();
  return absl::IsDataLoss(status) ? OnlyCopyDamaged(status) : status;
}

}  // namespace

absl::StatusOr<Stores> OpenStores(const StoresOptions& options) {
  rocksdb::Env& env = options.env == nullptr ? PrivateFilesEnv() : *options.env;
  const std::string state = options.directory + "/state", aside = state + ".damaged";
  // Files cannot be renamed out of a state/ that is on its own volume.
  const std::string aside_on_volume = state + "/state.damaged";
  const std::string log = options.directory + "/log";
  if (absl::Status intact = RocksDbLogStore::CheckManifest(log, &env); !intact.ok()) return LogDamaged(intact);
  const OpenMode mode = options.pause_compaction ? OpenMode::kCompactionPaused : OpenMode::kNormal;
  absl::StatusOr<std::unique_ptr<RocksDbLogStore>> logs =
      RocksDbLogStore::Open(log, &env, options.owner, mode, options.budget);
  if (!logs.ok()) return LogDamaged(logs.status());
  if (options.read_all_logs) {
    for (const auto& [shard, copy] : (**logs).Copies()) {
      if (absl::Status read = (**logs).Load(shard).status(); !read.ok()) return LogDamaged(read);
    }
  }

  if (absl::Status safe = ProtectSoleReplicas(**logs, env, state); !safe.ok()) return safe;
  const auto open_states = [&] { return RocksDbStateStore::Open(state, &env, options.owner, mode, options.budget); };
  absl::StatusOr<std::unique_ptr<RocksDbStateStore>> states = open_states();
  // Without log.mark, a log that has lost everything looks new, and all states would be dropped as orphans.
  if (states.ok() && (**logs).highest_state() == StateId() &&
      !(**states).States().value_or(std::vector<StateId>()).empty()) {
    return LogDamaged(absl::DataLossError(absl::StrCat("the log in ", log, " is empty, but ", state, " is not")));
  }
  absl::Status sound = states.ok() ? DropOrphans(**logs, **states) : states.status();
  const bool files_damaged = absl::IsDataLoss(sound);
  if (sound.ok()) sound = CheckStates(**logs, **states);
  if (sound.ok()) {
    sound = Remove(env, aside);
    sound.Update(Remove(env, aside_on_volume));
  } else if (absl::IsDataLoss(sound)) {
    const absl::StatusOr<bool> others = CanFetchStates(**logs);
    if (!others.ok()) return LogDamaged(others.status());
    if (!*others) return OnlyCopyDamaged(sound);
    LOG(WARNING) << sound.message() << "; what is missing comes from the log, or from the other nodes";
    sound = absl::OkStatus();
    if (files_damaged) {
      states = absl::UnavailableError("closed");
      sound = SetAside(env, state, aside);
      if (!sound.ok()) sound = SetAside(env, state, aside_on_volume);
      if (sound.ok()) sound = (states = open_states()).status();
    }
  }
  if (!sound.ok()) return sound;
  RocksDbLogStore& log_store = **logs;
  RocksDbStateStore& state_store = **states;
  return Stores{.logs = *std::move(logs),
                .states = std::make_unique<BufferedStateStore>(*std::move(states), absl::SleepFor),
                .log_db = &log_store.db(),
                .state_db = &state_store.db(),
                .erased_logs = &log_store.erased(),
                .dropped_states = &state_store.dropped(),
                .slow_ranges = &state_store.slow_ranges(),
                .dropped_tables = &state_store.dropped_tables()};
}

}  // namespace troupe
