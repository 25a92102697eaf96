#include "durable/actors/hosts/host_directory.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <compare>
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
#include "kvstore/store/routes.h"
#include "support/invariants.h"

namespace troupe::durable {
namespace {

// The registry's types for the names of actor types.
constexpr char kDurableType[] = "troupe.durable";
constexpr char kVolatileType[] = "troupe.virtual";

// A cache of this size drops its unknown types.
constexpr size_t kManyTypes = 4096;
constexpr Duration kHostListLifetime = absl::Milliseconds(250);
constexpr Duration kAvoidFailedHost = absl::Seconds(5);
// The worker of a HostId that stands for all hosts of its node.
constexpr uint64_t kWholeNode = 0;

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

// How well a node suits an actor. Greater is better, and an earlier field outweighs all later ones.
struct HostNodeFitness {
  bool reachable;
  bool responsive;  // no request to it has failed lately
  bool preferred;
  uint64_t rank;

  auto operator<=>(const HostNodeFitness&) const = default;
};

// Hosting an actor on its owner's node saves a round trip, so only a healthy node that is preferred does better.
constexpr HostNodeFitness kOwnNodeFitness{
    .reachable = true, .responsive = true, .preferred = false, .rank = UINT64_MAX};

absl::Status HostRouteError(const absl::Status& error, const std::string& node) {
  return ClassifyRouteError(error, "the actor's host on node " + node);
}

// Asks the workers from the last to the first, until one has the actor's instance. If none has, the first one answers.
void QueryWorkers(WorkerTable::Connections workers, pb::HostQuery query, Reply<pb::HostReport> reply) {
  if (Invariants::enabled()) CHECK(!workers.empty()) << "the first worker always answers";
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
  std::optional<bool> live_durable;  // what the first live host says
  bool declared = false;
  bool built_in = false;
  for (const swim::Member& member : cluster_.Members()) {
    const std::string& node = member.node.name;
    if (cluster_.Find(NameOfDeclaration(type, node)).has_value()) declared = true;
    const std::optional<Directory::Holder> host = cluster_.Find(NameOfType(type, node));
    if (!host.has_value()) continue;
    // Even an unreachable host shows that the type exists, so that callers are not told that it is unknown.
    const bool durable = host->type == kDurableType;
    if (!hosts.durable.has_value()) hosts.durable = durable;
    if (!host->reachable) continue;
    if (!live_durable.has_value()) live_durable = durable;
    if (const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(node)); endpoint.ok()) {
      hosts.nodes[node] = *endpoint;
    }
    // A node's endpoint holds the names of the types that are built in, and other actors hold those of its workers.
    const auto endpoint_holder = cluster_.Find(EndpointName(node));
    if (endpoint_holder.has_value() && endpoint_holder->actor == host->actor) built_in = true;
  }
  // On durability, a live host overrules the declarations and the catalog, which overrule an unreachable host.
  if (live_durable.has_value()) {
    hosts.durable = live_durable;
  } else if (declared || catalog_.Contains(type)) {
    hosts.durable = true;
  }
  hosts.in_workers = !built_in && (declared || !hosts.nodes.empty() || catalog_.RunsInWorkers(type));
  return hosts;
}

const HostDirectory::TypeHosts& HostDirectory::Find(std::string_view type) const {
  // Clients can ask about any name, so the entries of unknown types would otherwise grow without a bound.
  if (types_.size() >= kManyTypes) {
    std::erase_if(types_, [](const auto& each) { return !each.second.durable.has_value(); });
  }
  TypeHosts& known = types_[std::string(type)];
  // An unknown type is resolved each time, so that it can be called as soon as it has a host.
  if (known.durable.has_value() && executor_.Now() < known.expires) return known;
  TypeHosts hosts = Resolve(type);
  const bool unchanged = hosts.nodes == known.nodes && known.version != kNoHosts;
  hosts.version = unchanged ? known.version : ++last_version_;
  known = std::move(hosts);
  return known;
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
  if (nodes.empty()) return "";
  return std::ranges::max(nodes, {}, [&](const std::string& node) { return HostRank(actor, node); });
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

uint32_t HostDirectory::ClusterVersion() const { return routes_.knows_shards() ? routes_.shared_map()->version : 0; }

bool HostDirectory::HasLaterOwner(const pb::TurnBatch& batch) const {
  // Only a durable actor depends on its owner's commits.
  if (!batch.durable()) return false;
  const auto shard = static_cast<ShardId>(batch.shard());
  return routes_.HasSplit(shard) || routes_.LeaderWithTerm(shard).term.value() > batch.term();
}

std::vector<HostDirectory::Target> HostDirectory::PeersOf(std::string_view type) {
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
  const bool can_run_here =
      !HasRefused(excluded, node_, kWholeNode) && (FindLocal(type) != nullptr || !workers_.ConnectionsOf(type).empty());
  if (can_run_here) {
    best = {.node = node_};
    if (preferred.empty() || preferred == node_) return best;
  }
  HostNodeFitness best_fitness = kOwnNodeFitness;  // meaningful only while there is a `best`
  const Instant now = executor_.Now();
  MutexLock lock(mutex_);
  std::erase_if(avoided_, [now](const auto& node) { return node.second <= now; });
  for (const auto& [node, endpoint] : Find(type).nodes) {
    if (node == node_ || HasRefused(excluded, node, kWholeNode)) continue;
    const HostNodeFitness fitness{.reachable = !cut_off_.contains(node),
                                  .responsive = !avoided_.contains(node),
                                  .preferred = node == preferred,
                                  .rank = HostRank(actor, node)};
    if (best.has_value() && fitness <= best_fitness) continue;
    best = {node, endpoint};
    best_fitness = fitness;
  }
  return best;
}

void HostDirectory::SetCutOff(const std::set<std::string>& nodes) {
  const auto reachable = [&](const auto& host) { return !nodes.contains(host.first); };
  std::vector<std::function<void()>> failures;
  ReleasableMutexLock lock(mutex_);
  cut_off_ = nodes;
  for (const auto& [id, call] : remote_calls_) {
    // Failing a call helps only if its retry has another node to go to.
    if (nodes.contains(call.node) && std::ranges::any_of(Find(call.type).nodes, reachable)) {
      failures.push_back(call.fail);
    }
  }
  lock.Unlock();
  for (const auto& fail : failures) fail();
}

template <typename M, typename Explain>
Future<ResultOf<M>> HostDirectory::AskRemote(const Target& target, M message, Duration timeout, Explain explain) {
  auto [future, promise] = MakeFuture<ResultOf<M>>();
  const auto reply = std::make_shared<Reply<ResultOf<M>>>(std::move(promise));
  ReleasableMutexLock lock(mutex_);
  const uint64_t id = ++last_call_;
  const auto answer = [this, reply, explain, id, node = target.node](Outcome<ResultOf<M>> result) {
    // A host's errors have a CallError, and those of the transport have none.
    const bool from_host = result.ok() || CallErrorOf(result.status()).has_value();
    ReleasableMutexLock answer_lock(mutex_);
    const bool answered_before = remote_calls_.erase(id) == 0;
    if (answered_before) return;
    if (from_host) {
      avoided_.erase(node);
    } else if (absl::IsUnavailable(result.status()) || absl::IsUnknown(result.status())) {
      avoided_[node] = executor_.Now() + kAvoidFailedHost;
    }
    answer_lock.Unlock();
    if (from_host) {
      (*reply)(std::move(result));
    } else {
      (*reply)(explain(result.status(), node));
    }
  };
  auto fail = [answer] { answer(absl::UnknownError("the link to its node is broken")); };
  remote_calls_[id] = {.node = target.node, .type = std::string(TypeOfActor(message.actor())), .fail = std::move(fail)};
  lock.Unlock();
  target.endpoint.Ask(std::move(message), timeout).Then(answer);
  return std::move(future);
}

void HostDirectory::OnPlaceReserved(std::string_view type, const std::string& node) {
  MutexLock lock(mutex_);
  avoided_.erase(node);
  // A new host can reserve a place before the cached list has it. The batch would then go elsewhere, and the place
  // would be idle until it expires.
  if (!Find(type).nodes.contains(node)) types_[std::string(type)].expires = executor_.Now();
}

Future<pb::TurnResults> HostDirectory::Run(pb::TurnBatch&& batch, Target& target) {
  const std::string_view type = TypeOfActor(batch.actor());
  // A resumption goes to the `target` that its batch went to.
  if (!batch.has_resume()) {
    if (batch.has_place()) OnPlaceReserved(type, batch.place().node());
    const bool built_in = FindLocal(type) != nullptr;
    // A durable actor of a built-in type runs beside its owner, which has its state. Any other follows its instance.
    const std::string& home = built_in && batch.durable() ? node_ : batch.last_host().node();
    const std::string& preferred = batch.has_place() ? batch.place().node() : home;
    std::optional<Target> selected = Select(batch.actor(), batch.refused_by(), preferred);
    if (!selected.has_value()) {
      pb::TurnResults results;
      results.set_no_host_left(true);
      return ResolvedFuture<pb::TurnResults>(std::move(results));
    }
    target = *std::move(selected);
    // An absent `last_host` stands for the owner's own process. Any other host needs the field, even if it is empty, or
    // it would not name itself in its results, and might continue with an outdated instance.
    const bool leaves_process = !built_in || target.endpoint;
    if (leaves_process) batch.mutable_last_host();
  }
  if (!target.endpoint) {
    auto [future, reply] = MakeFuture<pb::TurnResults>();
    batches_.Run(std::move(batch), std::move(reply));
    return std::move(future);
  }
  // A worker's handler cannot crash its node, so the loss of that node must not make a durable message a suspect.
  const bool harmless = batch.durable() && catalog_.RunsInWorkers(type);
  const auto explain = [harmless, resumed = batch.has_resume()](const absl::Status& error, const std::string& node) {
    // Even if a resumption was not delivered, its batch may have begun. UNKNOWN is classified as "maybe delivered".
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
  target.endpoint.Tell(std::move(request));
}

void HostDirectory::ReportAsk(const pb::OwnerCall& ask, uint64_t id, bool ended) {
  pb::HandlerAsk report;
  report.set_actor(*ask.callers().rbegin());
  report.set_callers(static_cast<uint32_t>(ask.callers_size()));
  report.set_id(id);
  report.set_ended(ended);
  // All hosts of the type are told, because after a change of leader an actor can run on two nodes.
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
    // Nodes may have different versions of the type, so another may know the message.
    const bool unknown = ErrorOfCall(report.status()).reason() == CallError::UNKNOWN_MESSAGE;
    if (!unknown || !Select(query.actor(), tried).has_value()) return reply(std::move(report));
    Query(std::move(query), deadline - executor_.Now(), std::move(tried)).Then(std::move(reply));
  });
  return std::move(future);
}

pb::HostReport HostDirectory::ReportProgress(const std::string& actor) const {
  pb::HostReport report;
  const auto batches = batches_.BatchesOf(actor);
  // Only the newest batch counts, because the owner has given up on earlier ones, and will not fetch their results.
  report.set_owner_is_behind(!batches.empty() && std::ranges::max(batches, {}, &BatchProgress::id)->OwnerIsBehind());
  report.set_running(std::ranges::any_of(batches, &BatchProgress::IsRunning));
  return report;
}

void HostDirectory::QueryHere(pb::HostQuery query, Reply<pb::HostReport> reply) {
  if (query.progress()) return reply(ReportProgress(query.actor()));
  if (const Address<TypeHost> host = LocalHostOf(query.actor())) {
    (void)host.Forward(std::move(query), std::move(reply));
    return;
  }
  // A check needs only the worker that fits its message best. Any other query looks for the instance in all workers,
  // and falls back on that one.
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
  // With a worker, the actor has only moved, and its batch at the new host must go on. An empty name would select the
  // batches of all actors.
  if (drop.has_worker() || drop.actor().empty()) return;
  // The actor is being deleted. A handler that blocks its host's thread would keep the host from seeing the message, so
  // the handler is asked to stop from here.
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
