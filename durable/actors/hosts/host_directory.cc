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
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/store/routes.h"

namespace troupe::durable {
namespace {

// The registry's types for the names of actor types.
constexpr char kDurableType[] = "troupe.durable";
constexpr char kVolatileType[] = "troupe.virtual";

constexpr size_t kManyTypes = 1024;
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
  return ClassifyRouteError(error, node.empty() ? "the actor's host" : "the actor's host on node " + node);
}

// The report of the worker that has the instance, or else that of the first.
void QueryWorkers(std::vector<Address<WorkerHost>> workers, pb::HostQuery query, Reply<pb::HostReport> reply) {
  const Address<WorkerHost> worker = workers.back();
  workers.pop_back();
  if (workers.empty()) return (void)worker.Forward(std::move(query), std::move(reply));
  worker.Ask(query).Then([workers = std::move(workers), query, reply = std::move(reply)](auto report) mutable {
    if (report.ok() && report->active()) return reply(std::move(report));
    QueryWorkers(std::move(workers), std::move(query), std::move(reply));
  });
}

}  // namespace

void HostDirectory::AddLocal(const std::string& name, std::shared_ptr<const VirtualType> type,
                             std::vector<Address<TypeHost>> hosts) {
  local_[name] = {std::move(type), std::move(hosts)};
}

void HostDirectory::Advertise(const Address<VirtualEndpoint>& endpoint) {
  for (const auto& [name, local] : local_) {
    const std::string kind = local.type->durable ? kDurableType : kVolatileType;
    const absl::Status claimed = cluster_.RegisterAs(kind, NameOfType(name, cluster_.self().name), endpoint);
    LOG_IF(ERROR, !claimed.ok()) << "other nodes cannot use the actor type " << name << ": " << claimed.message();
  }
}

absl::Status HostDirectory::ClaimHost(const std::string& type, bool durable, const Address<TypeClaim>& holder) {
  return cluster_.RegisterAs(durable ? kDurableType : kVolatileType, NameOfType(type, cluster_.self().name), holder);
}

