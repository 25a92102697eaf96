#include "server/access/rules.h"

#include <unordered_map>

namespace troupe {
namespace {

using enum AccessRule::Who;
using enum AccessRule::Audit;

constexpr AccessRule kRules[] = {
    {"/grpc.health.v1.Health/Check", kAnyone},
    {"/grpc.health.v1.Health/Watch", kAnyone},
    {"/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", kUser},
    {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", kUser},

    {"/troupe.kv.v1.KvService/Get", kGranted},
    {"/troupe.kv.v1.KvService/Set", kGranted},
    {"/troupe.kv.v1.KvService/Delete", kGranted},
    {"/troupe.kv.v1.KvService/List", kGranted},
    {"/troupe.kv.v1.KvService/Increment", kGranted},
    {"/troupe.kv.v1.KvService/BatchGet", kGranted},
    {"/troupe.kv.v1.KvService/BatchWrite", kGranted},
    {"/troupe.kv.v1.KvService/Scan", kGranted},
    {"/troupe.kv.v1.KvService/SetTtl", kGranted},
    {"/troupe.kv.v1.KvService/Txn", kGranted},
    {"/troupe.kv.v1.KvService/DeleteRange", kGranted},
    {"/troupe.kv.v1.KvService/Session", kGranted},
    {"/troupe.kv.v1.KvService/GetLimits", kUser},

    {"/troupe.kv.v1.WatchService/Watch", kGranted},
    {"/troupe.kv.v1.LeaseService/Grant", kGranted},
    {"/troupe.kv.v1.LeaseService/KeepAlive", kGranted},
    {"/troupe.kv.v1.LeaseService/Revoke", kGranted},
    {"/troupe.kv.v1.LeaseService/Describe", kGranted},
    {"/troupe.kv.v1.LeaseService/List", kGranted},
    {"/troupe.kv.v1.LockService/Acquire", kGranted},
    {"/troupe.kv.v1.LockService/Release", kGranted},
    {"/troupe.kv.v1.LockService/Observe", kGranted},

    {"/troupe.kv.v1.BackupService/VerifyShard", kAdmin},
    {"/troupe.kv.v1.BackupService/VerifyFiles", kAdmin},
    // Every read of a backup names the moment that one of these two calls gives.
    {"/troupe.kv.v1.BackupService/HoldShard", kAdmin, kDataTransfer},
    {"/troupe.kv.v1.BackupService/OpenSnapshot", kAdmin, kDataTransfer},
    {"/troupe.kv.v1.BackupService/ReadBucket", kAdmin},
    {"/troupe.kv.v1.BackupService/ReadShard", kAdmin},
    {"/troupe.kv.v1.BackupService/HashShard", kAdmin},
    {"/troupe.kv.v1.BackupService/ReadSystemRows", kAdmin},
    {"/troupe.kv.v1.BackupService/RestoreKeys", kAdmin, kDataTransfer},
    {"/troupe.kv.v1.BackupService/RestoreSystemRows", kAdmin, kOpaqueAction},
    {"/troupe.kv.v1.BackupService/RaiseRevisions", kAdmin, kDataTransfer},
    {"/troupe.kv.v1.BackupService/PauseDelivery", kAdmin, kAction},
    {"/troupe.kv.v1.BackupService/ResumeDelivery", kAdmin},
    {"/troupe.kv.v1.BackupService/RestoreActorRows", kAdmin, kDataTransfer},
    {"/troupe.kv.v1.BackupService/TrackActorRestore", kAdmin, kDataTransfer},

    // Spans name actors and topics, but only to a caller who knows the trace's random ID.
    {"/troupe.tracing.v1.TraceService/GetTrace", kMonitor},
    {"/troupe.tracing.v1.TraceService/ListTraces", kAdmin},

    {"/troupe.actor.v1.ActorService/ListActors", kMonitor},
    {"/troupe.actor.v1.ActorService/Lookup", kGranted},
    {"/troupe.actor.v1.ActorService/Ask", kGranted},
    {"/troupe.actor.v1.ActorService/Tell", kGranted},
    {"/troupe.actor.v1.ActorService/Connect", kGranted},
    {"/troupe.actor.v1.HostService/Host", kGranted},

    // IDs are users' data, as keys are, so the monitor permission shows only the types.
    {"/troupe.actor.v1.VirtualActorService/ListTypes", kMonitor},
    {"/troupe.actor.v1.VirtualActorService/ListVirtualActors", kGranted},
    {"/troupe.actor.v1.VirtualActorService/DescribeActor", kGranted},
    {"/troupe.actor.v1.VirtualActorService/ReadEvents", kGranted},
    {"/troupe.actor.v1.VirtualActorService/ListDeadLetters", kGranted},
    // A dead letter may be a message that no client could send.
    {"/troupe.actor.v1.VirtualActorService/ReplayDeadLetters", kAdmin, kAction},
    {"/troupe.actor.v1.VirtualActorService/DeleteActor", kAdmin, kAction},
    {"/troupe.actor.v1.VirtualActorService/ForgetType", kAdmin, kAction},

    {"/troupe.messaging.v1.PubSubService/Publish", kGranted},
    {"/troupe.messaging.v1.PubSubService/PublishAcked", kGranted},
    {"/troupe.messaging.v1.PubSubService/Subscribe", kGranted},
    {"/troupe.messaging.v1.PubSubService/ListSubscriptions", kMonitor},
    {"/troupe.messaging.v1.WorkerPoolService/Submit", kGranted},
    {"/troupe.messaging.v1.WorkerPoolService/Work", kGranted},
    {"/troupe.messaging.v1.WorkerPoolService/ListWorkerPools", kMonitor},

    {"/troupe.cluster.v1.ClusterService/GetStatus", kMonitor},
    {"/troupe.cluster.v1.ClusterService/ListMembers", kMonitor},
    {"/troupe.cluster.v1.ClusterService/GetShardMap", kMonitor},
    {"/troupe.cluster.v1.ClusterService/DescribeNodes", kMonitor},
    {"/troupe.cluster.v1.ClusterService/ListEvents", kMonitor},
    {"/troupe.cluster.v1.ClusterService/ForgetMember", kAdmin, kAction},

    {"/troupe.messaging.v1.DurableTopicService/CreateTopic", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/UpdateTopic", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/DeleteTopic", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/DescribeTopic", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/ListTopics", kMonitor},
    {"/troupe.messaging.v1.DurableTopicService/Append", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/Fetch", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/CommitCursor", kGranted},
    {"/troupe.messaging.v1.DurableTopicService/DeleteConsumer", kGranted},

    {"/troupe.messaging.v1.StatePoolService/CreateStatePool", kGranted},
    {"/troupe.messaging.v1.StatePoolService/SetStatePoolQuota", kGranted},
    {"/troupe.messaging.v1.StatePoolService/DeleteStatePool", kGranted},
    {"/troupe.messaging.v1.StatePoolService/ListStatePools", kMonitor},
    {"/troupe.messaging.v1.StatePoolService/GetState", kGranted},
    {"/troupe.messaging.v1.StatePoolService/UpdateState", kGranted},
    {"/troupe.messaging.v1.StatePoolService/WatchState", kGranted},

    {"/troupe.cluster.v1.PlacementService/GetPlacement", kMonitor},
    {"/troupe.cluster.v1.PlacementService/GetUpgrade", kMonitor},
    {"/troupe.cluster.v1.PlacementService/DrainNode", kAdmin, kAction},
    {"/troupe.cluster.v1.PlacementService/DecommissionNode", kAdmin, kAction},
    {"/troupe.cluster.v1.PlacementService/ConfigurePlacement", kAdmin, kAction},
    {"/troupe.cluster.v1.PlacementService/FinalizeUpgrade", kAdmin, kAction},

    {"/troupe.auth.v1.AuthService/WhoAmI", kUser},
    {"/troupe.auth.v1.AuthService/ListRoles", kAdmin},
    {"/troupe.auth.v1.AuthService/ListUsers", kAdmin},
    {"/troupe.auth.v1.AuthService/UpdateRole", kAdmin, kAction},
    {"/troupe.auth.v1.AuthService/DeleteRole", kAdmin, kAction},
    {"/troupe.auth.v1.AuthService/UpdateUser", kAdmin, kAction},
    {"/troupe.auth.v1.AuthService/DeleteUser", kAdmin, kAction},
    {"/troupe.auth.v1.AuthService/CreateToken", kAdmin, kAction},
    {"/troupe.auth.v1.AuthService/RevokeToken", kAdmin, kAction},

    {"/troupe.internal.v1.PeerService/Identify", kMonitor},
    {"/troupe.internal.v1.BootstrapService/Poll", kNode},
    {"/troupe.internal.v1.LinkService/Control", kNode},
    {"/troupe.internal.v1.LinkService/Raft", kNode},
    {"/troupe.internal.v1.LinkService/Actors", kNode},
    {"/troupe.internal.v1.LinkService/Bulk", kNode},
    {"/troupe.internal.v1.LinkService/Beats", kNode},

    {"GET /livez", kAnyone},
    {"GET /readyz", kAnyone},
    {"GET /console/*", kAnyone},
    {"GET /login", kAnyone},
    {"POST /login", kAnyone},
    {"POST /logout", kAnyone},
    {"GET /api/v1/whoami", kUser},
    {"GET /v1/rpc", kUser},  // applied to the WebSocket's hello
    {"GET /", kMonitor},
    {"GET /metrics", kMonitor},
    {"GET /api/v1/*", kMonitor},
    {"GET /api/v1/virtual/*", kGranted},
    {"POST /api/v1/virtual/replay", kAdmin, kAction},
    {"POST /api/v1/virtual/delete", kAdmin, kAction},
    {"POST /api/v1/virtual/forget", kAdmin, kAction},
    {"GET /api/v1/folders", kGranted},
    {"GET /api/v1/leases", kGranted},
    {"GET /api/v1/locks", kGranted},
    {"GET /api/v1/trace", kMonitor},
    {"GET /api/v1/traces", kAdmin},
    {"POST /v1/actors/*", kGranted},
    {"GET /v1/kv/*", kGranted},
    {"PUT /v1/kv/*", kGranted},
    {"DELETE /v1/kv/*", kGranted},
};

}  // namespace

std::span<const AccessRule> AccessRules() { return kRules; }

const AccessRule* FindAccessRule(std::string_view operation) {
  static const auto* const index = [] {
    auto* rules = new std::unordered_map<std::string_view, const AccessRule*>;
    for (const AccessRule& rule : kRules) rules->emplace(rule.operation, &rule);
    return rules;
  }();
  const auto found = index->find(operation);
  return found == index->end() ? nullptr : found->second;
}

}  // namespace troupe
