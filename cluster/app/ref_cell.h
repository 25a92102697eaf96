// The cells behind a Ref. A Ref's envelopes are typed for Accepts<...> and not for the actor, so these cells convert
// them, and pass everything else on to the actor's own cell.
#ifndef TROUPE_CLUSTER_APP_REF_CELL_H_
#define TROUPE_CLUSTER_APP_REF_CELL_H_

#include <memory>
#include <vector>

#include "cluster/app/actor_catalog.h"
#include "cluster/remote/message_table.h"
#include "cluster/remote/remote_cell.h"

namespace troupe {

// The catalog must outlive every use of the cell.
std::shared_ptr<Cell> LocalRefCell(std::shared_ptr<LocalCell> actor, const ActorCatalog& catalog);

// `encoders` has an entry for each message type of the Ref.
using RefEncoders = std::vector<std::pair<const std::type_info*, MessageTable::Outbound>>;
std::shared_ptr<Cell> RemoteRefCell(std::shared_ptr<RemoteCell> actor, const RefEncoders& encoders);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_REF_CELL_H_
