#include "durable/actors/hosts/host_directory.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/hosts/type_host.h"
#include "durable/actors/hosts/virtual_endpoint.h"
#include "durable/actors/hosts/worker_host.h"
#include "durable/actors/hosts/worker_registry.h"
#include "durable/actors/hosts/worker_turns.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/store/routes.h"

namespace troupe::durable {
namespace {

// The registry's types for the names of actor types.
constexpr char kDurableType[] = "troupe.durable";
constexpr char kVolatileType[] = "troupe.virtual";

constexpr size_t kManyTypes = 4096;
constexpr Duration kHostListLifetime = absl::Milliseconds(250);
constexpr Duration kAvoidFailedHost = absl::Seconds(5);

std::string NameOfType(std::string_view type, const std::string& node) {
  return "type/" + std::string(type) + "@" + node;
}
std::string NameOfDeclaration(std::string_view type, const std::string& node) {
  return "declared/" + std::string(type) + "@" + node;
}

// Rendezvous hashing: a node that comes or goes moves only its own actors.
uint64_t HostRank(const std::string& actor, const std::string& node) {
  return XXH3_64bits_withSeed(actor.data(), actor.size(), XXH3_64bits(node.data(), node.size()));
}

absl::Status HostRouteError(const absl::Status& error, const std::string& node) {
  return ClassifyRouteError(error, "the actor's host on node " + node);
}

// The report of the worker that has the instance, or else that of the first.
void QueryWorkers(WorkerTable::Connections workers, pb::HostQuery query, Reply<pb::HostReport> reply) {
  const Address<WorkerHost> worker = workers.back()->worker;
  workers.pop_back();
  if (workers.empty()) return (void)worker.Forward(std::move(query), std::move(reply));
  worker.Ask(query).Then([workers = std::move(workers), query, reply = std::move(reply)](auto report) mutable {
    if (report.ok() && report->active()) return reply(std::move(report));
    QueryWorkers(std::move(workers), std::move(query), std::move(reply));
  });
}

}  // namespace

void HostDirectory::AddLocal(const std::string& name, std::shared_ptr<const VirtualType> type,
                             std::shared_ptr<const TurnRules> rules, std::vector<Address<TypeHost>> hosts) {
  local_[name] = {std::move(type), std::move(rules), std::move(hosts)};
}

void HostDirectory::Advertise(const Address<VirtualEndpoint>& endpoint) {
  for (const auto& [name, local] : local_) {
    const std::string kind = local.type->durable ? kDurableType : kVolatileType;
    const absl::Status claimed = cluster_.RegisterAs(kind, NameOfType(name, node_), endpoint);
    LOG_IF(ERROR, !claimed.ok()) << "other nodes cannot use the actor type " << name << ": " << claimed.message();
  }
}

absl::Status HostDirectory::ClaimHost(const std::string& type, bool durable, const Address<TypeClaim>& holder) {
  return cluster_.RegisterAs(durable ? kDurableType : kVolatileType, NameOfType(type, node_), holder);
}

absl::Status HostDirectory::DeclareDurable(const std::string& type, const Address<TypeClaim>& holder) {
  return cluster_.RegisterAs(kDurableType, NameOfDeclaration(type, node_), holder);
}

void HostDirectory::NoteStored(std::string_view type) {
  if (!local_.contains(type) && !IsReservedActorType(type)) catalog_.NoteStored(type);
}

const VirtualType* HostDirectory::FindLocal(std::string_view type) const {
  const auto found = local_.find(type);
  return found == local_.end() ? nullptr : found->second.type.get();
}

std::vector<std::string> HostDirectory::LocalTypes() const {
  std::vector<std::string> names;
  names.reserve(local_.size());
  for (const auto& [name, local] : local_) names.push_back(name);
  return names;
}

std::shared_ptr<const TurnRules> HostDirectory::RulesOf(std::string_view type) const {
  if (const auto found = local_.find(type); found != local_.end()) return found->second.rules;
  const WorkerTable::Connections workers = workers_.ConnectionsOf(type);
  return workers.empty() ? nullptr : TurnRulesOf(workers.back()->type);
}

HostDirectory::TypeHosts HostDirectory::Resolve(std::string_view type) const {
  TypeHosts hosts{.expires = executor_.Now() + kHostListLifetime};
  std::optional<bool> live_durable;
  bool declared = false;
  bool built_in = false;
  for (const swim::Member& member : cluster_.Members()) {
    const std::string& node = member.node.name;
    declared |= cluster_.Find(NameOfDeclaration(type, node)).has_value();
    const std::optional<Directory::Holder> host = cluster_.Find(NameOfType(type, node));
    if (host.has_value()) hosts.durable = hosts.durable.value_or(host->type == kDurableType);
    if (!host.has_value() || !host->reachable) continue;
    live_durable = live_durable.value_or(host->type == kDurableType);
    if (const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(node)); endpoint.ok())
      hosts.nodes[node] = *endpoint;
    // A node's endpoint holds the names of the types that are built in, and other actors hold those of its workers.
    if (const auto endpoint = cluster_.Find(EndpointName(node))) built_in |= endpoint->actor == host->actor;
  }
  if (live_durable.has_value() || declared || catalog_.Contains(type)) hosts.durable = live_durable.value_or(true);
  hosts.in_workers = !built_in && (declared || !hosts.nodes.empty() || catalog_.RunsInWorkers(type));
  return hosts;
}

