#include "durable/actors/owner/virtual_router.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_router.h"
#include "cluster/app/call_span.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/activation/cycle_probes.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/actor_instance.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/owner/owner_table.h"
#include "durable/actors/owner/shard_owner.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/links/raft_links.h"
#include "kvstore/service/router.h"

namespace troupe::durable {
namespace {

// Clients' calls, nested asks and deliveries together.
constexpr size_t kMaxRoutedCalls = 65536;
// An election takes about a second. A longer outage is polled less often.
constexpr Duration kOwnerRetryPause = absl::Milliseconds(20);
constexpr Duration kLongestOwnerRetryPause = absl::Milliseconds(250);
constexpr Duration kRetriesWhileStopping = absl::Seconds(1);
constexpr Duration kWaitWhileCutOff = absl::Milliseconds(500);
constexpr Duration kLeaderCheckInterval = absl::Milliseconds(100);

bool IsForShard(const pb::OwnerCall& call) {
  return call.kind() == pb::OwnerCall::PAUSE || call.kind() == pb::OwnerCall::RESUME;
}

bool IsUserMessage(const pb::OwnerCall& call) {
  return call.kind() == pb::OwnerCall::ASK || call.kind() == pb::OwnerCall::TELL;
}

absl::Status CheckDurableCall(const pb::OwnerCall& owner_call) {
  const actor::v1::Call& call = owner_call.call();
  if (call.idempotency_key().size() > kMaxIdempotencyKeyBytes || !IsUtf8(call.idempotency_key())) {
    return Undelivered(CallError::MALFORMED,
                       absl::StrCat("an idempotency key has at most ", kMaxIdempotencyKeyBytes, " bytes of UTF-8"));
  }
  const actor::v1::CallId& id = call.request_id();
  if (call.has_request_id() &&
      (id.client().size() != sizeof(ClientId) || id.sequence() == 0 || id.first_unacked() > id.sequence())) {
    return Undelivered(
        CallError::MALFORMED,
        "a request ID needs a client of 16 bytes, and a sequence number of at least 1 and first_unacked");
  }
  return owner_call.kind() == pb::OwnerCall::TELL ? CheckQueuedPayload(call) : absl::OkStatus();
}

absl::Status CheckCallers(const pb::OwnerCall& ask) {
  for (const std::string& caller : ask.callers()) {
    if (absl::Status valid = CheckVirtualName(caller); !valid.ok()) return valid;
  }
  const std::string& actor = ask.call().actor();
  const bool cycle = std::ranges::count(ask.callers(), actor) > 0;
  if (!cycle && std::cmp_less_equal(ask.callers_size(), kMaxCallDepth)) return absl::OkStatus();
  return Undelivered(CallError::CALL_CYCLE, absl::StrCat(cycle ? "call cycle" : "too many nested asks",
                                                         "; send a message in place of one ask: ",
                                                         absl::StrJoin(ask.callers(), " -> "), " -> ", actor));
}

// For a client's tell that no host has checked. A declaration lists the methods of a type's last worker.
absl::Status CheckDeclaredMethod(const HostDirectory& hosts, const pb::OwnerCall& tell) {
  const actor::v1::Call& call = tell.call();
  const std::string_view type = TypeOfActor(call.actor());
  if (!tell.sender().empty() || !hosts.NodesOf(type).empty()) return absl::OkStatus();
  const std::optional<pb::TypeDeclaration> declared = hosts.catalog().Get(type);
  if (!declared.has_value() || !declared->in_workers()) return absl::OkStatus();
  const auto& methods = declared->messages();
  if (std::ranges::count(methods, call.message(), &actor::v1::MessageType::name) > 0) return absl::OkStatus();
  const auto name = [](std::string* out, const auto& method) { out->append(QuotedExcerpt(method.name())); };
  return Undelivered(CallError::UNKNOWN_MESSAGE,
                     absl::StrCat(call.actor(), " has no message ", QuotedExcerpt(call.message()),
                                  ": its type's last worker accepted ", absl::StrJoin(methods, ", ", name)));
}

absl::Status CheckVolatileCall(const actor::v1::Call& call) {
  if (call.retry()) {
    return CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED,
                       call.actor() + " is not durable, so a call with an unknown outcome is not retried");
  }
  if (call.idempotency_key().empty()) return absl::OkStatus();
  return Undelivered(CallError::MALFORMED, call.actor() + " is not durable, so it accepts no idempotency key");
}

}  // namespace

