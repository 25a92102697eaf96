#include "durable/actors/owner/virtual_router.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/health/capacity.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/owner/call_checks.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/routed_call.h"
#include "durable/actors/rows/actor_rows.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/links/raft_links.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

// Clients' calls, nested asks and deliveries together.
constexpr size_t kMaxRoutedCalls = 65536;
constexpr Duration kLeaderCheckInterval = absl::Milliseconds(100);
constexpr Capacity kRoutedCalls{.what = "calls to virtual actors",
                                .remedy = "add workers or nodes, or send fewer calls at once"};

}  // namespace

VirtualRouter::VirtualRouter(Cluster& cluster, Router& router, HostDirectory& hosts, OwnerTable& owners, Random random)
    : cluster_(cluster),
      router_(router),
      hosts_(hosts),
      owners_(owners),
      next_ask_(random.Split("asks").Next()),
      random_(random),
      ids_([this] {
        mutex_.AssertHeld();
        return random_.Next();
      }) {}

VirtualRouter::~VirtualRouter() = default;

void VirtualRouter::Lookup(std::string name, Duration timeout, Done<actor::v1::LookupResponse> done) {
  if (absl::Status valid = CheckVirtualName(name); !valid.ok()) return done(std::move(valid));
  const absl::StatusOr<bool> is_durable = hosts_.IsDurable(TypeOfActor(name));
  if (!is_durable.ok()) return done(is_durable.status());
  actor::v1::LookupResponse response;
  response.set_node(OwnerOf(name));
  response.set_durable(*is_durable);
  pb::HostQuery query;
  query.set_actor(std::move(name));
  hosts_.Query(std::move(query), timeout)
      .Then([response = std::move(response), done = std::move(done)](absl::StatusOr<pb::HostReport> report) mutable {
        if (!report.ok()) return done(WithDelivery(report.status(), CallError::NOT_DELIVERED));
        response.mutable_messages()->Swap(report->mutable_messages());
        done(std::move(response));
      });
}

void VirtualRouter::Ask(actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done) {
  pb::OwnerCall ask;
  *ask.mutable_call() = std::move(call);
  Route(std::move(ask), timeout, std::move(done));
}

void VirtualRouter::Tell(actor::v1::Call call, Duration timeout, Done<actor::v1::Accepted> done) {
  pb::OwnerCall tell;
  tell.set_kind(pb::OwnerCall::TELL);
  *tell.mutable_call() = std::move(call);
  Route(std::move(tell), timeout, [done = std::move(done)](CallResult result) mutable {
    if (!result.ok()) return done(result.status());
    actor::v1::Accepted accepted;
    accepted.set_node(result->node());
    accepted.set_dropped(result->json() == kDroppedReply);
    done(std::move(accepted));
  });
}

void VirtualRouter::Route(pb::OwnerCall call, Duration timeout, Done<actor::v1::Reply> done) {
  const bool retry = call.call().retry();
  const auto rejection = [retry](const absl::Status& error) {
    return WithDelivery(error, retry ? CallError::MAYBE_DELIVERED : CallError::NOT_DELIVERED);
  };
  if (const absl::Status valid = Prepare(call); !valid.ok()) {
    if (ErrorOfCall(valid).reason() != CallError::UNKNOWN_ACTOR) return done(rejection(valid));
    return RouteIfDeclared(std::move(call), timeout, rejection(valid), std::move(done));
  }
  timeout = std::min(timeout, kWritesComeAgain);
  // The owner of a workflow's run checks a tell itself, before it acknowledges it.
  if (call.kind() != pb::OwnerCall::TELL || hosts_.catalog().WorkflowKeepOf(TypeOfActor(call.call().actor())) != 0) {
    return std::make_shared<RoutedCall>(*this, std::move(call), timeout, std::move(done))->Attempt(0);
  }
  // A tell is acknowledged before its turn, so a host checks it now. With none to ask, a durable one is queued if
  // it fits the type's declaration and can be parsed. The inbox capacity comes from the same source.
  pb::HostQuery query;
  query.set_actor(call.call().actor());
  *query.mutable_check() = PayloadOf(call.call());
  query.set_from_actor(!call.sender().empty());
  const Instant deadline = router_.executor().Now() + timeout;
  auto send = [this, deadline, rejection, call = std::move(call), done = std::move(done)](
                  const absl::Status& checked, uint32_t inbox_capacity) mutable {
    const CallError::Reason reason = ErrorOfCall(checked).reason();
    const bool invalid = reason == CallError::UNKNOWN_MESSAGE || reason == CallError::MALFORMED;
    if (!checked.ok() && (invalid || !call.durable())) return done(rejection(checked));
    if (!checked.ok()) {
      absl::Status valid = CheckDeclaredMethod(hosts_, call);
      valid.Update(CheckJsonPayload(call.call()));
      if (!valid.ok()) return done(rejection(valid));
      inbox_capacity = hosts_.catalog().InboxCapacityOf(TypeOfActor(call.call().actor()));
    }
    if (inbox_capacity != 0 && call.sender().empty()) {
      call.set_inbox_capacity(inbox_capacity);
    }
    std::make_shared<RoutedCall>(*this, std::move(call), deadline - router_.executor().Now(), std::move(done))
        ->Attempt(0);
  };
  if (const VirtualType* type = hosts_.FindLocal(TypeOfActor(query.actor()))) {
    // This leaves the payload of an unknown message, for which another node may have a handler.
    const absl::Status decoded = DecodeCall(*type, query.actor(), *query.mutable_check(), query.from_actor()).status();
    if (ErrorOfCall(decoded).reason() != CallError::UNKNOWN_MESSAGE) return send(decoded, type->inbox_capacity);
  }
  hosts_.Query(std::move(query), timeout / 4).Then([send = std::move(send)](const auto& report) mutable {
    send(report.status(), report.ok() ? report->inbox_capacity() : 0);
  });
}

