// The logic of StatePoolService, below gRPC. Read next: state_pool_actor.h, backing_actors.h.
#ifndef TROUPE_DURABLE_MESSAGING_STATE_POOLS_H_
#define TROUPE_DURABLE_MESSAGING_STATE_POOLS_H_

#include <functional>
#include <memory>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "durable/messaging/backing_actors.h"
#include "troupe/messaging/v1/state_pools.pb.h"

namespace troupe {

class App;

// The client of a watch. Its functions are called on any thread, and must not block.
struct StateWatcher {
  // Nothing more is sent until `next` has been called.
  std::function<void(const messaging::v1::StateValue&, std::function<void()> next)> take;
  std::function<void(const absl::Status&)> end;
};

// Thread-safe, and no call blocks. It must not outlive the node, but may be destroyed while calls are in flight.
class StatePools {
 public:
  // Call it on the App of every node.
  static void AddActorType(App& app);

  explicit StatePools(const BackingNode& node);

  void CreateStatePool(const messaging::v1::CreateStatePoolRequest& request, Duration timeout,
                       Done<messaging::v1::CreateStatePoolResponse> done) const;
  void SetStatePoolQuota(const messaging::v1::SetStatePoolQuotaRequest& request, Duration timeout,
                         Done<messaging::v1::SetStatePoolQuotaResponse> done) const;
  void DeleteStatePool(const messaging::v1::DeleteStatePoolRequest& request, Duration timeout,
                       Done<messaging::v1::DeleteStatePoolResponse> done) const;
  void ListStatePools(const messaging::v1::ListStatePoolsRequest& request, Duration timeout,
                      Done<messaging::v1::ListStatePoolsResponse> done) const;
  void GetState(const messaging::v1::GetStateRequest& request, Duration timeout,
                Done<messaging::v1::StateValue> done) const;
  void ListStateKeys(const messaging::v1::ListStateKeysRequest& request, Duration timeout,
                     Done<messaging::v1::ListStateKeysResponse> done) const;
  void UpdateState(const messaging::v1::UpdateStateRequest& request, Duration timeout,
                   Done<messaging::v1::UpdateStateResponse> done) const;
  // The watch ends soon after the result is released.
  [[nodiscard]] std::shared_ptr<void> WatchState(const messaging::v1::GetStateRequest& request,
                                                 StateWatcher watcher) const;

 private:
  const BackingActors pools_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_STATE_POOLS_H_
