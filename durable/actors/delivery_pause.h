// PauseDelivery and ResumeDelivery of troupe.kv.v1.BackupService. A backup holds its shards between the two. Otherwise
// a sender's view could lack a message that the receiver's earlier view lacks too, or not yet have one that the
// receiver's later view has accepted.
#ifndef TROUPE_DURABLE_ACTORS_DELIVERY_PAUSE_H_
#define TROUPE_DURABLE_ACTORS_DELIVERY_PAUSE_H_

#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "troupe/kv/v1/backup.pb.h"

namespace troupe {

class Router;

namespace durable {

class VirtualRouter;

// Thread-safe, and never blocks. The routers must outlive the calls. This object need not.
class DeliveryPause {
 public:
  DeliveryPause(Router& router, VirtualRouter& owners) : router_(router), owners_(owners) {}

  void PauseDelivery(const kv::v1::PauseDeliveryRequest& request, Duration timeout,
                     Done<kv::v1::PauseDeliveryResponse> done);
  void ResumeDelivery(const kv::v1::ResumeDeliveryRequest& request, Duration timeout,
                      Done<kv::v1::ResumeDeliveryResponse> done);

 private:
  Router& router_;
  VirtualRouter& owners_;
};

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_DELIVERY_PAUSE_H_