Future<actor::v1::Reply> VirtualRouter::Route(pb::OwnerCall call, Duration timeout) {
  auto [future, reply] = MakeFuture<actor::v1::Reply>();
  Route(std::move(call), timeout, std::move(reply));
  return std::move(future);
}

void VirtualRouter::RouteIfDeclared(pb::OwnerCall call, Duration timeout, absl::Status unknown,
                                    Done<actor::v1::Reply> done) {
  const Instant deadline = router_.executor().Now() + timeout;
  Future<void> reload = hosts_.catalog().Reload(std::min(timeout / 2, kDefaultTimeout));
  std::move(reload).Then([this, deadline, call = std::move(call), unknown = std::move(unknown),
                          done = std::move(done)](const absl::Status& reloaded) mutable {
    if (reloaded.ok() && hosts_.catalog().Contains(TypeOfActor(call.call().actor()))) {
      return Route(std::move(call), deadline - router_.executor().Now(), std::move(done));
    }
    if (reloaded.ok() || hosts_.catalog().loaded()) return done(std::move(unknown));
    done(CallFailure(CallError::HOST_UNAVAILABLE, ErrorOfCall(unknown).delivery(),
                     absl::StrCat("this node has not read the actor types yet (", reloaded.message(), ")")));
  });
}

void VirtualRouter::Forgive(const std::string& actor, uint64_t sequence, Duration timeout,
                            Done<actor::v1::Reply> done) {
  pb::OwnerCall call;
  call.set_kind(pb::OwnerCall::FORGIVE);
  call.mutable_call()->set_actor(actor);
  call.set_number(sequence);
  Route(std::move(call), timeout, std::move(done));
}

void VirtualRouter::Probe(pb::CycleProbe probe) {
  const ShardId shard = ShardOf(probe.actor());
  probe.set_shard(shard);
  Routes::Tried tried;
  const absl::StatusOr<Routes::Target> target = router_.routes().Find(shard, tried);
  if (!target.ok()) return;
  if (target->here) {
    owners_.Forward(std::move(probe));
  } else if (const absl::StatusOr<Address<VirtualEndpoint>> endpoint = EndpointOf(target->replica); endpoint.ok()) {
    endpoint->Tell(std::move(probe));
  }
}

absl::Status VirtualRouter::Prepare(pb::OwnerCall& call) const {
  kRoutedCalls.Report(calls_, kMaxRoutedCalls);
  if (calls_ >= kMaxRoutedCalls) {
    return Undelivered(CallError::OVERLOADED,
                       "this node has too many calls to virtual actors in flight: retry shortly");
  }
  if (const absl::Status known = CheckShardsKnown(router_); !known.ok()) {
    return Undelivered(CallError::HOST_UNAVAILABLE, known.message());
  }
  call.set_durable(true);
  const std::string& name = call.call().actor();
  if (absl::Status valid = CheckVirtualName(name); !valid.ok()) return valid;
  call.set_shard(ShardOf(name));
  if (call.kind() == pb::OwnerCall::DELETE) return CheckDurableCall(call);
  return IsUserMessage(call) ? PrepareUserMessage(hosts_, call) : absl::OkStatus();
}

ShardMap VirtualRouter::shard_map() const { return router_.map(); }

ShardId VirtualRouter::ShardOf(const std::string& actor) const { return router_.map().ShardOf(ActorKeys(actor).tag()); }

std::string VirtualRouter::OwnerOf(const std::string& actor) const {
  const raft::ReplicaId leader = router_.routes().LeaderOf(ShardOf(actor));
  return leader == raft::kNobody ? "" : router_.routes().NodeNameOf(leader);
}

std::string VirtualRouter::NodeNameOf(raft::ReplicaId replica) const {
  const std::shared_ptr<const ClusterMap> map = router_.routes().shared_map();
  const ClusterMap::Node* const node = map->Find(NodeOf(replica));
  return node != nullptr ? node->name : router_.routes().NodeNameOf(replica);
}

absl::StatusOr<Address<VirtualEndpoint>> VirtualRouter::EndpointOf(raft::ReplicaId replica) {
  MutexLock lock(mutex_);
  if (const auto known = endpoints_.find(NodeOf(replica)); known != endpoints_.end()) return known->second;
  auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(router_.routes().NodeNameOf(replica)));
  if (endpoint.ok()) endpoints_[NodeOf(replica)] = *endpoint;
  return endpoint;
}

void VirtualRouter::ForgetEndpoint(raft::ReplicaId replica) {
  MutexLock lock(mutex_);
  endpoints_.erase(NodeOf(replica));
}

void VirtualRouter::WatchLeader(const std::shared_ptr<RoutedCall>& call) {
  {
    MutexLock lock(mutex_);
    remote_calls_.push_back(call);
    if (remote_calls_.size() > 1) return;
  }
  (void)router_.executor().RunAt(router_.executor().Now() + kLeaderCheckInterval, [this] { CheckLeaders(); });
}

void VirtualRouter::CheckLeaders() {
  std::vector<std::weak_ptr<RoutedCall>> calls;
  {
    MutexLock lock(mutex_);
    calls.swap(remote_calls_);
  }
  for (const std::weak_ptr<RoutedCall>& each : calls) {
    const std::shared_ptr<RoutedCall> call = each.lock();
    if (call != nullptr && call->FollowLeader()) WatchLeader(call);
  }
}

}  // namespace troupe::durable
