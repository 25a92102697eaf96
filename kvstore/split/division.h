// What a child inherits from its parent's state. It is pure.
//
//   Most rows            go to the child with their slot, and so do the entries of the expiry index.
//   History              goes to both, at the same positions, so that each serves every cursor. Its values go by slot.
//   Change notes         go to both, likewise. Each keeps only the rows of its own slots.
//   Lease participants   go to both, since either may have keys of the lease.
//   Intents              go to neither: the seal has aborted them.
//
// A row that goes to both gets each child's own tag (TagWithin). Replicas of all releases must divide alike, so a child
// drops those that it does not need only later, through its log (replica/commands/inheritance_cleanup.h).
#ifndef TROUPE_KVSTORE_SPLIT_DIVISION_H_
#define TROUPE_KVSTORE_SPLIT_DIVISION_H_

#include <optional>
#include <string>

#include "kvstore/keyspace/ids.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/state_store.h"

namespace troupe::split {

struct ChildState {
  ShardId shard = 0;
  SlotRange slots;
  StateId state;
};

class Inheritance {
 public:
  explicit Inheritance(const ChildState& child) : child_(child), tag_(TagWithin(child.slots)) {}

  StateId state() const { return child_.state; }
  // The child's share of the rows. Deduplication records and the applied point are left out.
  StateChange ShareOf(const StateChange& change) const;
  // Where the child begins: at the seal, or else where the parent is.
  AppliedPoint FirstPoint(const AppliedPoint& parent) const;

 private:
  // None if the child does not get the row.
  std::optional<std::string> KeyOf(SystemKind kind, const std::string& key) const;
  std::string WithOwnTag(std::string key) const;

  ChildState child_;
  std::string tag_;
};

}  // namespace troupe::split

#endif  // TROUPE_KVSTORE_SPLIT_DIVISION_H_
