// Keeps a second process out of a data directory and its stores.
//
// The locks are on the directories themselves. Unlike a lock file, a directory cannot be deleted while its data stays,
// and every link to it leads to the same lock. The system releases the locks when the process exits.
#ifndef TROUPE_KVSTORE_DIRECTORY_DIRECTORY_LOCKS_H_
#define TROUPE_KVSTORE_DIRECTORY_DIRECTORY_LOCKS_H_

#include <map>
#include <string>

#include "absl/status/status.h"
#include "kvstore/directory/held_file.h"
#include "support/file.h"

namespace troupe {

// Not thread-safe.
class DirectoryLocks {
 public:
  // Does nothing if there is no directory at `path`, or if this object has locked that directory under any name.
  //   kAborted: another process has the lock. The message names that process, if this one can see it.
  absl::Status Lock(const std::string& path);

 private:
  std::map<FileId, file::Descriptor> locked_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_DIRECTORY_DIRECTORY_LOCKS_H_
