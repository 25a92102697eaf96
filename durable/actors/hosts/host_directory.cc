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

absl::Status NotHostedHere() { return absl::UnavailableError("the node does not host this type"); }

// `failed` is called if the error does not come from the host itself.
template <typename R, typename Failed>
Future<R> WithHostErrors(Future<R> asked, std::string node, Failed failed) {
  auto [future, reply] = MakeFuture<R>();
  std::move(asked).Then([reply = std::move(reply), node = std::move(node), failed](absl::StatusOr<R> result) mutable {
    if (result.ok() || CallErrorOf(result.status()).has_value()) return reply(std::move(result));
    failed(node, result.status());
    reply(ClassifyRouteError(result.status(), node.empty() ? "the actor's host" : "the actor's host on node " + node));
  });
  return std::move(future);
}

void IgnoreHostFailure(const std::string&, const absl::Status&) {}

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

std::optional<HostDirectory::Target> HostDirectory::Select(const std::string& actor,
                                                           const std::set<std::string>& excluded) {
  const std::string_view type = TypeOfActor(actor);
  if (!excluded.contains(node_) && (FindLocal(type) != nullptr || workers_.Has(type))) return Target{.node = node_};
  const Instant now = cluster_.system().executor().Now();
  MutexLock lock(mutex_);
  std::erase_if(avoided_, [now](const auto& node) { return node.second <= now; });
  std::optional<Target> best;
  std::tuple<bool, bool, uint64_t> best_rank;
  for (const auto& [node, endpoint] : Refresh(type).nodes) {
    if (node == node_ || excluded.contains(node)) continue;
    const std::tuple rank(!cut_off_.contains(node), !avoided_.contains(node), HostRank(actor, node));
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

template <typename R>
Future<R> HostDirectory::Track(Future<R> asked, std::string node, std::string type) {
  auto [future, promise] = MakeFuture<R>();
  const auto reply = std::make_shared<Reply<R>>(std::move(promise));
  uint64_t id = 0;
  {
    MutexLock lock(mutex_);
    id = ++last_call_;
    remote_calls_[id] = {std::move(node), std::move(type), [reply](const absl::Status& error) { (*reply)(error); }};
  }
  std::move(asked).Then([this, id, reply](absl::StatusOr<R> result) {
    {
      MutexLock lock(mutex_);
      if (remote_calls_.erase(id) == 0) return;
    }
    (*reply)(std::move(result));
  });
  return std::move(future);
}

template <typename M>
Future<ResultOf<M>> HostDirectory::AskRemote(Target target, M message, Duration timeout) {
  const auto avoid = [this](const std::string& failed, const absl::Status& error) {
    if (!absl::IsUnavailable(error) && !absl::IsUnknown(error)) return;
    MutexLock lock(mutex_);
    avoided_[failed] = cluster_.system().executor().Now() + kAvoidFailedHost;
  };
  std::string type(TypeOfActor(message.actor()));
  Future<ResultOf<M>> asked = target.endpoint.Ask(std::move(message), timeout);
  return WithHostErrors(Track(std::move(asked), target.node, std::move(type)), target.node, avoid);
}

Future<pb::TurnResults> HostDirectory::Run(pb::TurnBatch batch) {
  if (batch.has_resume() && batch.resume().node() != node_) return Resume(std::move(batch));
  std::set<std::string> excluded;
  for (const pb::HostId& host : batch.refused_by()) {
    if (host.worker() == 0) excluded.insert(host.node());
  }
  std::optional<Target> target = batch.has_resume() ? Target{.node = node_} : Select(batch.actor(), excluded);
  if (!target.has_value()) {
    if (batch.refused_by().empty()) return ResolvedFuture<pb::TurnResults>(NoLiveHostError(batch.actor()));
    pb::TurnResults results;
    results.set_no_host_left(true);
    return ResolvedFuture<pb::TurnResults>(std::move(results));
  }
  if (target->endpoint) return AskRemote(*std::move(target), std::move(batch), kTurnTimeout);
  auto [future, reply] = MakeFuture<pb::TurnResults>();
  RunHere(std::move(batch), std::move(reply));
  return WithHostErrors(std::move(future), "", &IgnoreHostFailure);
}

// Only the host can tell that the batch has not begun.
Future<pb::TurnResults> HostDirectory::Resume(pb::TurnBatch request) {
  const std::string node = request.resume().node();
  const auto lost = [node](const absl::Status& error) {
    return ClassifyRouteError(absl::UnknownError(error.message()), "the actor's host on node " + node);
  };
  const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(node));
  if (!endpoint.ok()) return ResolvedFuture<pb::TurnResults>(lost(endpoint.status()));
  std::string type(TypeOfActor(request.actor()));
  auto [future, reply] = MakeFuture<pb::TurnResults>();
  Track(endpoint->Ask(std::move(request), kTurnTimeout), node, std::move(type))
      .Then([lost, reply = std::move(reply)](absl::StatusOr<pb::TurnResults> results) mutable {
        reply(results.ok() || CallErrorOf(results.status()).has_value() ? std::move(results) : lost(results.status()));
      });
  return std::move(future);
}

void HostDirectory::RunHere(pb::TurnBatch batch, Reply<pb::TurnResults> reply) {
  if (batch.has_resume()) return batches_.Resume(batch, std::move(reply));
  BatchScheduler::Host host;
  if (Address<TypeHost> local = LocalHostOf(batch.actor())) {
    if (IsReservedActorType(TypeOfActor(batch.actor()))) host.process = kReservedTypes;
    host.deliver = [local = std::move(local)](HostedBatch hosted) { local.Tell(std::move(hosted)); };
    return batches_.Start(std::move(host), std::move(batch), std::move(reply));
  }
  WorkerTable::Needs needs{MessagesNeededBy(batch), batch.schema_version()};
  // An actor that is not durable stays with its instance until that refuses a turn.
  if (!batch.durable() && !batch.turns().empty()) needs.methods.erase(needs.methods.begin());
  for (const pb::HostId& refused : batch.refused_by()) {
    if (refused.node() == node_) needs.excluded.push_back(refused.worker());
  }
  const WorkerTable::Selection selected = workers_.Select(batch.actor(), needs);
  if (!selected.worker && !batch.resumable()) return reply(NotHostedHere());
  if (!selected.worker) return reply(RefusalOf(NoLiveHostError(batch.actor()), node_, /*worker=*/0));
  host.process = selected.worker.id().value;
  if (selected.has_alternative) host.worker = host.process;
  host.deliver = [worker = selected.worker](HostedBatch hosted) { worker.Tell(std::move(hosted)); };
  batches_.Start(std::move(host), std::move(batch), std::move(reply));
}

Future<pb::HostReport> HostDirectory::Query(pb::HostQuery query, Duration timeout) {
  Executor& executor = cluster_.system().executor();
  auto [future, reply] = MakeFuture<pb::HostReport>(executor, executor.Now() + timeout);
  const absl::Status no_host = NoLiveHostError(query.actor());
  QueryAny(std::move(query), {}, no_host, std::move(reply));
  return WithHostErrors(std::move(future), "", &IgnoreHostFailure);
}

void HostDirectory::QueryAny(pb::HostQuery query, std::set<std::string> tried, const absl::Status& error,
                             Reply<pb::HostReport> reply) {
  std::optional<Target> target = Select(query.actor(), tried);
  if (!target.has_value()) return reply(error);
  tried.insert(target->node);
  Executor& executor = cluster_.system().executor();
  const auto ask = [&] {
    if (target->endpoint) return AskRemote(*std::move(target), query, reply.deadline() - executor.Now());
    auto [future, here] = MakeFuture<pb::HostReport>(executor, reply.deadline());
    QueryHere(query, std::move(here));
    return std::move(future);
  };
  Future<pb::HostReport> future = ask();
  std::move(future).Then([this, query = std::move(query), tried = std::move(tried),
                          reply = std::move(reply)](absl::StatusOr<pb::HostReport> report) mutable {
    if (ErrorOfCall(report.status()).reason() != CallError::UNKNOWN_MESSAGE) return reply(std::move(report));
    QueryAny(std::move(query), std::move(tried), report.status(), std::move(reply));
  });
}

void HostDirectory::QueryHere(pb::HostQuery query, Reply<pb::HostReport> reply) {
  if (const Address<TypeHost> host = LocalHostOf(query.actor())) {
    host.Forward(std::move(query), std::move(reply));
  } else if (const auto selected = workers_.Select(query.actor(), {.methods = {&query.check().message()}});
             selected.worker) {
    selected.worker.Forward(std::move(query), std::move(reply));
  } else {
    reply(NotHostedHere());
  }
}

Future<pb::HostReport> HostDirectory::QueryNode(const std::string& node, pb::HostQuery query, Duration timeout) {
  const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(node));
  if (!endpoint.ok()) return ResolvedFuture<pb::HostReport>(NoLiveHostError(query.actor()));
  return WithHostErrors(endpoint->Ask(std::move(query), timeout), node, &IgnoreHostFailure);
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
  for (const WorkerTable::Connection& each : workers_.ConnectionsOf(TypeOfActor(drop.actor()))) each.worker.Tell(drop);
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