absl::Status HostDirectory::DeclareDurable(const std::string& type, const Address<TypeClaim>& holder) {
  return cluster_.RegisterAs(kDurableType, NameOfDeclaration(type, cluster_.self().name), holder);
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

absl::StatusOr<bool> HostDirectory::IsDurable(std::string_view type) const {
  if (const VirtualType* local = FindLocal(type)) return local->durable;
  const Instant now = cluster_.system().executor().Now();
  MutexLock lock(mutex_);
  if (const auto known = known_.find(type); known != known_.end()) {
    if (now - known->second.refreshed < kHostListLifetime) return known->second.durable;
    known_.erase(known);
  }
  if (const std::optional<bool> durable = FindDurability(type)) {
    known_[std::string(type)] = {now, *durable, RunsInWorkers(type)};
    return *durable;
  }
  return Undelivered(CallError::UNKNOWN_ACTOR,
                     absl::StrCat("no node hosts the actor type ", QuotedExcerpt(std::string(type)),
                                  ": start one whose App declares it, or a worker"));
}

std::optional<bool> HostDirectory::FindDurability(std::string_view type) const {
  std::optional<bool> durable;
  for (const swim::Member& member : cluster_.Members()) {
    const std::optional<Directory::Holder> host = cluster_.Find(NameOfType(type, member.node.name));
    if (host.has_value() && host->reachable) return host->type == kDurableType;
    if (host.has_value() && !durable.has_value()) durable = host->type == kDurableType;
    if (cluster_.Find(NameOfDeclaration(type, member.node.name)).has_value()) durable = true;
  }
  return catalog_.Contains(type) ? true : durable;
}

// A node's endpoint holds the names of the types that are built in, and other actors hold those of its workers.
bool HostDirectory::RunsInWorkers(std::string_view type) const {
  bool in_workers = false;
  for (const swim::Member& member : cluster_.Members()) {
    const std::optional<Directory::Holder> host = cluster_.Find(NameOfType(type, member.node.name));
    const std::optional<Directory::Holder> endpoint = cluster_.Find(EndpointName(member.node.name));
    if (host.has_value() && host->reachable && endpoint.has_value()) {
      if (host->actor == endpoint->actor) return false;
      in_workers = true;
    }
    if (cluster_.Find(NameOfDeclaration(type, member.node.name)).has_value()) in_workers = true;
  }
  return in_workers || catalog_.RunsInWorkers(type);
}

absl::Status HostDirectory::CheckEncoding(const actor::v1::Call& call) const {
  const std::string_view type = TypeOfActor(call.actor());
  if (!call.has_protobuf() || FindLocal(type) != nullptr || !IsDurable(type).ok()) return absl::OkStatus();
  MutexLock lock(mutex_);
  const auto known = known_.find(type);
  if (known == known_.end() || !known->second.in_workers) return absl::OkStatus();
  return Undelivered(CallError::MALFORMED,
                     absl::StrCat(call.actor(), " runs in a worker, so it accepts JSON and not protobuf: in place of ",
                                  QuotedExcerpt(call.message()),
                                  ", give a method's name and JSON (in a C++ handler, a troupe::JsonMessage)"));
}

std::map<std::string, Address<VirtualEndpoint>> HostDirectory::FindEndpoints(std::string_view type) const {
  std::map<std::string, Address<VirtualEndpoint>> endpoints;
  for (const swim::Member& member : cluster_.Members()) {
    const std::optional<Directory::Holder> holder = cluster_.Find(NameOfType(type, member.node.name));
    if (!holder.has_value() || !holder->reachable) continue;
    const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(member.node.name));
    if (endpoint.ok()) endpoints[member.node.name] = *endpoint;
  }
  return endpoints;
}