const HostDirectory::TypeHosts& HostDirectory::Find(std::string_view type) const {
  // Clients can ask about any name.
  if (types_.size() >= kManyTypes) std::erase_if(types_, [](const auto& each) { return !each.second.durable; });
  TypeHosts& known = types_[std::string(type)];
  if (known.durable.has_value() && executor_.Now() < known.expires) return known;
  TypeHosts hosts = Resolve(type);
  hosts.version = hosts.nodes == known.nodes && known.version != kNoHosts ? known.version : ++last_version_;
  return known = std::move(hosts);
}

absl::StatusOr<bool> HostDirectory::IsDurable(std::string_view type) const {
  if (const VirtualType* local = FindLocal(type)) return local->durable;
  MutexLock lock(mutex_);
  if (const std::optional<bool> durable = Find(type).durable) return *durable;
  return Undelivered(CallError::UNKNOWN_ACTOR,
                     absl::StrCat("no node hosts the actor type ", QuotedExcerpt(std::string(type)),
                                  ": start one whose App declares it, or a worker"));
}

absl::Status HostDirectory::CheckEncoding(const actor::v1::Call& call) const {
  const std::string_view type = TypeOfActor(call.actor());
  if (!call.has_protobuf() || FindLocal(type) != nullptr) return absl::OkStatus();
  MutexLock lock(mutex_);
  if (!Find(type).in_workers) return absl::OkStatus();
  return Undelivered(CallError::MALFORMED,
                     absl::StrCat(call.actor(), " runs in a worker, so it accepts JSON and not protobuf: in place of ",
                                  QuotedExcerpt(call.message()),
                                  ", give a method's name and JSON (in a C++ handler, a troupe::JsonMessage)"));
}

std::vector<std::string> HostDirectory::NodesOf(std::string_view type) const {
  std::vector<std::string> nodes;
  for (const auto& [node, endpoint] : Resolve(type).nodes) nodes.push_back(node);
  return nodes;
}

std::string HostDirectory::HostOf(const std::string& actor, const std::string& owner) const {
  const std::vector<std::string> nodes = NodesOf(TypeOfActor(actor));
  if (std::ranges::count(nodes, owner) > 0) return owner;
  return nodes.empty() ? ""
                       : std::ranges::max(nodes, {}, [&](const std::string& node) { return HostRank(actor, node); });
}

Address<TypeHost> HostDirectory::LocalHostOf(const std::string& actor) const {
  const auto found = local_.find(TypeOfActor(actor));
  if (found == local_.end()) return {};
  return found->second.hosts[XXH3_64bits(actor.data(), actor.size()) % found->second.hosts.size()];
}

