// Measures a node's disk for its SpaceAccount, one measurement at a time. A routine one also sizes the states. An early
// one only reads the free space, and is taken while writes are charged a large part of that space.
#ifndef TROUPE_KVSTORE_STORAGE_DISK_METER_H_
#define TROUPE_KVSTORE_STORAGE_DISK_METER_H_

#include <functional>
#include <optional>
#include <utility>

#include "kvstore/storage/disk.h"
#include "kvstore/storage/disk_space.h"

namespace troupe {

class DiskMeter {
 public:
  // Reads the volumes, gives them to the account, and returns how much room they have. May block.
  using ReadVolumes = std::function<DiskRoom(Measurement)>;

  DiskMeter(Disk disk, ReadVolumes read_volumes) : disk_(std::move(disk)), read_volumes_(std::move(read_volumes)) {}

  void AskForRoutine() { routine_due_ = true; }
  // The measurement that is due, unless one is running. `room` is the result of the last one. The caller then calls
  // Measure on a thread that may block, and End.
  std::optional<Measurement> Begin(DiskRoom room);
  DiskRoom Measure(Measurement measurement) const;
  void End() { running_ = false; }

 private:
  DiskRoom MeasureEarly() const;
  DiskRoom MeasureWithStates() const;

  Disk disk_;
  ReadVolumes read_volumes_;
  bool routine_due_ = false;
  bool running_ = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_DISK_METER_H_