// One call, with all its attempts. They overlap when a new leader is asked before the old one has replied. Any of them
// may bring the result, but only the latest decides on a retry.
class VirtualRouter::RoutedCall : public std::enable_shared_from_this<RoutedCall> {
 public:
  RoutedCall(VirtualRouter& router, pb::OwnerCall call, Duration timeout, Done<actor::v1::Reply> done)
      : router_(router),
        call_(std::move(call)),
        began_(executor().Now()),
        deadline_(began_ + timeout),
        done_(std::move(done)),
        maybe_delivered_(call_.call().retry()) {
    ++router_.calls_;
    // Only a handler in C++ names a sender, and its host has no limit.
    if (!call_.callers().empty() && call_.sender().empty()) {
      reported_as_ = router_.next_ask_++;
      router_.hosts_.ReportAsk(call_, *reported_as_, /*ended=*/false);
    }
    if (IsUserMessage(call_)) {
      const auto start = call_.kind() == pb::OwnerCall::ASK ? StartAskSpan : StartTellSpan;
      span_ = start(router_.cluster_.tracer(), *call_.mutable_call());
    }
    const bool needs_id = IsUserMessage(call_) || call_.kind() == pb::OwnerCall::DELETE;
    if (!call_.durable() || !needs_id || call_.call().has_request_id()) return;
    MutexLock lock(router_.mutex_);
    own_id_ = router_.ids_.Next();
    actor::v1::CallId& id = *call_.mutable_call()->mutable_request_id();
    id.set_client(EncodeClientId(own_id_.client));
    id.set_sequence(own_id_.sequence);
    id.set_first_unacked(own_id_.first_unacked);
  }

  // A stopped executor drops the timer of a retry.
  ~RoutedCall() {
    reported_as_.reset();
    if (!finished_)
      Finish(CallFailure(CallError::HOST_UNAVAILABLE, CallError::MAYBE_DELIVERED, "this node is stopping"));
  }

  // Begins the next attempt, if `last` is the latest.
  void Attempt(int last, Routes::Tried tried = {}, const absl::Status& refusal = absl::OkStatus()) {
    ++unanswered_;  // before the attempt counts, so that Fail cannot miss it
    if (!attempts_.compare_exchange_strong(last, last + 1)) {
      --unanswered_;
      return;
    }
    const int attempt = last + 1;
    const absl::StatusOr<Routes::Target> target = router_.router_.routes().Find(shard(), tried);
    if (!target.ok()) {
      --unanswered_;
      const absl::Status& why = refusal.ok() ? target.status() : refusal;
      return RetryLater(attempt,
                        Undelivered(CallError::HOST_UNAVAILABLE,
                                    absl::StrCat(router_.router_.routes().Describe(shard()), " (", CauseOf(why), ")")));
    }
    term_ = target->term.value();
    if (span_) {
      span_.SetAttribute("troupe.owner", router_.NodeNameOf(target->replica));
      span_.SetAttribute("troupe.attempts", absl::StrCat(attempt));
    }
    Send(*target).Then([self = shared_from_this(), attempt, replica = target->replica,
                        tried = std::move(tried)](CallResult result) mutable {
      self->OnResult(attempt, replica, std::move(tried), std::move(result));
    });
    // A pause must hold at the leader that confirms it, so its attempts do not overlap.
    const bool may_overlap = call_.durable() && !IsForShard(call_);
    if (!target->here && may_overlap && !watched_.exchange(true)) router_.WatchLeader(shared_from_this());
  }

  // Returns whether the call is still in progress.
  bool FollowLeader() {
    const int last = attempts_;
    if (finished_) return false;
    const Routes::Leader leader = router_.router_.routes().LeaderWithTerm(shard());
    if (last != kNoMoreAttempts && leader.replica != raft::kNobody && leader.term.value() > term_) {
      Attempt(last);
    } else if (last != kNoMoreAttempts && ShouldReturnToClient() && !router_.router_.routes().IsLed(shard())) {
      Fail(last, Undelivered(CallError::HOST_UNAVAILABLE,
                             router_.router_.routes().Describe(shard()) + " (this node is cut off)"));
    }
    return true;
  }

