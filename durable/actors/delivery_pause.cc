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
#include "kvstore/service/replan.h"
#include "kvstore/service/router.h"
#include "kvstore/store/fan_in.h"
#include "troupe/internal/v1/actor_turns.pb.h"

namespace troupe::durable {
namespace {

// Ends when all shards have replied, with the first error if there is one.
Future<void> CallOwnersOf(const ShardMap& map, VirtualRouter& owners, pb::OwnerCall call, Duration timeout) {
  auto [all, reply] = MakeFuture<void>();
  const auto replies = std::make_shared<FanIn<absl::Status>>(absl::OkStatus(), std::move(reply));
  for (const ShardId shard : map.shards()) {
    call.set_shard(shard);
    owners.Route(call, timeout, [replies](const absl::StatusOr<actor::v1::Reply>& result) {
      replies->Update([&](absl::Status& status) { status.Update(result.status()); });
    });
  }
  return std::move(all);
}

// The children of a split inherit no pause, so they refuse to resume it, as any new leader does.
template <typename Response>
void CallAllOwners(Router& router, VirtualRouter& owners, pb::OwnerCall call, Duration timeout, Done<Response> done) {
  if (call.number() == 0) return done(absl::InvalidArgumentError("the token of a pause is a random number, and not 0"));
  absl::Status supported = router.CheckClusterVersion(kActorsVersion, "pausing the messages of durable actors");
  if (!supported.ok()) return done(std::move(supported));
  // The rest of the time brings the error back to the caller.
  const Instant deadline = router.executor().Now() + timeout * 3 / 4;
  const auto pass = [&owners, call = std::move(call)](const ShardMap& map, Duration left) {
    return CallOwnersOf(map, owners, call, left);
  };
  Replan<void>(router, deadline, pass).Then([done = std::move(done)](absl::Status status) mutable {
    if (!status.ok()) return done(std::move(status));
    done(Response());
  });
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
