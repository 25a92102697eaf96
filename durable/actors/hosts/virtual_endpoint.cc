#include "durable/actors/hosts/virtual_endpoint.h"

#include <algorithm>
#include <utility>

#include "durable/actors/hosts/host_directory.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::durable {

void VirtualEndpoint::Handle(pb::OwnerCall&& call, Reply<actor::v1::Reply> reply, Context&) {
  owners_.Forward(std::move(call), std::move(reply));
}

void VirtualEndpoint::Handle(pb::CycleProbe probe, Context&) { owners_.Forward(std::move(probe)); }

void VirtualEndpoint::Handle(const pb::Places& unused, Context&) { hosts_.batches().Release(unused); }

void VirtualEndpoint::Handle(const pb::WithdrawBatch& request, Context&) { hosts_.batches().Withdraw(request); }

void VirtualEndpoint::Handle(const pb::HandlerAsk& ask, Context&) { hosts_.batches().OnHandlerAsk(ask); }

void VirtualEndpoint::Handle(pb::TurnBatch batch, Reply<pb::TurnResults> reply, Context&) {
  hosts_.batches().Run(std::move(batch), std::move(reply));
}

void VirtualEndpoint::Handle(pb::HostQuery query, Reply<pb::HostReport> reply, Context&) {
  hosts_.QueryHere(std::move(query), std::move(reply));
}

void VirtualEndpoint::Handle(const pb::ReleaseOwner& release, Context&) { hosts_.ReleaseLocally(release); }

void VirtualEndpoint::Handle(const pb::DropInstance& drop, Context&) { hosts_.DropInstanceHere(drop); }

void VirtualEndpoint::Handle(const pb::CatalogChanged&, Reply<pb::CatalogChanged> reloaded, Context&) {
  hosts_.catalog().Reload(kDefaultTimeout).Then([reloaded = std::move(reloaded)](const absl::Status& status) mutable {
    status.ok() ? reloaded(pb::CatalogChanged()) : reloaded(status);
  });
}

pb::NodeCounts VirtualEndpoint::Handle(const pb::CountActors&, Context&) {
  pb::NodeCounts counts = owners_.Counts();
  for (pb::StalledWorker& worker : hosts_.workers().Stalled()) *counts.add_stalled_workers() = std::move(worker);
  return counts;
}

absl::Status VirtualEndpoint::Handle(const ConfirmHost& confirm, Context&) {
  for (const std::string& type : confirm.types) {
    if (std::ranges::count(hosts_.NodesOf(type), confirm.node) == 0) return absl::NotFoundError("not known yet");
  }
  for (const std::string& type : confirm.types) hosts_.OnWorkerAttached(type);
  return absl::OkStatus();
}

}  // namespace troupe::durable
