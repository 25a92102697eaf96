// The states that a store has given to its replicas for their splits (ChildStates), until nobody uses them.
#ifndef TROUPE_KVSTORE_STORE_SPLIT_RESERVATIONS_H_
#define TROUPE_KVSTORE_STORE_SPLIT_RESERVATIONS_H_

#include <map>
#include <memory>

#include "kvstore/keyspace/shard_map.h"
#include "kvstore/replica/host/split_host.h"
#include "kvstore/storage/state_holds.h"

namespace troupe {

class SplitReservations {
 public:
  // The children of `parent` get the state `first` and the next one. The result holds both.
  ChildStates Add(const ShardMap& map, ShardId parent, StateId first, StateHolds& holds);
  // The state belongs to a replica now.
  void Adopt(StateId state) { reserved_.erase(state); }
  // Forgets the states that nobody uses any more, and returns whether there were any.
  bool ForgetAbandoned();

  // Whether the shard's parent may yet create its replica.
  bool Prepares(ShardId child) const;

 private:
  struct Reserved {
    ShardId child = 0;
    std::weak_ptr<const void> users;
  };
  std::map<StateId, Reserved> reserved_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_SPLIT_RESERVATIONS_H_
