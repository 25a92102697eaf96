// Delivers clients' calls to the exposed actors of its node. Only the host knows an actor's message types, so this is
// where payloads are decoded and replies encoded.
#ifndef TROUPE_CLUSTER_APP_GATEWAY_H_
#define TROUPE_CLUSTER_APP_GATEWAY_H_

#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "cluster/app/actor_registry.h"
#include "cluster/cluster.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

struct GatewayLookup {
  using Result = actor::v1::LookupResponse;
  actor::v1::LookupRequest request;
};
struct GatewayAsk {
  using Result = actor::v1::Reply;
  actor::v1::Call request;
};
struct GatewayTell {
  using Result = actor::v1::Accepted;
  actor::v1::Call request;
};

// Makes the gateway reject further calls. The reply comes when all asks that it has delivered have their results.
struct GatewayClose {};

// It never waits for an actor, so a slow one delays no other. Its errors are those of call_error.h.
class Gateway : public Actor<Gateway> {
 public:
  Gateway(const ActorRegistry* registry, Tracer* tracer)
      : registry_(*registry), tracer_(*tracer), node_(registry->node()) {}

  // Every node calls Expose before its cluster starts; only nodes with exposed actors call Start.
  static void Expose(Cluster& cluster);
  static absl::Status Start(Cluster& cluster, const ActorRegistry& registry);
  static absl::StatusOr<Address<Gateway>> Find(Cluster& cluster, const std::string& node);

  absl::StatusOr<actor::v1::LookupResponse> Handle(const GatewayLookup& lookup, Context& context);
  void Handle(GatewayAsk ask, Reply<actor::v1::Reply> reply, Context& context);
  absl::StatusOr<actor::v1::Accepted> Handle(GatewayTell tell, Context& context);
  void Handle(GatewayClose close, Reply<void> closed, Context& context);

 private:
  // A call that is valid as far as can be known without parsing its protobuf bytes.
  struct Target {
    std::shared_ptr<LocalCell> actor;
    const ExposedMessage* message;
    std::string payload;
  };
  // Each ask in flight shares this with the gateway, so the last one to finish after GatewayClose replies to it.
  struct InFlight {
    ~InFlight() { closed(absl::OkStatus()); }
    Reply<void> closed;
  };

  absl::StatusOr<std::shared_ptr<LocalCell>> FindActor(const std::string& name) const;
  absl::StatusOr<Target> Prepare(actor::v1::Call& call) const;
  absl::Status DeliverTell(actor::v1::Call& call, Executor& executor) const;

  const ActorRegistry& registry_;
  Tracer& tracer_;
  const std::string node_;
  std::shared_ptr<InFlight> in_flight_ = std::make_shared<InFlight>();  // null once closed
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_GATEWAY_H_
