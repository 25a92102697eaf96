#include "actor/base/shared_buffer.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

absl::Status MappingError(int error) {
  switch (error) {
    case ENODEV:
      return absl::FailedPreconditionError("its file system does not support mapping; read it instead");
    case ENOMEM:
      return absl::ResourceExhaustedError("the process is at its limit of address space or of mappings; release some");
    default:
      return {absl::ErrnoToStatusCode(error), std::generic_category().message(error)};
  }
}

absl::Status CheckRegularFile(mode_t mode) {
  if (S_ISREG(mode)) return absl::OkStatus();
  const char* kind = "device";
  if (S_ISDIR(mode)) kind = "directory";
  if (S_ISFIFO(mode)) kind = "FIFO";
  if (S_ISSOCK(mode)) kind = "socket";
  return absl::InvalidArgumentError(absl::StrCat("it is a ", kind, ", not a regular file"));
}

// mmap refuses a length of 0, and files in /proc report that size whatever they contain.
absl::StatusOr<SharedBuffer> BufferOfEmptyFile(int fd) {
  char first = 0;
  const ssize_t count = read(fd, &first, 1);
  if (count < 0) return MappingError(errno);
  if (count > 0) return absl::FailedPreconditionError("it reports a size of 0 but is not empty; read it instead");
  return SharedBuffer();
}

// The message of an error is only its cause.
absl::StatusOr<SharedBuffer> MapWholeFile(const std::string& path, size_t max_bytes) {
  if (path.find('\0') != std::string::npos) return absl::InvalidArgumentError("a path cannot contain a zero byte");
  // The type is checked before the file is opened, because opening a FIFO or a device has side effects.
  struct stat info = {};
  if (stat(path.c_str(), &info) != 0) return MappingError(errno);
  if (absl::Status regular = CheckRegularFile(info.st_mode); !regular.ok()) return regular;

  // The path may name another file by now.
  const int fd = open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
  if (fd < 0) return MappingError(errno);
  const absl::Cleanup close_file = [fd] { close(fd); };
  if (fstat(fd, &info) != 0) return MappingError(errno);
  if (absl::Status regular = CheckRegularFile(info.st_mode); !regular.ok()) return regular;

  const auto size = static_cast<size_t>(info.st_size);
  if (size == 0) return BufferOfEmptyFile(fd);
  if (size > max_bytes) {
    return absl::OutOfRangeError(absl::StrCat("it has ", size, " bytes, and max_bytes is ", max_bytes));
  }
  void* const address = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  if (address == MAP_FAILED) return MappingError(errno);
  std::shared_ptr<void> mapping(address, [size](void* mapped) { munmap(mapped, size); });
  return SharedBuffer(std::move(mapping), {static_cast<const std::byte*>(address), size});
}

}  // namespace

SharedBuffer::SharedBuffer(std::string bytes) {
  auto owner = std::make_shared<const std::string>(std::move(bytes));
  view_ = *owner;
  owner_ = std::move(owner);
}

absl::StatusOr<SharedBuffer> SharedBuffer::MapFile(const std::string& path, size_t max_bytes) {
  absl::StatusOr<SharedBuffer> mapped = MapWholeFile(path, max_bytes);
  if (mapped.ok()) return mapped;
  return absl::Status(mapped.status().code(),
                      absl::StrCat("cannot map \"", absl::Utf8SafeCEscape(path), "\": ", mapped.status().message()));
}

absl::StatusOr<SharedBuffer> SharedBuffer::Slice(size_t offset, size_t length) const {
  if (offset > size() || length > size() - offset) {
    return absl::OutOfRangeError(
        absl::StrCat("a slice of ", length, " bytes at offset ", offset, " exceeds the buffer's ", size(), " bytes"));
  }
  return SharedBuffer(owner_, bytes().subspan(offset, length));
}

}  // namespace troupe
