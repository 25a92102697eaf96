// Recognizes that a data directory is being removed as a whole while its node stops, as in `kill $pid; rm -rf n1`.
//
// FileGuard would rewrite the files as fast as `rm` deletes them. So a stopping node that misses a file first watches
// how far the deletion goes, and rewrites only if it leaves other files in place.
#ifndef TROUPE_KVSTORE_DIRECTORY_DIRECTORY_REMOVAL_H_
#define TROUPE_KVSTORE_DIRECTORY_DIRECTORY_REMOVAL_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "absl/time/time.h"
#include "kvstore/directory/file_guard.h"

namespace troupe {

// Thread-safe.
class DirectoryRemoval {
 public:
  enum class Outcome : uint8_t {
    kIntact,   // every file is in place
    kDamaged,  // some files need FileGuard::Repair
    kRemoved,  // the directory is gone, or all that it held when the stop began
  };

  // To be created when the stop begins. A deletion counts as over when it has made no progress for `patience`.
  DirectoryRemoval(std::shared_ptr<FileGuard> guard, absl::Duration patience)
      : guard_(std::move(guard)), files_(guard_->List()), patience_(absl::ToChronoNanoseconds(patience)) {}

  // Waits for the end of any deletion that is under way.
  Outcome Await() const;
  // After kRemoved: if files that the node has created meanwhile have made the removal fail, this completes it.
  void DeleteLeftovers() const;

 private:
  struct Counts {
    size_t deleted = 0;
    size_t remaining = 0;
  };
  Counts CountFiles() const;

  const std::shared_ptr<FileGuard> guard_;
  const FileGuard::Files files_;  // when the stop began
  const std::chrono::nanoseconds patience_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_DIRECTORY_DIRECTORY_REMOVAL_H_
