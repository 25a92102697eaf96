// How much room a disk has, as far as a node has to care.
#ifndef TROUPE_KVSTORE_STORAGE_DISK_SPACE_H_
#define TROUPE_KVSTORE_STORAGE_DISK_SPACE_H_

#include <cstdint>
#include <string>
#include <vector>

namespace troupe {

enum class DiskRoom : uint8_t {
  kEnough,
  kLow,   // less than the reserve is left: only what needs no more room is written
  kNone,  // the reserve is nearly used up, too: nothing is written
  kLost,  // what is written would be missing at the next start.
};

// A node measures its disk once a second, and in between whenever its recent writes may have used much of the space.
enum class Measurement : uint8_t { kRoutine, kEarly };

// What a node leaves free, for removals and for RocksDB, which needs room to make room.
struct DiskReserve {
  uint64_t bytes = 256 << 20;
  uint64_t percent = 5;  // a part of the disk, if that is more
  // Limits that part to DiskUse::stored. A compaction never needs more space than the data that it rewrites.
  bool follows_data = false;
};

struct DiskUse {
  uint64_t free = 0;
  uint64_t total = 0;
  uint64_t pending = 0;     // what is in memory, and will be written
  uint64_t stored = 0;      // the node's own tables on this disk
  bool compacting = false;  // whether the node is reclaiming space there, which takes some for a moment
};

struct Volume {
  std::string directory;  // the first of the node's directories on it
  DiskUse use;
  uint64_t reserved_bytes = 0;
  bool holds_states = false;
};

struct DiskReport {
  // That of the volume with the smallest share of free space. All zeros if none could be measured.
  DiskUse FullestUse() const;

  std::vector<Volume> volumes;
  uint64_t repairs = 0;  // how often the node has rewritten files
};

// What a node's SpaceAccount needs to know of all its volumes together.
struct VolumeSpace {
  DiskRoom room = DiskRoom::kEnough;  // the least of any volume
  // SpareBytes of the volume of the states. While any volume is full, it is minus the bytes that must be freed there.
  int64_t spare_bytes = 0;
  // These two are of the volume of the states.
  uint64_t reserve_bytes = 0;
  uint64_t stored_bytes = 0;
  uint64_t usable_reserve = 0;              // the least UsableReserve of any volume
  uint64_t least_spare_bytes = UINT64_MAX;  // the least SpareBytes of any volume
  bool filled_by_others = false;            // whether each volume that is full HoldsLittleData
};

// What the background work in a node's SpaceAccount asks of compactions.
struct SpaceDemand {
  bool wants_compaction = false;  // some work waits for space
  bool replaces_states = false;   // a split or a transfer runs or has just ended, and no work waits
  uint64_t reserved_bytes = 0;    // what the running work has yet to write
};

// Also sets each volume's `reserved_bytes`. `rooms` has the DiskRoom of each volume, which is kept between calls.
VolumeSpace AssessVolumes(std::vector<Volume>& volumes, const DiskReserve& reserve, std::vector<DiskRoom>& rooms);

uint64_t ReservedBytes(const DiskUse& use, const DiskReserve& reserve);

// How much more than its reserve a full disk must have free to accept writes again.
inline uint64_t MarginToResume(uint64_t reserved_bytes) { return reserved_bytes / 4; }

// How much of the reserve deletions may still use before DiskRoom::kNone.
uint64_t UsableReserve(const DiskUse& use, const DiskReserve& reserve);
// How much may be written before DiskRoom::kLow, given that the reserve may grow with what is written.
uint64_t SpareBytes(const DiskUse& use, const DiskReserve& reserve);

// Whether the node's data is so small a part of the disk that deleting keys would hardly free it.
bool HoldsLittleData(const DiskUse& use);

// A disk that was low is so until it has a quarter more than the reserve: otherwise a file that comes and goes would
// change the leaders all the time. A compaction may borrow half of the reserve, which exists for that.
DiskRoom RoomOf(const DiskUse& use, const DiskReserve& reserve, DiskRoom before);

// Asks the system about the disk of a directory. May block. If it does not answer, the disk counts as empty.
DiskUse UseOfDisk(const std::string& directory);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_DISK_SPACE_H_