HostsVersion HostDirectory::VersionOf(std::string_view type) {
  MutexLock lock(mutex_);
  const TypeHosts& hosts = Find(type);
  return hosts.nodes.empty() && FindLocal(type) == nullptr ? kNoHosts : hosts.version;
}

void HostDirectory::OnWorkerAttached(const std::string& type) {
  MutexLock lock(mutex_);
  types_.erase(type);
}

bool HostDirectory::upgraded() const { return routes_.shared_map()->version >= kProgressVersion; }

bool HostDirectory::HasLaterOwner(const pb::TurnBatch& batch) const {
  if (!batch.durable() || batch.term() == 0) return false;
  const auto shard = static_cast<ShardId>(batch.shard());
  return routes_.HasSplit(shard) || routes_.LeaderWithTerm(shard).term.value() > batch.term();
}

std::vector<HostDirectory::Target> HostDirectory::PeersOf(std::string_view type) {
  if (!upgraded()) return {};
  std::vector<Target> peers;
  MutexLock lock(mutex_);
  for (const auto& [node, endpoint] : Find(type).nodes) {
    if (node != node_ && !cut_off_.contains(node)) peers.push_back({node, endpoint});
  }
  return peers;
}

std::optional<HostDirectory::Target> HostDirectory::Select(const std::string& actor, const HostIds& excluded,
                                                           const std::string& preferred) {
  const std::string_view type = TypeOfActor(actor);
  std::optional<Target> best;
  if (!HasRefused(excluded, node_, 0) && (FindLocal(type) != nullptr || !workers_.ConnectionsOf(type).empty()))
    best = {.node = node_};
  if (best.has_value() && (preferred.empty() || preferred == node_)) return best;
  std::tuple<bool, bool, bool, uint64_t> best_rank(true, true, false, UINT64_MAX);
  const Instant now = executor_.Now();
  MutexLock lock(mutex_);
  std::erase_if(avoided_, [now](const auto& node) { return node.second <= now; });
  for (const auto& [node, endpoint] : Find(type).nodes) {
    if (node == node_ || HasRefused(excluded, node, 0)) continue;
    const std::tuple rank(!cut_off_.contains(node), !avoided_.contains(node), node == preferred, HostRank(actor, node));
    if (best.has_value() && rank <= best_rank) continue;
    best = {node, endpoint};
    best_rank = rank;
  }
  return best;
}

void HostDirectory::SetCutOff(const std::set<std::string>& nodes) {
  const auto reachable = [&](const auto& host) { return !nodes.contains(host.first); };
  std::vector<std::function<void()>> failures;
  ReleasableMutexLock lock(mutex_);
  cut_off_ = nodes;
  for (const auto& [id, call] : remote_calls_) {
    if (nodes.contains(call.node) && std::ranges::any_of(Find(call.type).nodes, reachable))
      failures.push_back(call.fail);
  }
  lock.Unlock();
  for (const auto& fail : failures) fail();
}

template <typename M, typename Explain>
Future<ResultOf<M>> HostDirectory::AskRemote(const Target& target, M message, Duration timeout, Explain explain) {
  auto [future, promise] = MakeFuture<ResultOf<M>>();
  const auto reply = std::make_shared<Reply<ResultOf<M>>>(std::move(promise));
  ReleasableMutexLock lock(mutex_);
  const auto answer = [this, reply, explain, id = ++last_call_, node = target.node](Outcome<ResultOf<M>> result) {
    const bool from_host = result.ok() || CallErrorOf(result.status()).has_value();
    ReleasableMutexLock answer_lock(mutex_);
    if (remote_calls_.erase(id) == 0) return;
    if (absl::IsUnavailable(result.status()) || absl::IsUnknown(result.status()))
      avoided_[node] = executor_.Now() + kAvoidFailedHost;
    if (from_host) avoided_.erase(node);
    answer_lock.Unlock();
    from_host ? (*reply)(std::move(result)) : (*reply)(explain(result.status(), node));
  };
  remote_calls_[last_call_] = {target.node, std::string(TypeOfActor(message.actor())),
                               [answer] { answer(absl::UnknownError("the link to its node is broken")); }};
  lock.Unlock();
  target.endpoint.Ask(std::move(message), timeout).Then(answer);
  return std::move(future);
}

