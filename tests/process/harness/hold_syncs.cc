// A slow disk for tests. This library is loaded before a program's own libraries (LD_PRELOAD), and holds back each
// fdatasync as long as the file exists that HOLD_SYNCS_WHILE names. With SYNC_MICROSECONDS, an fdatasync only sleeps
// that long and an fsync does nothing, so that their time does not depend on the machine's disk.
#include <sys/syscall.h>
#include <unistd.h>

#include <cstdlib>

extern "C" int fdatasync(int fd) {
  constexpr useconds_t kLookAgain = 1000;
  const char* const file = std::getenv("HOLD_SYNCS_WHILE");
  while (file != nullptr && access(file, F_OK) == 0) usleep(kLookAgain);
  if (const char* const time = std::getenv("SYNC_MICROSECONDS")) {
    usleep(static_cast<useconds_t>(std::strtoul(time, nullptr, 10)));
    return 0;
  }
  return static_cast<int>(syscall(SYS_fdatasync, fd));
}

extern "C" int fsync(int fd) {
  return std::getenv("SYNC_MICROSECONDS") != nullptr ? 0 : static_cast<int>(syscall(SYS_fsync, fd));
}
