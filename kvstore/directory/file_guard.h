// Notices when a file that the node needs at its next start is deleted, replaced or truncated, and rewrites it.
//
// A write to a deleted file succeeds, and so does its sync. So a node creates, renames and deletes its files through
// this guard, which then knows what the data directory should contain, and Repair compares that with what it does
// contain. Writes pay no system call for this.
//
// Read next: held_file.h, held_directories.h, kvstore/storage/rocksdb/rocksdb_guarded_files.h.
#ifndef TROUPE_KVSTORE_DIRECTORY_FILE_GUARD_H_
#define TROUPE_KVSTORE_DIRECTORY_FILE_GUARD_H_

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "kvstore/directory/held_directories.h"
#include "kvstore/directory/held_file.h"

namespace troupe {

// Thread-safe, if no two threads change one path. Rewriting a file holds up no other file.
class FileGuard {
 public:
  // Gets a clause such as "data/NODE was deleted", before the file is rewritten.
  using OnDamage = absl::FunctionRef<void(const std::string& damage)>;

  explicit FileGuard(const std::string& data_directory) : directories_(data_directory) {}

  // The message of these calls' errors is only the cause.
  absl::StatusOr<std::shared_ptr<HeldFile>> Open(const std::string& path, HeldFile::Access access);
  absl::Status Delete(const std::string& path);
  // These two are for sealed files. A file that leaves its directory is no longer guarded.
  absl::Status Rename(const std::string& from, const std::string& to);
  absl::Status Link(const std::string& from, const std::string& to);
  // As file::Replace.
  absl::Status Replace(const std::string& path, std::string_view bytes);

  using Files = std::vector<std::pair<std::string, std::shared_ptr<HeldFile>>>;
  Files List() const;
  // Null if the file is not guarded.
  std::shared_ptr<HeldFile> Find(const std::string& path) const;
  // A path that leads into the file's directory even if that was moved.
  std::string Resolve(const std::string& path);
  HeldDirectories& directories() { return directories_; }

  // Checks all files, and rewrites the damaged ones. After OK, the next start would find all that was synced.
  //   kDataLoss: the content of a file is gone. All others are in place.
  absl::Status Repair(OnDamage on_damage);

 private:
  using Operation = absl::FunctionRef<absl::Status()>;

  // Runs the operation, and no longer guards the file if it succeeds.
  absl::Status Release(const std::string& path, Operation operation);
  // Runs an operation that gives the file `from` the name `to`, and guards that.
  absl::Status AddName(const std::string& from, const std::string& to, Operation operation);

  HeldDirectories directories_;
  mutable Mutex mutex_;
  std::map<std::string, std::shared_ptr<HeldFile>> files_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_DIRECTORY_FILE_GUARD_H_
