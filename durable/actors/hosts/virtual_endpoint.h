// Where other nodes reach this node's owners and hosts, which have no names of their own.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_VIRTUAL_ENDPOINT_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_VIRTUAL_ENDPOINT_H_

#include <string>
#include <vector>

#include "actor/actor.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class HostDirectory;

// What other nodes may ask of this node's owners.
class LocalOwners {
 public:
  virtual ~LocalOwners() = default;
  virtual void Forward(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply) const = 0;
  virtual void Forward(pb::CycleProbe probe) const = 0;
  // The backlog, dead letters and suspended actors of the shards that are led here.
  virtual pb::NodeCounts Counts() const = 0;
};

inline std::string EndpointName(const std::string& node) { return "virtual/" + node; }
// Nodes of release 0.7 send CountActors to the endpoint under this second name.
inline std::string CountingEndpointName(const std::string& node) { return "counts/" + node; }

// `node` has a new worker for these types. Fails with kNotFound until the receiving node knows that it hosts them.
struct ConfirmHost {
  std::string node;
  std::vector<std::string> types;
};

// It only forwards. A call for a shard or type that is not here gets kUnavailable.
class VirtualEndpoint : public Actor<VirtualEndpoint> {
 public:
  VirtualEndpoint(const LocalOwners* owners, HostDirectory* hosts) : owners_(*owners), hosts_(*hosts) {}

  void Handle(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply, Context& context);
  void Handle(pb::CycleProbe probe, Context& context);
  void Handle(pb::TurnBatch batch, Reply<pb::TurnResults> reply, Context& context);
  void Handle(const pb::Places& unused, Context& context);
  void Handle(const pb::WithdrawBatch& request, Context& context);
  void Handle(const pb::HandlerAsk& ask, Context& context);
  void Handle(pb::HostQuery query, Reply<pb::HostReport> reply, Context& context);
  void Handle(const pb::ReleaseOwner& release, Context& context);
  void Handle(const pb::DropInstance& drop, Context& context);
  void Handle(const pb::CatalogChanged&, Reply<pb::CatalogChanged> reloaded, Context& context);
  pb::NodeCounts Handle(const pb::CountActors&, Context& context);
  absl::Status Handle(const ConfirmHost& confirm, Context& context);

 private:
  const LocalOwners& owners_;
  HostDirectory& hosts_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_VIRTUAL_ENDPOINT_H_
