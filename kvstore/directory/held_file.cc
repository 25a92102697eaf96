#include "kvstore/directory/held_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <tuple>

namespace troupe {
namespace {

constexpr size_t kCopyStepBytes = 1 << 20;
// A large rewrite leaves this much free, because a failed write to the log ends the process.
constexpr uint64_t kRewriteMarginBytes = 64 << 20;

// Without O_APPEND, the next write after a truncation would restore the size, and hide the hole.
int OpenFlags(HeldFile::Access access) {
  return O_RDWR | O_CLOEXEC | (access == HeldFile::Access::kAppend ? O_APPEND : 0);
}

// Null on failure. Only system calls may read the mapping: after a truncation they fail, where a load raises SIGBUS.
std::shared_ptr<char> MapFile(int descriptor, size_t size) {
  const size_t length = std::max<size_t>(size, 1);
  void* const address = mmap(nullptr, length, PROT_READ, MAP_SHARED, descriptor, 0);
  if (address == MAP_FAILED) return nullptr;
  madvise(address, length, MADV_DONTDUMP);
  return {static_cast<char*>(address), [length](char* mapped) { munmap(mapped, length); }};
}

absl::Status ContentIsGone() { return absl::DataLossError("its content is gone"); }

absl::Status TransferError(int error) { return error == EFAULT ? ContentIsGone() : file::ErrnoStatus(error); }

// Leaves in `bytes` what was not written.
absl::Status WriteAt(int descriptor, uint64_t offset, std::string_view& bytes) {
  const uint64_t end = offset + bytes.size();
  while (!bytes.empty()) {
    const ssize_t count = pwrite(descriptor, bytes.data(), bytes.size(), static_cast<off_t>(end - bytes.size()));
    if (count < 0 && errno != EINTR) return TransferError(errno);
    if (count > 0) bytes.remove_prefix(static_cast<size_t>(count));
  }
  return absl::OkStatus();
}

absl::Status CheckSpaceFor(uint64_t bytes, int descriptor) {
  struct statvfs volume {};
  if (bytes <= kCopyStepBytes || fstatvfs(descriptor, &volume) != 0) return absl::OkStatus();
  const bool fits = uint64_t{volume.f_bavail} * volume.f_frsize >= bytes + kRewriteMarginBytes;
  return fits ? absl::OkStatus() : file::ErrnoStatus(ENOSPC);
}

// Frees the space beyond the end of a written file. RocksDB allocates some for its logs, and XFS does so by itself for
// every file that grows. XFS would free it when the writer closes the file, but a mapping keeps the file open.
void FreePreallocatedSpace(int descriptor) {
  struct stat held {};
  const auto has_excess = [&] {
    return fstat(descriptor, &held) == 0 && held.st_blocks * S_BLKSIZE >= held.st_size + held.st_blksize;
  };
  if (!has_excess()) return;
  // This is the actual size. The expected one would hide a truncation.
  std::ignore = ftruncate(descriptor, held.st_size);
  // Some file systems free nothing when a truncation leaves the size as it is. RocksDB's own files do this too.
  if (!has_excess()) return;
  std::ignore =
      fallocate(descriptor, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE, held.st_size, held.st_blocks * S_BLKSIZE);
}

absl::Status RenameKeepingTarget(const std::string& from, const std::string& to) {
  if (rename(to.c_str(), (to + ".replaced").c_str()) != 0 && errno != ENOENT) return file::ErrnoStatus(errno);
  if (rename(from.c_str(), to.c_str()) != 0) return file::ErrnoStatus(errno);
  return file::SyncDirectory(std::filesystem::path(to).parent_path());
}

}  // namespace

absl::StatusOr<std::shared_ptr<HeldFile>> HeldFile::Open(const std::string& path, Access access, Mirror mirror) {
  int flags = access == Access::kSealed ? O_RDONLY | O_CLOEXEC | O_NONBLOCK : OpenFlags(access);
  if (access == Access::kAppend) flags |= O_CREAT | O_TRUNC;
  file::Descriptor opened(open(path.c_str(), flags, 0600));
  if (opened.get() < 0) return file::ErrnoStatus(errno);
  std::shared_ptr<HeldFile> held(new HeldFile(access));
  const MutexLock lock(held->mutex_);
  if (absl::Status status = held->Hold(std::move(opened)); !status.ok()) return status;
  if (mirror == Mirror::kYes) {
    absl::StatusOr<std::string> content = file::Read(path, kMaxMirrorBytes);
    if (content.ok() && content->size() == held->size_) held->mirror_ = *std::move(content);
  }
  return held;
}

absl::Status HeldFile::Hold(file::Descriptor file) {
  struct stat found {};
  if (fstat(file.get(), &found) != 0) return file::ErrnoStatus(errno);
  if (descriptor_.get() < 0) {
    descriptor_ = std::move(file);
  } else if (dup3(file.get(), descriptor_.get(), O_CLOEXEC) < 0) {
    return file::ErrnoStatus(errno);
  }
  id_ = FileIdOf(found);
  resized_ = false;
  size_ = static_cast<uint64_t>(found.st_size);
  MapIfSealed();
  return absl::OkStatus();
}

void HeldFile::MapIfSealed() {
  if (access_ != Access::kSealed) return;
  mapping_ = MapFile(descriptor_.get(), size_);
  if (mapping_ != nullptr) descriptor_.Close();
}

absl::Status HeldFile::Write(uint64_t offset, std::string_view bytes) {
  const MutexLock lock(mutex_);
  std::string_view unwritten = bytes;
  absl::Status status = WriteAt(descriptor_.get(), offset, unwritten);
  bytes.remove_suffix(unwritten.size());
  if (bytes.empty()) return status;
  size_ = std::max(size_, offset + bytes.size());
  if (size_ > kMaxMirrorBytes) mirror_.reset();
  if (mirror_.has_value()) {
    mirror_->resize(size_);
    mirror_->replace(offset, bytes.size(), bytes);
  }
  return status;
}

absl::StatusOr<size_t> HeldFile::Read(uint64_t offset, std::span<char> buffer) const {
  const MutexLock lock(mutex_);
  if (offset >= size_) return 0;
  const size_t length = std::min<uint64_t>(buffer.size(), size_ - offset);
  ssize_t count = 0;
  if (mapping_ == nullptr) {
    count = pread(descriptor_.get(), buffer.data(), length, static_cast<off_t>(offset));
  } else {
    const iovec to{buffer.data(), length}, from{mapping_.get() + offset, length};
    count = process_vm_readv(getpid(), &to, 1, &from, 1, 0);
  }
  if (count < 0) return TransferError(errno);
  return static_cast<size_t>(count);
}

uint64_t HeldFile::size() const {
  const MutexLock lock(mutex_);
  return size_;
}

int HeldFile::descriptor() const {
  const MutexLock lock(mutex_);
  return descriptor_.get();
}

std::shared_ptr<HeldFile> HeldFile::Share() const {
  std::shared_ptr<HeldFile> other(new HeldFile(Access::kSealed));
  const MutexLock other_lock(other->mutex_);
  const MutexLock lock(mutex_);
  if (mapping_ == nullptr) other->descriptor_ = file::Descriptor(fcntl(descriptor_.get(), F_DUPFD_CLOEXEC, 0));
  other->mapping_ = mapping_;
  other->mirror_ = mirror_;
  other->id_ = id_;
  other->size_ = size_;
  return other;
}

void HeldFile::Seal() {
  const MutexLock lock(mutex_);
  if (std::exchange(access_, Access::kSealed) == Access::kSealed) return;
  FreePreallocatedSpace(descriptor_.get());
  MapIfSealed();
}

std::optional<std::string> HeldFile::FindDamage(const std::string& path) {
  const MutexLock lock(mutex_);
  return Compare(path);
}

bool HeldFile::IsTruncated(const std::string& path) {
  const MutexLock lock(mutex_);
  struct stat found {};
  return Compare(path).has_value() && stat(path.c_str(), &found) == 0 && FileIdOf(found) == id_ &&
         std::cmp_less(found.st_size, size_);
}

std::optional<std::string> HeldFile::Compare(const std::string& path) {
  if (released_) return std::nullopt;
  struct stat found {};
  if (stat(path.c_str(), &found) != 0) return errno == ENOENT ? "was deleted" : "is inaccessible";
  if (FileIdOf(found) != id_) return "was replaced";
  resized_ = std::cmp_not_equal(found.st_size, size_);
  if (resized_) return std::cmp_less(found.st_size, size_) ? "was truncated" : "was overwritten";
  const std::pair<int64_t, int64_t> ctime(found.st_ctim.tv_sec, found.st_ctim.tv_nsec);
  if (!mirror_.has_value() || ctime == compared_ctime_) return std::nullopt;
  const absl::StatusOr<std::string> content = file::Read(path, kMaxMirrorBytes);
  if (absl::IsResourceExhausted(content.status())) return std::nullopt;  // no descriptor is free
  if (!content.ok()) return "is inaccessible";
  if (*content != *mirror_) return "was overwritten";
  compared_ctime_ = ctime;
  return std::nullopt;
}

bool HeldFile::ContentSurvives() const {
  if (mirror_.has_value() || size_ == 0) return true;
  if (mapping_ != nullptr) return !resized_;
  struct stat held {};
  return fstat(descriptor_.get(), &held) == 0 && std::cmp_equal(held.st_size, size_);
}

absl::Status HeldFile::CopyTo(int target) const {
  if (mirror_.has_value()) {
    std::string_view content = *mirror_;
    return WriteAt(target, 0, content);
  }
  const std::shared_ptr<char> source = mapping_ != nullptr ? mapping_ : MapFile(descriptor_.get(), size_);
  if (source == nullptr) return file::ErrnoStatus(errno);
  for (uint64_t offset = 0; offset < size_; offset += kCopyStepBytes) {
    const size_t length = std::min<uint64_t>(kCopyStepBytes, size_ - offset);
    std::string_view step(source.get() + offset, length);
    if (absl::Status status = WriteAt(target, offset, step); !status.ok()) return status;
    madvise(source.get() + offset, length, MADV_DONTNEED);
  }
  return absl::OkStatus();
}

absl::Status HeldFile::Rewrite(const std::string& path, uint64_t later_bytes) {
  const MutexLock lock(mutex_);
  if (!Compare(path).has_value()) return absl::OkStatus();
  if (!ContentSurvives()) return ContentIsGone();
  const std::string temporary = path + kRewriteSuffix;
  file::Descriptor target(open(temporary.c_str(), OpenFlags(access_) | O_CREAT | O_TRUNC, 0600));
  if (target.get() < 0) return file::ErrnoStatus(errno);
  absl::Status status = CheckSpaceFor(size_ + later_bytes, target.get());
  if (status.ok()) status = CopyTo(target.get());
  FreePreallocatedSpace(target.get());
  if (status.ok() && fsync(target.get()) != 0) status = file::ErrnoStatus(errno);
  if (status.ok()) status = RenameKeepingTarget(temporary, path);
  if (status.ok()) return Hold(std::move(target));
  unlink(temporary.c_str());
  return status;
}

absl::Status HeldFile::Release(absl::FunctionRef<absl::Status()> operation) {
  const MutexLock lock(mutex_);
  absl::Status status = operation();
  released_ |= status.ok();
  return status;
}

}  // namespace troupe
