#include "kvstore/storage/disk_space.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <limits>

namespace troupe {
namespace {

uint64_t ShareOfDisk(const DiskUse& use, const DiskReserve& reserve) { return use.total / 100 * reserve.percent; }

}  // namespace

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
  return left < (before == DiskRoom::kEnough ? wanted : wanted + wanted / 4) ? DiskRoom::kLow : DiskRoom::kEnough;
}

DiskUse UseOfDisk(const std::string& directory) {
  struct statvfs found;
  if (statvfs(directory.c_str(), &found) != 0) return {.free = std::numeric_limits<uint64_t>::max()};
  return {.free = uint64_t{found.f_bavail} * found.f_frsize, .total = uint64_t{found.f_blocks} * found.f_frsize};
}

}  // namespace troupe
