// The processor's hint for a busy-wait loop.
#ifndef TROUPE_ACTOR_BASE_SPIN_PAUSE_H_
#define TROUPE_ACTOR_BASE_SPIN_PAUSE_H_

namespace troupe::internal {

// Idles for some nanoseconds, so that the loop reads a contended cache line less often. It orders no memory access.
inline void SpinPause() {
#if defined(__x86_64__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  // Most arm64 cores ignore `yield`, whereas `isb` drains the pipeline.
  asm volatile("isb" ::: "memory");
#endif
}

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_BASE_SPIN_PAUSE_H_
