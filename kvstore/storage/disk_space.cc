#include "kvstore/storage/disk_space.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <limits>

namespace troupe {
namespace {

uint64_t ShareOfDisk(const DiskUse& use, const DiskReserve& reserve) { return use.total / 100 * reserve.percent; }

// The free space at which a full disk accepts writes again.
uint64_t BytesToResume(uint64_t reserved) { return reserved + MarginToResume(reserved); }

// A volume that cannot be measured counts as empty, and sums of such sizes must not overflow.
constexpr uint64_t kMaxSpareBytes = uint64_t{1} << 60;

}  // namespace

VolumeSpace AssessVolumes(std::vector<Volume>& volumes, const DiskReserve& reserve, std::vector<DiskRoom>& rooms) {
  VolumeSpace space{.spare_bytes = kMaxSpareBytes, .usable_reserve = UINT64_MAX, .filled_by_others = true};
  rooms.resize(volumes.size(), DiskRoom::kEnough);
  for (size_t i = 0; i < volumes.size(); ++i) {
    const DiskUse& use = volumes[i].use;
    const uint64_t reserved = volumes[i].reserved_bytes = ReservedBytes(use, reserve);
    rooms[i] = RoomOf(use, reserve, rooms[i]);
    space.room = std::max(space.room, rooms[i]);
    space.usable_reserve = std::min(space.usable_reserve, UsableReserve(use, reserve));
    space.least_spare_bytes = std::min(space.least_spare_bytes, SpareBytes(use, reserve));
    if (rooms[i] != DiskRoom::kEnough) {
      space.filled_by_others &= HoldsLittleData(use);
      const uint64_t to_free = BytesToResume(reserved) + use.pending - use.free;
      space.spare_bytes = std::min(space.spare_bytes, -static_cast<int64_t>(to_free));
    }
    if (!volumes[i].holds_states) continue;
    const auto spare = static_cast<int64_t>(std::min(SpareBytes(use, reserve), kMaxSpareBytes));
    space.spare_bytes = std::min(space.spare_bytes, spare);
    space.reserve_bytes = reserved;
    space.stored_bytes = use.stored + use.pending;
  }
  return space;
}

DiskUse DiskReport::FullestUse() const {
  const auto free_share = [](const DiskUse& use) {
    return static_cast<double>(use.free) / static_cast<double>(use.total);
  };
  DiskUse fullest;
  for (const Volume& volume : volumes) {
    if (volume.use.total > 0 && (fullest.total == 0 || free_share(volume.use) < free_share(fullest)))
      fullest = volume.use;
  }
  return fullest;
}

uint64_t ReservedBytes(const DiskUse& use, const DiskReserve& reserve) {
  const uint64_t share = ShareOfDisk(use, reserve);
  return std::max(reserve.bytes, reserve.follows_data ? std::min(share, use.stored) : share);
}

uint64_t UsableReserve(const DiskUse& use, const DiskReserve& reserve) {
  const uint64_t wanted = ReservedBytes(use, reserve);
  return std::clamp(use.free - std::min(use.free, use.pending), wanted / 4, wanted) - wanted / 4;
}

uint64_t SpareBytes(const DiskUse& use, const DiskReserve& reserve) {
  const auto free_beyond = [&](uint64_t bytes) { return use.free - std::min(use.free, use.pending + bytes); };
  if (!reserve.follows_data) return free_beyond(ReservedBytes(use, reserve));
  // Each byte that is written adds another to the reserve, until the reserve has reached its share of the disk.
  const uint64_t while_reserve_grows = free_beyond(use.stored) / 2;
  const uint64_t at_largest_reserve = free_beyond(ShareOfDisk(use, reserve));
  return std::min(free_beyond(reserve.bytes), std::max(while_reserve_grows, at_largest_reserve));
}

bool HoldsLittleData(const DiskUse& use) { return use.stored + use.pending < use.total / 10; }

DiskRoom RoomOf(const DiskUse& use, const DiskReserve& reserve, DiskRoom before) {
  const uint64_t left = use.free - std::min(use.free, use.pending);
  const uint64_t wanted = ReservedBytes(use, reserve);
  if (left < wanted / 4) return DiskRoom::kNone;
  if (before != DiskRoom::kEnough) return left < BytesToResume(wanted) ? DiskRoom::kLow : DiskRoom::kEnough;
  return left < (use.compacting ? wanted / 2 : wanted) ? DiskRoom::kLow : DiskRoom::kEnough;
}

DiskUse UseOfDisk(const std::string& directory) {
  struct statvfs found;
  if (statvfs(directory.c_str(), &found) != 0) return {.free = std::numeric_limits<uint64_t>::max()};
  return {.free = uint64_t{found.f_bavail} * found.f_frsize, .total = uint64_t{found.f_blocks} * found.f_frsize};
}

}  // namespace troupe
