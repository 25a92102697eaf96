// A disk whose reads hang while its writes work. This library is loaded before a program's own libraries (LD_PRELOAD),
// and holds back each pread as long as the file exists that HOLD_READS_WHILE names.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

extern "C" ssize_t pread(int fd, void* buffer, size_t bytes, off_t offset) {
  constexpr useconds_t kLookAgain = 10'000;
  const char* const file = std::getenv("HOLD_READS_WHILE");
  while (file != nullptr && access(file, F_OK) == 0) usleep(kLookAgain);
  return syscall(SYS_pread64, fd, buffer, bytes, offset);
}

extern "C" ssize_t pread64(int fd, void* buffer, size_t bytes, off64_t offset) {
  return pread(fd, buffer, bytes, offset);
}
