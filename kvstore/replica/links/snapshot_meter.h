// Estimates how much of a snapshot remains to be sent. Only reading all of it would tell exactly.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_METER_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_METER_H_

#include <cstdint>

#include "kvstore/storage/state_store.h"

namespace troupe {

class SnapshotMeter {
 public:
  explicit SnapshotMeter(StateStats stats) : stats_(stats) {}

  // Counts the next piece, and returns its part of all that was still to be sent.
  double Count(const StateView::Piece& piece);

 private:
  uint64_t RemainingBytes() const;

  const StateStats stats_;
  uint64_t keys_ = 0;
  uint64_t key_bytes_ = 0;
  uint64_t system_bytes_ = 0;
  uint64_t bytes_ = 0;  // these two, and the deduplication table
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_SNAPSHOT_METER_H_