Future<pb::TurnResults> HostDirectory::Run(pb::TurnBatch&& batch, Target& target) {
  const std::string_view type = TypeOfActor(batch.actor());
  if (!batch.has_resume()) {
    if (batch.has_place()) {
      MutexLock lock(mutex_);
      avoided_.erase(batch.place().node());
      // A new host can reserve a place before the cached list has it. That place would be idle until it expires.
      if (!Find(type).nodes.contains(batch.place().node())) types_[std::string(type)].expires = executor_.Now();
    }
    const bool built_in = FindLocal(type) != nullptr;
    const std::string& home = built_in && batch.durable() ? node_ : batch.last_host().node();
    std::optional<Target> selected =
        Select(batch.actor(), batch.refused_by(), batch.has_place() ? batch.place().node() : home);
    if (!selected.has_value()) {
      pb::TurnResults results;
      results.set_no_host_left(true);
      return ResolvedFuture<pb::TurnResults>(std::move(results));
    }
    target = *std::move(selected);
    if (!built_in || target.endpoint) batch.mutable_last_host();
  }
  if (!target.endpoint) {
    auto [future, reply] = MakeFuture<pb::TurnResults>();
    batches_.Run(std::move(batch), std::move(reply));
    return std::move(future);
  }
  // A worker's handler cannot crash its node. Only the host can tell that a resumed batch has not begun.
  const auto explain = [harmless = batch.durable() && catalog_.RunsInWorkers(type), resumed = batch.has_resume()](
                           const absl::Status& error, const std::string& node) {
    absl::Status lost = HostRouteError(resumed ? absl::UnknownError(error.message()) : error, node);
    return harmless ? InterruptedError(/*repeatable=*/true, CauseOf(lost)) : lost;
  };
  return AskRemote(target, std::move(batch), kTurnTimeout, explain);
}

void HostDirectory::Withdraw(const Target& target, const std::string& actor, uint64_t owner) {
  pb::WithdrawBatch request;
  request.set_actor(actor);
  request.set_owner(owner);
  if (!target.endpoint) return batches_.Withdraw(request);
  if (upgraded()) target.endpoint.Tell(std::move(request));
}

void HostDirectory::ReportAsk(const pb::OwnerCall& ask, uint64_t id, bool ended) {
  pb::HandlerAsk report;
  report.set_actor(*ask.callers().rbegin());
  report.set_callers(static_cast<uint32_t>(ask.callers_size()));
  report.set_id(id);
  report.set_ended(ended);
  // After a change of leader, an actor can run on two nodes.
  batches_.OnHandlerAsk(report);
  for (const Target& peer : PeersOf(TypeOfActor(report.actor()))) peer.endpoint.Tell(report);
}

Future<pb::HostReport> HostDirectory::Query(pb::HostQuery query, Duration timeout, HostIds tried) {
  const std::optional<Target> target = Select(query.actor(), tried);
  if (!target.has_value()) return ResolvedFuture<pb::HostReport>(NoLiveHostError(query.actor()));
  tried.Add()->set_node(target->node);
  auto [future, promise] = MakeFuture<pb::HostReport>();
  Future<pb::HostReport> first = QueryNode(target->node, query, timeout);
  std::move(first).Then([this, deadline = executor_.Now() + timeout, query = std::move(query), tried = std::move(tried),
                         reply = std::move(promise)](absl::StatusOr<pb::HostReport> report) mutable {
    const bool unknown = ErrorOfCall(report.status()).reason() == CallError::UNKNOWN_MESSAGE;
    if (!unknown || !Select(query.actor(), tried).has_value()) return reply(std::move(report));
    Query(std::move(query), deadline - executor_.Now(), std::move(tried)).Then(std::move(reply));
  });
  return std::move(future);
}

