// Finds the states that have lost their last owner, while a node runs. DropOrphans (restore.h) does so at its start.
//
// A state has two kinds of owners: the log store, which names the state of each replica, and running work, which holds
// the states that it uses (state_holds.h). So work that fails, stops or is replaced needs no clean-up of its own.
//
// The sweeper looks at the states that have had an owner. Listing the state store instead would have to step over all
// its deleted rows.
#ifndef TROUPE_KVSTORE_STORAGE_STATE_SWEEPER_H_
#define TROUPE_KVSTORE_STORAGE_STATE_SWEEPER_H_

#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "kvstore/storage/disk.h"

namespace troupe {

// Does not block. One thread at a time may use it.
class StateSweeper {
 public:
  explicit StateSweeper(Disk disk);

  // Returns the states that the caller must now drop, and report to OnDropped. This costs little unless an owner has
  // changed. With `retry`, it also returns the states whose drop has failed.
  std::vector<StateId> TakeUnowned(bool retry);
  void OnDropped(StateId state, bool succeeded);

 private:
  void ReadStatesOfReplicas();

  const Disk disk_;
  std::optional<std::pair<uint64_t, uint64_t>> swept_at_;  // LogWriter::SettledNames and StateHolds::releases
  std::set<StateId> of_replicas_;                          // at that time
  std::set<StateId> dropping_;
  bool has_failures_ = false;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_STATE_SWEEPER_H_
