// A data directory, its subdirectories and its lock, held open so that a node can tell what has become of them.
//
// A deleted directory is created again. One that was moved or unmounted is not: it may come back, and must then have
// all that was acknowledged. Nor is anything written into a directory that somebody else has put at the path.
#ifndef TROUPE_KVSTORE_DIRECTORY_HELD_DIRECTORIES_H_
#define TROUPE_KVSTORE_DIRECTORY_HELD_DIRECTORIES_H_

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "kvstore/directory/held_file.h"
#include "support/file.h"

namespace troupe {

// Thread-safe. Paths are compared as text.
class HeldDirectories {
 public:
  // This process must have locked `root`/LOCK, if that exists.
  explicit HeldDirectories(const std::string& root);

  // Does nothing if the directory is held already, or does not exist.
  void Hold(const std::string& path);
  // Makes sure that each path leads to its directory, that the directory is writable, and that LOCK is locked.
  absl::Status Restore();
  // A path that leads to the directory even if it was moved.
  std::string Resolve(const std::string& path);
  absl::Status Sync(const std::string& path);

  // While `condition` holds, Restore creates nothing, and fails if a directory is deleted. It is called on any thread.
  void SuspendCreationWhile(std::function<bool()> condition);
  bool RootWasDeleted();
  // Removes those that are empty, subdirectories first.
  void RemoveEmpty();

 private:
  bool MayCreate() const TROUPE_REQUIRES(mutex_) { return !creation_suspended_ || !creation_suspended_(); }
  absl::Status RestoreLock() TROUPE_REQUIRES(mutex_);

  const std::string root_;
  const std::optional<FileId> first_lock_;
  Mutex mutex_;
  std::map<std::string, file::Descriptor> directories_ TROUPE_GUARDED_BY(mutex_);  // parents come first
  file::Descriptor new_lock_ TROUPE_GUARDED_BY(mutex_);
  std::function<bool()> creation_suspended_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_DIRECTORY_HELD_DIRECTORIES_H_
