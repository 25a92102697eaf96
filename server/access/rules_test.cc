// The access rules of all RPCs and HTTP routes, in one list for review.
#include "server/access/rules.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>
#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "server/api/api.h"
#include "server/http/routes.h"

namespace troupe {
namespace {

struct ReviewedRule {
  const char* prefix;
  AccessRule rule;
  const char* names;
};

constexpr ReviewedRule kReviewedRules[] = {
    {"/grpc.health.v1.Health/", allow::kAnyone, "Check Watch"},
    {"/grpc.reflection.v1.ServerReflection/", allow::kUser, "ServerReflectionInfo"},
    {"/grpc.reflection.v1alpha.ServerReflection/", allow::kUser, "ServerReflectionInfo"},
    {"/troupe.kv.v1.KvService/", allow::kGranted,
     "Get Set Delete List Increment BatchGet BatchWrite Scan SetTtl Txn DeleteRange Session"},
    {"/troupe.kv.v1.KvService/", allow::kUser, "GetLimits"},
    {"/troupe.kv.v1.WatchService/", allow::kGranted, "Watch"},
    {"/troupe.kv.v1.LeaseService/", allow::kOwner, "Grant KeepAlive Revoke Describe List"},
    {"/troupe.kv.v1.LockService/", allow::kGranted, "Acquire Release Observe"},
    {"/troupe.kv.v1.BackupService/", allow::kAdmin,
     "VerifyShard VerifyFiles ReadShard HashShard ReadSystemRows ReadChangedRows CloseSnapshot TrackBackup"},
    {"/troupe.kv.v1.BackupService/", allow::kAdminAction, "ForgetBackup"},
    {"/troupe.kv.v1.BackupService/", allow::kAdminDataTransfer,
     "HoldShard OpenSnapshot RestoreKeys RaiseRevisions RestoreActorRows TrackActorRestore"},
    {"/troupe.kv.v1.BackupService/", allow::kAdminOpaqueAction, "RestoreSystemRows"},
    {"/troupe.keyspace.v1.KeyspaceService/", allow::kMonitor, "ListKeyspaces"},
    {"/troupe.keyspace.v1.KeyspaceService/", allow::kAdminAction, "CreateKeyspace UpdateKeyspace DeleteKeyspace"},
    {"/troupe.keyspace.v1.KeyspaceService/", allow::kAdminDataTransfer, "LoadKeyspace"},
    {"/troupe.keyspace.v1.KeyspaceService/", allow::kAdminOpaqueAction, "OpenKeyspace"},
    {"/troupe.tracing.v1.TraceService/", allow::kMonitor, "GetTrace"},
    {"/troupe.tracing.v1.TraceService/", allow::kAdmin, "ListTraces"},
    {"/troupe.actor.v1.ActorService/", allow::kMonitor, "ListActors"},
    {"/troupe.actor.v1.ActorService/", allow::kGranted, "Lookup Ask Tell Connect"},
    {"/troupe.actor.v1.HostService/", allow::kGranted, "Host"},
    {"/troupe.actor.v1.VirtualActorService/", allow::kMonitor, "ListTypes"},
    {"/troupe.actor.v1.VirtualActorService/", allow::kGranted,
     "ListVirtualActors DescribeActor GetActorStatus ReadEvents ListDeadLetters Throttle GetRun ListRuns"},
    {"/troupe.actor.v1.VirtualActorService/", allow::kGrantedAction, "ReplayDeadLetters DeleteActor"},
    {"/troupe.actor.v1.VirtualActorService/", allow::kAdminAction, "ForgetType"},
    {"/troupe.messaging.v1.PubSubService/", allow::kGranted, "Publish PublishAcked Subscribe"},
    {"/troupe.messaging.v1.PubSubService/", allow::kMonitor, "ListSubscriptions"},
    {"/troupe.messaging.v1.WorkerPoolService/", allow::kGranted, "Submit Work"},
    {"/troupe.messaging.v1.WorkerPoolService/", allow::kMonitor, "ListWorkerPools"},
    {"/troupe.cluster.v1.ClusterService/", allow::kMonitor,
     "GetStatus ListMembers GetShardMap DescribeNodes ListEvents"},
    {"/troupe.cluster.v1.ClusterService/", allow::kAdminAction, "ForgetMember"},
    {"/troupe.messaging.v1.DurableTopicService/", allow::kGranted,
     "CreateTopic UpdateTopic DeleteTopic DescribeTopic Append AppendOnce Fetch CommitCursor DeleteConsumer "
     "CreateFeed"},
    {"/troupe.messaging.v1.DurableTopicService/", allow::kMonitor, "ListTopics"},
    {"/troupe.messaging.v1.StatePoolService/", allow::kGranted,
     "CreateStatePool SetStatePoolQuota DeleteStatePool GetState ListStateKeys UpdateState WatchState"},
    {"/troupe.messaging.v1.StatePoolService/", allow::kMonitor, "ListStatePools"},
    {"/troupe.cluster.v1.PlacementService/", allow::kMonitor, "GetPlacement GetUpgrade"},
    {"/troupe.cluster.v1.PlacementService/", allow::kAdminAction,
     "DrainNode DecommissionNode ConfigurePlacement FinalizeUpgrade"},
    {"/troupe.cluster.v1.PlacementService/", allow::kAdmin, "ReserveSpace"},
    {"/troupe.auth.v1.AuthService/", allow::kUser, "WhoAmI"},
    {"/troupe.auth.v1.AuthService/", allow::kAdmin, "ListRoles ListUsers"},
    {"/troupe.auth.v1.AuthService/", allow::kAdminAction,
     "UpdateRole DeleteRole UpdateUser DeleteUser CreateToken RevokeToken"},
    {"/troupe.auth.v1.AuthService/", allow::kAdminOpaqueAction, "ImportEtcdUsers"},
    {"/troupe.internal.v1.PeerService/", allow::kMonitor, "Identify"},
    {"/troupe.internal.v1.BootstrapService/", allow::kNode, "Poll"},
    {"/troupe.internal.v1.LinkService/", allow::kNode, "Control Raft Actors Bulk Beats"},

    {"GET /", allow::kAnyone, "livez readyz console/* login"},
    {"POST /", allow::kAnyone, "login logout"},
    {"GET /", allow::kUser, "api/v1/whoami v1/rpc"},
    {"GET ", allow::kMonitor, "/ /metrics"},
    {"GET /api/v1/", allow::kMonitor,
     "status members shards placement nodes events config tree actors actors/* stream trace virtual/types keyspaces *"},
    {"GET /api/v1/messaging/", allow::kMonitor, "subscriptions topics worker_pools state_pools *"},
    {"GET /api/v1/messaging/", allow::kGranted, "topic records state state_keys"},
    {"GET /api/v1/keyspace/", allow::kGranted, "keys key"},
    {"GET /api/v1/", allow::kGranted, "keys folders watch"},
    {"GET /api/v1/", allow::kOwner, "leases lease locks"},
    {"GET /api/v1/", allow::kAdmin, "traces"},
    {"GET /api/v1/virtual/", allow::kGranted, "actors describe status events dead_letters run runs *"},
    {"POST /api/v1/virtual/", allow::kGrantedAction, "replay delete"},
    {"POST /api/v1/virtual/", allow::kAdminAction, "forget"},
    {"GET /v1/", allow::kGranted, "kv/*"},
    {"PUT /v1/", allow::kGranted, "kv/*"},
    {"DELETE /v1/", allow::kGranted, "kv/*"},
    {"POST /v1/", allow::kGranted, "actors/*"},
};

TEST(AccessRulesTest, EveryRpcAndRouteHasItsReviewedRule) {
  std::map<std::string, AccessRule> served;
  for (const auto& [path, method] : ApiMethods()) served.emplace(path, method->rule);
  for (const HttpRoute& route : HttpRoutes())
    EXPECT_TRUE(served.emplace(route.pattern, route.rule).second) << route.pattern;
  for (const auto& [prefix, rule, names] : kReviewedRules) {
    for (const absl::string_view name : absl::StrSplit(names, ' ')) {
      const auto found = served.extract(absl::StrCat(prefix, name));
      EXPECT_TRUE(found && found.mapped() == rule) << prefix << name;
    }
  }
  for (const auto& [name, rule] : served) ADD_FAILURE() << name << " is not in kReviewedRules";
}

// What a caller needs for each method that returns an actor's data. kCallOrInspect means that the method leaves out
// states, queued data and errors without `inspect`, which tests/process/security/permissions_test.py checks.
struct ReviewedInspection {
  const char* method;
  const char* request;
  AccessKind needs;
};

constexpr ReviewedInspection kReviewedInspections[] = {
    {"DescribeActor", "actor: 'login:a'", AccessKind::kInspect},
    {"ReadEvents", "actor: 'login:a'", AccessKind::kInspect},
    {"ListDeadLetters", "actor: 'login:a'", AccessKind::kInspect},
    {"ListDeadLetters", "type: 'login'", AccessKind::kInspect},
    {"GetActorStatus", "actor: 'login:a'", AccessKind::kCallOrInspect},
    {"ListVirtualActors", "type: 'login'", AccessKind::kCallOrInspect},
    {"GetRun", "actor: 'login:a'", AccessKind::kCallOrInspect},
    {"ListRuns", "type: 'login'", AccessKind::kCallOrInspect},
};

TEST(AccessRulesTest, AnActorsDataNeedsThePermissionToInspectIt) {
  AccessControl access(TlsMode::kRequired, [](const std::string&) {});
  for (const ReviewedInspection& row : kReviewedInspections) {
    const ApiHandler& handler =
        ApiMethods().at(absl::StrCat("/troupe.actor.v1.VirtualActorService/", row.method))->handler;
    const auto admits = [&](const Permissions& permissions) {
      const std::unique_ptr<google::protobuf::Message> request(handler.request->New());
      EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(row.request, request.get()));
      const Principal caller{.user =
                                 std::make_shared<const AuthUser>(AuthUser{.name = "bob", .permissions = permissions})};
      return handler.filter({access, caller, row.method}, *request).ok();
    };
    SCOPED_TRACE(row.method);
    EXPECT_TRUE(admits({.inspect = {"login:"}}));
    EXPECT_EQ(admits({.call = {"login:"}}), row.needs == AccessKind::kCallOrInspect);
    EXPECT_FALSE(admits({.read = {"*"}, .monitor = true, .host = {"*"}, .manage = {"*"}, .inspect = {"log"}}));
  }
}

TEST(AccessRulesTest, AWorkflowsWorkerNeedsThePermissionToCallItsStepsAndChildren) {
  AccessControl access(TlsMode::kRequired, [](const std::string&) {});
  const ApiHandler& handler = ApiMethods().at("/troupe.actor.v1.HostService/Host")->handler;
  const auto admits = [&](const std::string& grant, const char* make) {
    const std::unique_ptr<google::protobuf::Message> request(handler.request->New());
    const std::string text =
        absl::StrCat("results { turns { commands { progress_json: '1' } commands { make {", make, "} } } }");
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, request.get()));
    const Principal worker{
        .user = std::make_shared<const AuthUser>(AuthUser{.name = "bob", .permissions = {.call = {grant}}})};
    EXPECT_TRUE(handler.filter({access, worker, "Host"}, *request).ok());
    const std::string filtered = request->ShortDebugString();
    const bool denied = absl::StrContains(filtered, "cannot send its message");
    EXPECT_NE(absl::StrContains(filtered, "commands"), denied) << filtered;
    return !denied;
  };
  EXPECT_TRUE(admits("shop:", "kind: CALL name: 'shop.charge'"));
  EXPECT_TRUE(admits("shop.eu:", "kind: CALL name: 'shop.eu.charge'"));
  EXPECT_FALSE(admits("shop:", "kind: CALL name: 'shop.eu.charge'"));
  EXPECT_FALSE(admits("shop:a", "kind: CALL name: 'shop.charge' child_id: 'a'"));
  EXPECT_TRUE(admits("leg:", "kind: CHILD name: 'leg'"));
  EXPECT_FALSE(admits("leg:acme/", "kind: CHILD name: 'leg'"));
  EXPECT_TRUE(admits("leg:acme/", "kind: CHILD name: 'leg' child_id: 'acme/1'"));
  EXPECT_FALSE(admits("leg:acme/", "kind: CHILD name: 'leg' child_id: 'other/1'"));
  EXPECT_TRUE(admits("other:", "kind: SIGNAL name: 'shop.paid'"));
}

TEST(AccessRulesTest, EveryRowTakesTheRequestThatItsProtoDeclares) {
  for (const auto& [path, method] : ApiMethods()) {
    if (method->handler.request == nullptr) continue;
    const std::string name = absl::StrReplaceAll(path.substr(1), {{"/", "."}});
    const auto* declared = google::protobuf::DescriptorPool::generated_pool()->FindMethodByName(name);
    ASSERT_NE(declared, nullptr) << path;
    EXPECT_EQ(declared->input_type(), method->handler.request->GetDescriptor()) << path;
  }
}

}  // namespace
}  // namespace troupe