std::vector<std::string> HostDirectory::NodesOf(std::string_view type) const {
  std::vector<std::string> nodes;
  for (const auto& [node, endpoint] : FindEndpoints(type)) nodes.push_back(node);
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

HostDirectory::RemoteType& HostDirectory::Refresh(std::string_view type) {
  const Instant now = cluster_.system().executor().Now();
  auto found = remote_.find(type);
  if (found == remote_.end()) {
    // Clients can ask about any name.
    if (remote_.size() >= kManyTypes)
      std::erase_if(remote_, [](const auto& each) { return each.second.nodes.empty(); });
    found = remote_.emplace(type, RemoteType()).first;
  }
  RemoteType& remote = found->second;
  if (remote.refreshed.has_value() && now - *remote.refreshed < kHostListLifetime) return remote;
  std::map<std::string, Address<VirtualEndpoint>> nodes = FindEndpoints(type);
  const auto same = [](const auto& a, const auto& b) { return a.first == b.first && a.second == b.second; };
  if (!std::ranges::equal(nodes, remote.nodes, same)) ++remote.version;
  remote.nodes = std::move(nodes);
  remote.refreshed = now;
  return remote;
}

HostsVersion HostDirectory::VersionOf(std::string_view type) {
  MutexLock lock(mutex_);
  const RemoteType& remote = Refresh(type);
  return remote.nodes.empty() && FindLocal(type) == nullptr ? kNoHosts : remote.version;
}

void HostDirectory::OnWorkerAttached(const std::string& type) {
  MutexLock lock(mutex_);
  RemoteType& remote = remote_[type];
  ++remote.version;
  remote.refreshed.reset();
}

bool HostDirectory::upgraded() const { return routes_.shared_map()->version >= kProgressVersion; }

bool HostDirectory::HasLaterLeader(uint32_t shard, uint64_t term) const {
  return term != 0 && routes_.LeaderWithTerm(static_cast<ShardId>(shard)).term.value() > term;
}

std::vector<HostDirectory::Target> HostDirectory::PeersOf(std::string_view type) {
  if (!upgraded()) return {};
  std::vector<Target> peers;
  MutexLock lock(mutex_);
  for (const auto& [node, endpoint] : Refresh(type).nodes) {
    if (node != node_ && !cut_off_.contains(node)) peers.push_back({node, endpoint});
  }
  return peers;
}

std::optional<HostDirectory::Target> HostDirectory::Select(const std::string& actor, const HostIds& excluded,
                                                           const std::string& preferred) {
  const std::string_view type = TypeOfActor(actor);
  std::optional<Target> best;
  if (!HasRefused(excluded, node_, 0) && (FindLocal(type) != nullptr || workers_.Has(type))) best = {.node = node_};
  if (best.has_value() && (preferred.empty() || preferred == node_)) return best;
  std::tuple<bool, bool, bool, uint64_t> best_rank(true, true, false, UINT64_MAX);
  const Instant now = cluster_.system().executor().Now();
  MutexLock lock(mutex_);
  std::erase_if(avoided_, [now](const auto& node) { return node.second <= now; });
  for (const auto& [node, endpoint] : Refresh(type).nodes) {
    if (node == node_ || HasRefused(excluded, node, 0)) continue;
    const std::tuple rank(!cut_off_.contains(node), !avoided_.contains(node), node == preferred, HostRank(actor, node));
    if (best.has_value() && rank <= best_rank) continue;
    best = {node, endpoint};
    best_rank = rank;
  }
  return best;
}

void HostDirectory::SetCutOff(std::set<std::string> nodes) {
  std::vector<RemoteCall> abandoned;
  {
    MutexLock lock(mutex_);
    cut_off_ = nodes;
    std::map<std::string, bool> has_other_host;  // by type
    for (auto each = remote_calls_.begin(); each != remote_calls_.end();) {
      RemoteCall& call = each->second;
      if (nodes.contains(call.node) && !has_other_host.contains(call.type)) {
        has_other_host[call.type] =
            std::ranges::any_of(NodesOf(call.type), [&](const std::string& node) { return !nodes.contains(node); });
      }
      if (nodes.contains(call.node) && has_other_host[call.type]) {
        abandoned.push_back(std::move(call));
        each = remote_calls_.erase(each);
      } else {
        ++each;
      }
    }
  }
  for (const RemoteCall& call : abandoned) call.fail(absl::UnknownError("the link to its node is broken"));
}

template <typename M, typename Explain>
Future<ResultOf<M>> HostDirectory::AskRemote(const Target& target, M message, Duration timeout, Explain explain) {
  auto [future, promise] = MakeFuture<ResultOf<M>>();
  const auto reply = std::make_shared<Reply<ResultOf<M>>>(std::move(promise));
  const auto fail = [reply, explain, node = target.node](const absl::Status& error) { (*reply)(explain(error, node)); };
  ReleasableMutexLock lock(mutex_);
  const uint64_t id = ++last_call_;
  remote_calls_[id] = {target.node, std::string(TypeOfActor(message.actor())), fail};
  lock.Unlock();
  target.endpoint.Ask(std::move(message), timeout).Then([this, id, reply](absl::StatusOr<ResultOf<M>> result) {
    const bool from_host = result.ok() || CallErrorOf(result.status()).has_value();
    ReleasableMutexLock answer_lock(mutex_);
    const auto call = remote_calls_.extract(id);
    if (call.empty()) return;
    if (!from_host && (absl::IsUnavailable(result.status()) || absl::IsUnknown(result.status()))) {
      avoided_[call.mapped().node] = cluster_.system().executor().Now() + kAvoidFailedHost;
    }
    if (from_host) avoided_.erase(call.mapped().node);
    answer_lock.Unlock();
    from_host ? (*reply)(std::move(result)) : call.mapped().fail(result.status());
  });
  return std::move(future);
}

Future<pb::TurnResults> HostDirectory::Run(pb::TurnBatch batch, Target& target) {
  const std::string_view type = TypeOfActor(batch.actor());
  if (!batch.has_resume()) {
    if (batch.has_place()) {
      MutexLock lock(mutex_);
      avoided_.erase(batch.place().node());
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
    RunHere(std::move(batch), std::move(reply));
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

void HostDirectory::RunHere(pb::TurnBatch batch, Reply<pb::TurnResults> reply) {
  if (batch.has_resume()) return batches_.Resume(batch, std::move(reply));
  Address<TypeHost> built_in = LocalHostOf(batch.actor());
  batches_.Start(std::move(built_in), std::move(batch), std::move(reply));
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

Future<pb::HostReport> HostDirectory::Query(pb::HostQuery query, Duration timeout) {
  auto [future, reply] = MakeFuture<pb::HostReport>();
  const absl::Status no_host = NoLiveHostError(query.actor());
  QueryAny(std::move(query), cluster_.system().executor().Now() + timeout, {}, no_host, std::move(reply));
  return std::move(future);
}

void HostDirectory::QueryAny(pb::HostQuery query, Instant deadline, HostIds tried, const absl::Status& error,
                             Reply<pb::HostReport> reply) {
  const std::optional<Target> target = Select(query.actor(), tried);
  if (!target.has_value()) return reply(error);
  tried.Add()->set_node(target->node);
  Executor& executor = cluster_.system().executor();
  const auto ask = [&] {
    if (target->endpoint) return AskRemote(*target, query, deadline - executor.Now(), &HostRouteError);
    auto [future, here] = MakeFuture<pb::HostReport>(executor, deadline);
    QueryHere(query, std::move(here));
    return std::move(future);
  };
  Future<pb::HostReport> future = ask();
  std::move(future).Then([this, deadline, query = std::move(query), tried = std::move(tried),
                          reply = std::move(reply)](absl::StatusOr<pb::HostReport> report) mutable {
    if (!report.ok() && !CallErrorOf(report.status()).has_value()) return reply(HostRouteError(report.status(), ""));
    if (ErrorOfCall(report.status()).reason() != CallError::UNKNOWN_MESSAGE) return reply(std::move(report));
    QueryAny(std::move(query), deadline, std::move(tried), report.status(), std::move(reply));
  });
}

void HostDirectory::QueryHere(pb::HostQuery query, Reply<pb::HostReport> reply) {
  if (const Address<TypeHost> host = LocalHostOf(query.actor()))
    return (void)host.Forward(std::move(query), std::move(reply));
  pb::BatchNeeds needs;
  needs.add_messages(query.check().message());
  std::vector workers = {workers_.Select(query.actor(), needs)};
  if (!workers.front()) return reply(NoLiveHostError(query.actor()));
  if (!query.has_check()) {
    for (const auto& each : workers_.ConnectionsOf(TypeOfActor(query.actor()))) workers.push_back(each.worker);
  }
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
  for (const auto& [node, endpoint] : FindEndpoints(TypeOfActor(actor))) {
    if (node != node_) endpoint.Tell(drop);
  }
}

void HostDirectory::DropInstanceHere(const pb::DropInstance& drop) {
  if (const Address<TypeHost> host = LocalHostOf(drop.actor())) host.Tell(drop);
  for (const WorkerTable::Connection& each : workers_.ConnectionsOf(TypeOfActor(drop.actor()))) {
    if (!drop.has_worker() || drop.worker() == each.worker.id().value) each.worker.Tell(drop);
  }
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
  {
    MutexLock lock(mutex_);
    for (const auto& [type, remote] : remote_) endpoints.insert(remote.nodes.begin(), remote.nodes.end());
  }
  endpoints.erase(node_);
  // If this is lost, the instances are passivated once they are idle.
  for (const auto& [node, endpoint] : endpoints) endpoint.Tell(release);
}

}  // namespace troupe::durable
