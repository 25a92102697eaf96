// The states that running work uses, whether or not the log store names them. state_sweeper.h drops the others.
#ifndef TROUPE_KVSTORE_STORAGE_STATE_HOLDS_H_
#define TROUPE_KVSTORE_STORAGE_STATE_HOLDS_H_

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "actor/base/mutex.h"
#include "kvstore/storage/copy.h"

namespace troupe {

// Keeps a state from being dropped while any copy of this pointer exists.
using StateHold = std::shared_ptr<const void>;

// Thread-safe.
class StateHolds : public std::enable_shared_from_this<StateHolds> {
 public:
  // Hold a state before its first byte is written. To give it to the log store, pass the write to the LogWriter before
  // releasing the hold.
  StateHold Hold(StateId state);

  // The states that were held and no longer are, until Forget.
  std::vector<StateId> Released() const;
  void Forget(StateId state);
  // Changes whenever Released gains a state.
  uint64_t releases() const;

 private:
  mutable Mutex mutex_;
  std::map<StateId, int> holders_ TROUPE_GUARDED_BY(mutex_);
  uint64_t releases_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_STATE_HOLDS_H_