 private:
  static constexpr int kNoMoreAttempts = -1;

  Executor& executor() const { return router_.router_.executor(); }
  ShardId shard() const { return static_cast<ShardId>(call_.shard()); }

  bool ShouldReturnToClient() const {
    const bool client_retries = call_.sender().empty() && call_.call().has_request_id() && !own_id_.given();
    return router_.cut_off_ && IsUserMessage(call_) && client_retries && executor().Now() - began_ >= kWaitWhileCutOff;
  }

  Future<actor::v1::Reply> Send(const Routes::Target& target) {
    const Duration left = deadline_ - executor().Now();
    if (target.here) {
      const Address<ShardOwner> owner = router_.owners_.Find(call_.shard());
      return owner ? owner.Ask(call_, left) : ResolvedFuture<actor::v1::Reply>(NotOwnerError());
    }
    const absl::StatusOr<Address<VirtualEndpoint>> endpoint = router_.EndpointOf(target.replica);
    if (endpoint.ok()) return endpoint->Ask(call_, left);
    return ResolvedFuture<actor::v1::Reply>(absl::UnavailableError(endpoint.status().message()));
  }

  void OnResult(int attempt, raft::ReplicaId replica, Routes::Tried tried, CallResult result) {
    if (result.ok()) {
      result->set_node(router_.NodeNameOf(replica));
      return Finish(std::move(result));
    }
    const bool from_owner = CallErrorOf(result.status()).has_value();
    if (!from_owner) router_.ForgetEndpoint(replica);
    const absl::Status error =
        from_owner ? result.status()
                   : ClassifyRouteError(result.status(), "the owner of " + (IsForShard(call_) ? ShardName(shard())
                                                                                              : call_.call().actor()));
    const CallError details = ErrorOfCall(error);
    if (from_owner && details.delivery() == CallError::DELIVERED) return Finish(error);
    const bool undelivered = details.delivery() == CallError::NOT_DELIVERED;
    if (!undelivered) maybe_delivered_ = true;
    --unanswered_;
    const bool transient = details.reason() == CallError::HOST_UNAVAILABLE ||
                           details.reason() == CallError::CONNECTION_LOST || details.delivery() == CallError::DELIVERED;
    if (details.reason() == CallError::OVERLOADED || details.reason() == CallError::MAILBOX_FULL) {
      for (pb::CycleProbe& probe : ReportDelay(call_)) router_.Probe(std::move(probe));
    }
    if (!transient || (!undelivered && !call_.durable())) return Fail(attempt, error);
    if (from_owner) return RetryLater(attempt, error);
    tried.nodes.push_back(NodeOf(replica));
    Attempt(attempt, std::move(tried), result.status());
  }

  void RetryLater(int attempt, const absl::Status& error) {
    const Instant now = executor().Now();
    const Duration pause = std::clamp((now - began_) / 32, kOwnerRetryPause, kLongestOwnerRetryPause);
    // An attempt that is cut short would have an unknown outcome.
    if (now + 3 * pause >= deadline_ || ShouldReturnToClient()) return Fail(attempt, error);
    if (router_.stopping_) {
      // The hand-over makes calls of any age retry, and they need a moment to find the new owner.
      int64_t since = 0;
      if (retries_while_stopping_since_.compare_exchange_strong(since, now.nanos())) since = now.nanos();
      if (now - Instant::FromNanos(since) >= kRetriesWhileStopping) return Fail(attempt, error);
    }
    (void)executor().RunAt(now + pause, [self = shared_from_this(), attempt] { self->Attempt(attempt); });
  }

  void Fail(int attempt, const absl::Status& error) {
    if (!attempts_.compare_exchange_strong(attempt, kNoMoreAttempts)) return;
    // In this order, because an attempt that ends meanwhile sets maybe_delivered_ before it counts as answered.
    const bool unknown =
        (unanswered_ > 0 || maybe_delivered_) && ErrorOfCall(error).delivery() == CallError::NOT_DELIVERED;
    Finish(unknown ? WithDelivery(error, CallError::MAYBE_DELIVERED) : error);
  }

