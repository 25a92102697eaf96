// The parts of platform.h that Linux and macOS share.
#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <new>
#include <system_error>

#include "absl/cleanup/cleanup.h"
#include "actor/platform/platform.h"

namespace troupe::platform {
namespace {

using ExitCallbacks = std::vector<void (*)()>;

// The list is not a member of ExitCallbackRunner, because the destructor of another thread_local variable may add a
// callback after the runner is gone. Such a callback never runs.
constinit thread_local ExitCallbacks* exit_callbacks = nullptr;

struct ExitCallbackRunner {
  ~ExitCallbackRunner() {
    // A callback may add another one, which starts a new list.
    while (exit_callbacks != nullptr) {
      const std::unique_ptr<ExitCallbacks> callbacks(std::exchange(exit_callbacks, nullptr));
      for (const auto callback : *callbacks) callback();
    }
  }
};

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
  return NotARegularFileError(kind);
}

// mmap refuses a length of 0, and files in /proc report that size whatever they contain.
absl::StatusOr<MappedFile> MapEmptyFile(int fd) {
  char first = 0;
  const ssize_t count = read(fd, &first, 1);
  if (count < 0) return MappingError(errno);
  if (count > 0) return absl::FailedPreconditionError("it reports a size of 0 but is not empty; read it instead");
  return MappedFile();
}

}  // namespace

std::string ThreadName() {
  std::array<char, 64> name = {};  // macOS has the longer names, of up to 63 bytes
  pthread_getname_np(pthread_self(), name.data(), name.size());
  return name.data();
}

void CallInForkedChild(void (*callback)()) { pthread_atfork(nullptr, nullptr, callback); }

void CallAtThreadExit(void (*callback)()) {
  thread_local const ExitCallbackRunner runner;
  if (exit_callbacks == nullptr) exit_callbacks = new ExitCallbacks;
  exit_callbacks->push_back(callback);
}

void* AllocateFreshPages(size_t bytes) {
  void* const memory = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) throw std::bad_alloc();
  return memory;
}

absl::StatusOr<MappedFile> MapFile(const std::string& path, size_t max_bytes) {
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
  if (size == 0) return MapEmptyFile(fd);
  if (size > max_bytes) return FileTooLargeError(size, max_bytes);
  void* const address = mmap(nullptr, size, PROT_READ, MAP_PRIVATE, fd, 0);
  if (address == MAP_FAILED) return MappingError(errno);
  return MappedFile{.mapping = std::shared_ptr<void>(address, [size](void* mapped) { munmap(mapped, size); }),
                    .bytes = {static_cast<const std::byte*>(address), size}};
}

}  // namespace troupe::platform