void HostDirectory::QueryHere(pb::HostQuery query, Reply<pb::HostReport> reply) {
  if (pb::HostReport report; query.progress()) {
    const auto batches = batches_.BatchesOf(query.actor());
    report.set_owner_is_behind(!batches.empty() && std::ranges::max(batches, {}, &BatchProgress::id)->OwnerIsBehind());
    report.set_running(std::ranges::any_of(batches, &BatchProgress::IsRunning));
    return reply(std::move(report));
  }
  if (const Address<TypeHost> host = LocalHostOf(query.actor()))
    return (void)host.Forward(std::move(query), std::move(reply));
  pb::BatchNeeds needs;
  needs.add_messages(query.check().message());
  auto workers = query.has_check() ? WorkerTable::Connections() : workers_.ConnectionsOf(TypeOfActor(query.actor()));
  workers.insert(workers.begin(), workers_.Closest(query.actor(), needs));
  if (workers.front() == nullptr) return reply(NoLiveHostError(query.actor()));
  QueryWorkers(std::move(workers), std::move(query), std::move(reply));
}

Future<pb::HostReport> HostDirectory::QueryNode(const std::string& node, pb::HostQuery query, Duration timeout) {
  const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(node));
  if (!endpoint.ok()) return ResolvedFuture<pb::HostReport>(NoLiveHostError(query.actor()));
  return AskRemote({node, *endpoint}, std::move(query), timeout, &HostRouteError);
}

void HostDirectory::DropInstance(const std::string& actor, const pb::HostId* host) {
  pb::DropInstance drop;
  drop.set_actor(actor);
  drop.set_worker(host == nullptr ? 0 : host->worker());
  if (host == nullptr || host->node() == node_) return DropInstanceHere(drop);
  for (const Target& peer : PeersOf(TypeOfActor(actor))) {
    if (peer.node == host->node()) peer.endpoint.Tell(drop);
  }
}

void HostDirectory::DropInstance(const std::string& actor) {
  pb::DropInstance drop;
  drop.set_actor(actor);
  DropInstanceHere(drop);
  for (const auto& [node, endpoint] : Resolve(TypeOfActor(actor)).nodes) {
    if (node != node_) endpoint.Tell(drop);
  }
}

void HostDirectory::DropInstanceHere(const pb::DropInstance& drop) {
  if (const Address<TypeHost> host = LocalHostOf(drop.actor())) host.Tell(drop);
  for (const auto& each : workers_.ConnectionsOf(TypeOfActor(drop.actor()))) {
    if (!drop.has_worker() || drop.worker() == each->worker.id().value) each->worker.Tell(drop);
  }
  if (drop.has_worker() || drop.actor().empty()) return;
  // A handler that blocks its host's thread would keep that from seeing the message.
  for (const auto& progress : batches_.BatchesOf(drop.actor())) progress->Abandon("has dropped the deleted actor");
}

void HostDirectory::ReleaseLocally(const pb::ReleaseOwner& release) {
  batches_.AbandonAllOf(release.owner());
  for (const auto& [name, local] : local_) {
    for (const Address<TypeHost>& host : local.hosts) host.Tell(release);
  }
}

void HostDirectory::Release(uint64_t owner) {
  pb::ReleaseOwner release;
  release.set_owner(owner);
  ReleaseLocally(release);
  std::map<std::string, Address<VirtualEndpoint>> endpoints;
  ReleasableMutexLock lock(mutex_);
  for (const auto& [type, hosts] : types_) endpoints.insert(hosts.nodes.begin(), hosts.nodes.end());
  lock.Unlock();
  endpoints.erase(node_);
  // If this is lost, the instances are passivated once they are idle.
  for (const auto& [node, endpoint] : endpoints) endpoint.Tell(release);
}

}  // namespace troupe::durable
