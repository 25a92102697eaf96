// A wall clock for tests that nobody can rely on. This library is loaded before a program's own libraries (LD_PRELOAD).
// The time of day is then an hour behind, right, or an hour ahead, and changes every two seconds, at other moments in
// each process. The steady clock is as it was.
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
  const long result = syscall(SYS_clock_gettime, clock, now);
  if (result != 0 || clock != CLOCK_REALTIME) return static_cast<int>(result);
  timespec steady;
  (void)syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &steady);
  now->tv_sec += ((steady.tv_sec + getpid()) / 2 % 3 - 1) * 3600;
  return 0;
}

extern "C" int gettimeofday(timeval* now, void*) noexcept {
  timespec time;
  if (clock_gettime(CLOCK_REALTIME, &time) != 0) return -1;
  now->tv_sec = time.tv_sec;
  now->tv_usec = time.tv_nsec / 1000;
  return 0;
}

extern "C" time_t time(time_t* now) noexcept {
  timespec time;
  (void)clock_gettime(CLOCK_REALTIME, &time);
  if (now != nullptr) *now = time.tv_sec;
  return time.tv_sec;
}
