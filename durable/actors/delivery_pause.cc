#include "durable/actors/delivery_pause.h"

#include <cstdint>
#include <memory>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/owner/virtual_router.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/service/router.h"
#include "kvstore/store/fan_in.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe::durable {
namespace {

// Replies when all shards have, with the first error if there is one.
template <typename Response>
void CallAllOwners(Router& router, VirtualRouter& owners, pb::OwnerCall call, Duration timeout, Done<Response> done) {
  if (call.number() == 0) return done(absl::InvalidArgumentError("the token of a pause is a random number, and not 0"));
  absl::Status supported = router.CheckClusterVersion(kActorsVersion, "pausing the messages of durable actors");
  if (!supported.ok()) return done(std::move(supported));
  const auto replies =
      std::make_shared<FanIn<absl::Status>>(absl::OkStatus(), [done = std::move(done)](absl::Status status) mutable {
        if (!status.ok()) return done(std::move(status));
        done(Response());
      });
  const ShardId shards = router.map().size();
  for (ShardId shard = 0; shard < shards; ++shard) {
    call.set_shard(static_cast<uint32_t>(shard));
    // The rest of the time brings the error back to the caller.
    owners.Route(call, timeout * 3 / 4, [replies](const absl::StatusOr<actor::v1::Reply>& reply) {
      replies->Update([&](absl::Status& status) { status.Update(reply.status()); });
    });
  }
}

}  // namespace

void DeliveryPause::PauseDelivery(const kv::v1::PauseDeliveryRequest& request, Duration timeout,
                                  Done<kv::v1::PauseDeliveryResponse> done) {
  if (request.pause_ms() == 0 || absl::Milliseconds(request.pause_ms()) > kMaxDeliveryPause) {
    return done(absl::InvalidArgumentError(
        absl::StrCat("pause_ms must be from 1 to ", absl::ToInt64Milliseconds(kMaxDeliveryPause))));
  }
  pb::OwnerCall call;
  call.set_kind(pb::OwnerCall::PAUSE);
  call.set_number(request.token());
  call.set_pause_ms(request.pause_ms());
  CallAllOwners<kv::v1::PauseDeliveryResponse>(router_, owners_, std::move(call), timeout, std::move(done));
}

void DeliveryPause::ResumeDelivery(const kv::v1::ResumeDeliveryRequest& request, Duration timeout,
                                   Done<kv::v1::ResumeDeliveryResponse> done) {
  pb::OwnerCall call;
  call.set_kind(pb::OwnerCall::RESUME);
  call.set_number(request.token());
  CallAllOwners<kv::v1::ResumeDeliveryResponse>(router_, owners_, std::move(call), timeout, std::move(done));
}

}  // namespace troupe::durable
