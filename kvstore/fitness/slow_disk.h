// A leader waits for its own disk, and not for the slowest of the others. So a node whose disk is far slower than all
// others should not lead.
#ifndef TROUPE_KVSTORE_FITNESS_SLOW_DISK_H_
#define TROUPE_KVSTORE_FITNESS_SLOW_DISK_H_

#include <cstdint>
#include <vector>

namespace troupe {

// The times are those of one log write with its sync; 0 stands for unknown. A disk that `was_slow` must improve by a
// margin, so that leaders do not move back and forth.
bool IsSlowDisk(uint64_t own_micros, const std::vector<uint64_t>& others_micros, bool was_slow);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_FITNESS_SLOW_DISK_H_
