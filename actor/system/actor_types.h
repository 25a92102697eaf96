// Actors that are addressed as TYPE:ID within one process, for ActorSystem::RegisterType and ActorFor.
//
// Such an address holds only the name. Each message looks up the actor's cell, or creates it, and enters its mailbox
// under the type's lock. A stopped actor leaves the table under that lock too, if no message waits. Otherwise it starts
// again on the same mailbox. So no message is lost or reordered, and a name never has two objects at once.
#ifndef TROUPE_ACTOR_SYSTEM_ACTOR_TYPES_H_
#define TROUPE_ACTOR_SYSTEM_ACTOR_TYPES_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <typeinfo>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "actor/base/time.h"
#include "actor/cell/actor_base.h"
#include "actor/cell/cell_host.h"
#include "actor/cell/spawn_options.h"

namespace troupe {

struct LocalTypeOptions {
  // An actor stops when nothing was sent to its TYPE:ID for this long, unless it has queued or stashed messages, a
  // suspended coroutine or a stream. Timers, callbacks and kept replies do not keep it running.
  Duration idle_timeout = absl::Minutes(2);
  SpawnOptions spawn = {};
};

namespace internal {

struct LocalTypeSpec {
  const std::type_info* type;
  size_t type_slot;
  LocalTypeOptions options;
  std::function<std::unique_ptr<ActorBase>(std::string id)> make;
};

struct LocalType;

//   Threads: any thread may call any function.
class LocalTypes {
 public:
  explicit LocalTypes(CellHost& host);
  ~LocalTypes();

  absl::Status Register(const std::string& type, LocalTypeSpec spec);
  absl::StatusOr<std::shared_ptr<Cell>> Resolve(std::string_view name, const std::type_info& actor_type);

 private:
  CellHost& host_;
  Mutex mutex_;
  std::map<std::string, std::unique_ptr<LocalType>> types_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace internal
}  // namespace troupe

#endif  // TROUPE_ACTOR_SYSTEM_ACTOR_TYPES_H_
