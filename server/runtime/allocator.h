// Configures jemalloc, the allocator of the optimized programs.
#ifndef TROUPE_SERVER_RUNTIME_ALLOCATOR_H_
#define TROUPE_SERVER_RUNTIME_ALLOCATOR_H_

#include <cstdint>

namespace troupe {

// jemalloc keeps freed memory for a while, in several arenas that cannot use each other's. A burst of large values can
// free more in a second than a small node's caches hold, so this shortens that time in proportion to the node's memory.
// It never lengthens the time, and does nothing in a program without jemalloc.
void FitAllocatorToMemory(uint64_t memory_bytes);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_ALLOCATOR_H_
