// Turns the client's structs into the messages of the .proto files, and back.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_WIRE_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_WIRE_H_

#include "clients/cpp/kv_api.h"
#include "troupe/actor/v1/actor.pb.h"
#include "troupe/cluster/v1/cluster.pb.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

// `condition` must not be kNone: the wire expresses that by leaving the condition out.
void Fill(const Condition& condition, kv::v1::Condition* wire);

KvApi::ClusterStatus FromWire(const cluster::v1::GetStatusResponse& response);
KvApi::MemberView FromWire(const cluster::v1::MemberInfo& wire);
KvApi::ShardView FromWire(const cluster::v1::Shard& wire);
KvApi::ActorView FromWire(const actor::v1::ActorInfo& wire);
KvApi::NodeLoad FromWire(const cluster::v1::NodeDescription& wire);
KvApi::EventView FromWire(const cluster::v1::Event& wire);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_WIRE_H_
