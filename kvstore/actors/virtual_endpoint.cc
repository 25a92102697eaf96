#include "kvstore/actors/virtual_endpoint.h"

#include <algorithm>
#include <utility>

#include "kvstore/actors/host_directory.h"
#include "kvstore/actors/owner_table.h"
#include "kvstore/actors/shard_owner.h"
#include "kvstore/actors/type_host.h"
#include "kvstore/actors/worker_host.h"

namespace troupe::durable {
namespace {

template <typename M>
void ForwardToHost(const HostDirectory& hosts, M message, Reply<ResultOf<M>> reply) {
  if (const Address<TypeHost> host = hosts.LocalHostOf(message.actor())) {
    host.Forward(std::move(message), std::move(reply));
  } else if (const Address<WorkerHost> worker = hosts.workers().Select(message.actor())) {
    worker.Forward(std::move(message), std::move(reply));
  } else {
    reply(absl::UnavailableError("the node does not host this type"));
  }
}

}  // namespace

void VirtualEndpoint::Handle(pb::OwnerCall call, Reply<actor::v1::Reply> reply, Context&) {
  const Address<ShardOwner> owner = owners_.Find(call.shard());
  if (!owner) return reply(NotOwnerError());
  owner.Forward(std::move(call), std::move(reply));
}

void VirtualEndpoint::Handle(pb::TurnBatch batch, Reply<pb::TurnResults> reply, Context&) {
  ForwardToHost(hosts_, std::move(batch), std::move(reply));
}

void VirtualEndpoint::Handle(pb::HostQuery query, Reply<pb::HostReport> reply, Context&) {
  ForwardToHost(hosts_, std::move(query), std::move(reply));
}

void VirtualEndpoint::Handle(const pb::ReleaseOwner& release, Context&) { hosts_.ReleaseLocally(release); }

absl::Status VirtualEndpoint::Handle(const ConfirmHost& confirm, Context&) {
  for (const std::string& type : confirm.types) {
    if (std::ranges::count(hosts_.NodesOf(type), confirm.node) == 0) return absl::NotFoundError("not known yet");
  }
  return absl::OkStatus();
}

}  // namespace troupe::durable