  void Finish(CallResult result) {
    if (finished_.exchange(true)) return;
    attempts_ = kNoMoreAttempts;
    --router_.calls_;
    if (reported_as_.has_value()) router_.hosts_.ReportAsk(call_, *reported_as_, /*ended=*/true);
    if (own_id_.given()) {
      MutexLock lock(router_.mutex_);
      router_.ids_.Done(own_id_);
    }
    span_.End(result.status());
    std::exchange(done_, nullptr)(std::move(result));
  }

  VirtualRouter& router_;
  pb::OwnerCall call_;
  const Instant began_;
  const Instant deadline_;
  RequestId own_id_;
  std::optional<uint64_t> reported_as_;
  TraceSpan span_;
  Done<actor::v1::Reply> done_;  // for whoever sets finished_
  std::atomic<bool> finished_ = false;
  std::atomic<bool> maybe_delivered_;
  std::atomic<bool> watched_ = false;
  std::atomic<int> attempts_ = 0;
  std::atomic<int> unanswered_ = 0;
  std::atomic<int64_t> retries_while_stopping_since_ = 0;  // in nanoseconds
  std::atomic<uint64_t> term_ = 0;                         // the shard's, as known at the latest attempt
};

absl::Status CheckQueuedPayload(const actor::v1::Call& call) {
  if (PayloadBytes(call) <= kMaxQueuedPayloadBytes) return absl::OkStatus();
  return Undelivered(CallError::TOO_LARGE,
                     absl::StrCat("the message for ", call.actor(), " has ", PayloadBytes(call),
                                  " bytes, and the limit for an inbox is ", kMaxQueuedPayloadBytes));
}

absl::Status CheckVersionForCall(const Router& router, uint32_t needed, const std::string& what) {
  const absl::Status version = router.CheckClusterVersion(needed, what);
  if (version.ok()) return absl::OkStatus();
  return Undelivered(absl::IsUnavailable(version) ? CallError::HOST_UNAVAILABLE : CallError::UPGRADE_NEEDED,
                     version.message());
}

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
  if (call.kind() != pb::OwnerCall::TELL) {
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
      const absl::Status upgraded = CheckVersionForCall(router_, kProgressVersion, "a type with an inbox capacity");
      if (!upgraded.ok()) return done(rejection(upgraded));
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
  if (calls_ >= kMaxRoutedCalls) {
    return Undelivered(CallError::OVERLOADED,
                       "this node has too many calls to virtual actors in flight: retry shortly");
  }
  if (!upgraded_) {
    absl::Status version = CheckVersionForCall(router_, kActorsVersion, "calling a virtual actor");
    if (!version.ok()) return version;
    upgraded_ = true;
  }
  call.set_durable(true);
  if (IsForShard(call)) {
    if (std::cmp_less(call.shard(), router_.map().size())) return absl::OkStatus();
    return Undelivered(CallError::MALFORMED, absl::StrCat("there is no shard ", call.shard()));
  }
  const std::string& name = call.call().actor();
  if (absl::Status valid = CheckVirtualName(name); !valid.ok()) return valid;
  call.set_shard(ShardOf(name));
  if (call.kind() == pb::OwnerCall::DELETE) return CheckDurableCall(call);
  if (!IsUserMessage(call)) return absl::OkStatus();
  // Unknown fields would escape the size limits.
  call.mutable_call()->DiscardUnknownFields();
  AdoptTraceparent(*call.mutable_call());
  if (absl::Status valid = CheckCall(call.call()); !valid.ok()) return valid;
  if (!call.call().callers().empty()) {
    if (call.kind() == pb::OwnerCall::ASK) call.mutable_callers()->Swap(call.mutable_call()->mutable_callers());
    call.mutable_call()->clear_callers();
  }
  if (absl::Status valid = CheckCallers(call); !valid.ok()) return valid;
  if (call.call().read_only() && call.kind() == pb::OwnerCall::ASK) {
    if (!call.call().idempotency_key().empty()) {
      return Undelivered(CallError::MALFORMED, "an ask with an idempotency key is not read-only: set only one of them");
    }
    call.set_read_only(true);
  }
  if (absl::Status valid = hosts_.CheckEncoding(call.call()); !valid.ok()) return valid;
  const absl::StatusOr<bool> is_durable = hosts_.IsDurable(TypeOfActor(name));
  if (!is_durable.ok()) return is_durable.status();
  call.set_durable(*is_durable);
  return *is_durable ? CheckDurableCall(call) : CheckVolatileCall(call.call());
}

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
