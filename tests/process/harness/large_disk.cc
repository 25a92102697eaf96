// A large, nearly full disk for tests. Loaded with LD_PRELOAD, this library reports every file system to have
// 1,000 GiB, of which only the really free space is free.
#include <sys/statvfs.h>

#include <cstdint>
#include <cstring>

extern "C" int statvfs(const char* path, struct statvfs* volume) noexcept {
  // The C library has the same function under this second name, which is not replaced.
  struct statvfs64 found {};
  static_assert(sizeof found == sizeof *volume);
  if (statvfs64(path, &found) != 0) return -1;
  found.f_blocks = (uint64_t{1000} << 30) / found.f_frsize;
  std::memcpy(volume, &found, sizeof found);
  return 0;
}
