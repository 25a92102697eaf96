// The cells behind a Ref. A Ref's envelopes are typed for Accepts<...> and not for the actor, so these cells convert
// them, and pass everything else on to the actor's own cell.
#ifndef TROUPE_CLUSTER_APP_REF_CELL_H_
#define TROUPE_CLUSTER_APP_REF_CELL_H_

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <typeinfo>
#include <utility>
#include <variant>
#include <vector>

#include "actor/base/mutex.h"
#include "cluster/app/actor_catalog.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/remote/message_table.h"
#include "cluster/remote/remote_cell.h"

namespace troupe {

// An entry for each message type of a Ref. There is one such list for each Ref type, and it is never destroyed.
using RefEncoders = std::vector<std::pair<const std::type_info*, MessageTable::Outbound>>;

// Addresses compare by their cells, so an actor has one cell for each Ref type while anybody holds it. Thread-safe.
class RefCells {
 public:
  // The catalog must outlive every use of the cells.
  explicit RefCells(const ActorCatalog& catalog) : catalog_(catalog) {}

  std::shared_ptr<Cell> OfLocal(const std::shared_ptr<LocalCell>& actor, const RefEncoders& encoders);
  std::shared_ptr<Cell> OfRemote(const std::shared_ptr<RemoteCell>& actor, const RefEncoders& encoders);
  std::shared_ptr<Cell> OfVirtual(const std::string& name, VirtualCalls& calls, Executor& executor,
                                  const RefEncoders& encoders);

 private:
  // A virtual actor is known by its name.
  using Key = std::pair<std::variant<ActorId, std::string>, const RefEncoders*>;
  // Returns the cell that is known under `key`, or else `fresh`.
  std::shared_ptr<Cell> Intern(const Key& key, const std::shared_ptr<Cell>& fresh);

  const ActorCatalog& catalog_;
  Mutex mutex_;
  std::map<Key, std::weak_ptr<Cell>> cells_ TROUPE_GUARDED_BY(mutex_);
  size_t prune_at_ TROUPE_GUARDED_BY(mutex_) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_REF_CELL_H_
