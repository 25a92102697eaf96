// A file whose content this process keeps within reach, whatever happens to its path. A file that is being written is
// held by its descriptor. A sealed one is held by a mapping that is normally never touched, because a node may have
// more tables than descriptors. Neither protects against truncation, so small files are also mirrored in memory.
#ifndef TROUPE_KVSTORE_DIRECTORY_HELD_FILE_H_
#define TROUPE_KVSTORE_DIRECTORY_HELD_FILE_H_

#include <sys/stat.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "support/file.h"

namespace troupe {

using FileId = std::pair<dev_t, ino_t>;
inline FileId FileIdOf(const struct stat& file) { return {file.st_dev, file.st_ino}; }

// Thread-safe, with one writer. As in support/file.h, the message of an error is only its cause.
class HeldFile {
 public:
  enum class Access : uint8_t {
    kAppend,  // to a new, private file
    kUpdate,  // an existing file, in place
    kSealed,  // an existing file, which no longer changes
  };
  enum class Mirror : bool { kNo, kYes };
  // A file that grows beyond this loses its mirror.
  static constexpr size_t kMaxMirrorBytes = 8 << 20;
  // A crash during a Rewrite leaves a file with this suffix.
  static constexpr char kRewriteSuffix[] = ".rewrite";

  static absl::StatusOr<std::shared_ptr<HeldFile>> Open(const std::string& path, Access access, Mirror mirror);

  // With kAppend, `offset` must be the size.
  absl::Status Write(uint64_t offset, std::string_view bytes);
  absl::StatusOr<size_t> Read(uint64_t offset, std::span<char> buffer) const;
  uint64_t size() const;
  // For syncing and preallocating. The number stays valid through a Rewrite, until Seal.
  int descriptor() const;
  // Ends the writing, and frees the space that is allocated beyond the end of the file.
  void Seal();
  // Holds a sealed file once more, for another of its names.
  std::shared_ptr<HeldFile> Share() const;

  // What has happened to the file at `path`, as in "was deleted". None if that is this file, and whole.
  std::optional<std::string> FindDamage(const std::string& path);
  // Whether the file at `path` is this one, and lacks its end.
  bool IsTruncated(const std::string& path);
  // Durably puts the content back at `path`, unless it is there. What it finds there is kept as `path`.replaced.
  //   kDataLoss:          the content is gone.
  //   kResourceExhausted: the volume has no space for this file and `later_bytes`.
  absl::Status Rewrite(const std::string& path, uint64_t later_bytes = 0);

  // Runs an operation that deletes, renames or overwrites the file on purpose. If it succeeds, the file never counts as
  // damaged again.
  absl::Status Release(absl::FunctionRef<absl::Status()> operation);

 private:
  explicit HeldFile(Access access) : access_(access) {}

  std::optional<std::string> Compare(const std::string& path) TROUPE_REQUIRES(mutex_);
  bool ContentSurvives() const TROUPE_REQUIRES(mutex_);
  absl::Status CopyTo(int target) const TROUPE_REQUIRES(mutex_);
  absl::Status Hold(file::Descriptor file) TROUPE_REQUIRES(mutex_);
  void MapIfSealed() TROUPE_REQUIRES(mutex_);

  mutable Mutex mutex_;
  Access access_ TROUPE_GUARDED_BY(mutex_);
  file::Descriptor descriptor_ TROUPE_GUARDED_BY(mutex_);  // closed while there is a mapping
  std::shared_ptr<char> mapping_ TROUPE_GUARDED_BY(mutex_);
  std::optional<std::string> mirror_ TROUPE_GUARDED_BY(mutex_);
  FileId id_ TROUPE_GUARDED_BY(mutex_);
  uint64_t size_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::pair<int64_t, int64_t> compared_ctime_ TROUPE_GUARDED_BY(mutex_);  // when the file last equalled its mirror
  bool resized_ TROUPE_GUARDED_BY(mutex_) = false;                        // by another program, when it was last seen
  bool released_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_DIRECTORY_HELD_FILE_H_
