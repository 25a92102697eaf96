#include "kvstore/storage/disk_meter.h"

#include <map>
#include <vector>

namespace troupe {

std::optional<Measurement> DiskMeter::Begin(DiskRoom room) {
  if (running_) return std::nullopt;
  // Only a routine measurement checks the files, so an early one would hide that they are lost.
  const bool early_is_due = disk_.space->WantsEarlyMeasurement() && room != DiskRoom::kLost;
  if (!routine_due_ && !early_is_due) return std::nullopt;
  running_ = true;
  return std::exchange(routine_due_, false) ? Measurement::kRoutine : Measurement::kEarly;
}

DiskRoom DiskMeter::Measure(Measurement measurement) const {
  const size_t queued_bytes = disk_.writer.queued_bytes();
  const DiskRoom room = measurement == Measurement::kEarly ? MeasureEarly() : MeasureWithStates();
  disk_.space->KeepCharged(queued_bytes);
  return room;
}

DiskRoom DiskMeter::MeasureEarly() const {
  const DiskRoom room = read_volumes_(Measurement::kEarly);
  disk_.space->OnEarlyMeasurement();
  return room;
}

DiskRoom DiskMeter::MeasureWithStates() const {
  std::map<ShardId, StateId> replicas;
  std::vector<StateId> states = disk_.space->TrackedStates();
  for (const auto& [shard, replica] : disk_.logs.Copies()) {
    replicas[shard] = replica.state;
    states.push_back(replica.state);
  }
  for (const auto& [shard, state] : disk_.logs.Unfinished()) states.push_back(state);
  std::map<StateId, StateSize> sizes = disk_.states.Sizes(states);
  const DiskRoom room = read_volumes_(Measurement::kRoutine);
  disk_.space->SetStates(std::move(replicas), std::move(sizes));
  return room;
}

}  // namespace troupe
