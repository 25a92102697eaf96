#include "kvstore/actors/host_directory.h"

#include <glog/logging.h>
#include <xxhash.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "kvstore/actors/actor_limits.h"
#include "kvstore/actors/type_host.h"
#include "kvstore/actors/virtual_endpoint.h"
#include "kvstore/actors/worker_host.h"
#include "kvstore/actors/worker_registry.h"

namespace troupe::durable {
namespace {

// The registry's types for the names of actor types.
constexpr char kDurableType[] = "troupe.durable";
constexpr char kVolatileType[] = "troupe.virtual";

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

absl::Status NoLiveHost(const std::string& actor) {
  return Undelivered(CallError::HOST_UNAVAILABLE, absl::StrCat("no live node hosts the type of ", actor));
}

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

absl::Status HostDirectory::DeclareDurable(const std::string& type, const Address<WorkerRegistry>& holder) {
  return cluster_.RegisterAs(kDurableType, NameOfDeclaration(type, cluster_.self().name), holder);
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
    known_[std::string(type)] = {now, *durable};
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
  return durable;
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

std::pair<std::string, Address<VirtualEndpoint>> HostDirectory::SelectRemote(const std::string& actor) {
  const Instant now = cluster_.system().executor().Now();
  const std::string type(TypeOfActor(actor));
  MutexLock lock(mutex_);
  RemoteType& remote = remote_[type];
  if (remote.nodes.empty() || now - remote.refreshed >= kHostListLifetime) remote = {now, FindEndpoints(type)};
  if (remote.nodes.empty()) {
    remote_.erase(type);
    return {};
  }
  std::erase_if(avoided_, [now](const auto& node) { return node.second <= now; });
  const std::pair<const std::string, Address<VirtualEndpoint>>* best = nullptr;
  std::tuple<bool, bool, uint64_t> best_rank;
  for (const auto& candidate : remote.nodes) {
    const std::tuple rank(!cut_off_.contains(candidate.first), !avoided_.contains(candidate.first),
                          HostRank(actor, candidate.first));
    if (best != nullptr && rank <= best_rank) continue;
    best = &candidate;
    best_rank = rank;
  }
  return *best;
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
Future<ResultOf<M>> HostDirectory::AskHost(M message, Duration timeout) {
  if (const Address<TypeHost> host = LocalHostOf(message.actor())) {
    return WithHostErrors(host.Ask(std::move(message), timeout), "", &IgnoreHostFailure);
  }
  if (const Address<WorkerHost> worker = workers_.Select(message.actor())) {
    return WithHostErrors(worker.Ask(std::move(message), timeout), "", &IgnoreHostFailure);
  }
  auto [node, endpoint] = SelectRemote(message.actor());
  if (!endpoint) return ResolvedFuture<ResultOf<M>>(NoLiveHost(message.actor()));
  const auto avoid = [this](const std::string& failed, const absl::Status& error) {
    if (!absl::IsUnavailable(error) && !absl::IsUnknown(error)) return;
    MutexLock lock(mutex_);
    avoided_[failed] = cluster_.system().executor().Now() + kAvoidFailedHost;
  };
  std::string type(TypeOfActor(message.actor()));
  Future<ResultOf<M>> asked = Track(endpoint.Ask(std::move(message), timeout), node, std::move(type));
  return WithHostErrors(std::move(asked), std::move(node), avoid);
}

Future<pb::TurnResults> HostDirectory::Run(pb::TurnBatch batch) { return AskHost(std::move(batch), kTurnTimeout); }

Future<pb::HostReport> HostDirectory::Query(pb::HostQuery query, Duration timeout) {
  return AskHost(std::move(query), timeout);
}

Future<pb::HostReport> HostDirectory::QueryNode(const std::string& node, pb::HostQuery query, Duration timeout) {
  const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(node));
  if (!endpoint.ok()) return ResolvedFuture<pb::HostReport>(NoLiveHost(query.actor()));
  return WithHostErrors(endpoint->Ask(std::move(query), timeout), node, &IgnoreHostFailure);
}

void HostDirectory::ReleaseLocally(const pb::ReleaseOwner& release) const {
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
  // If this is lost, the instances are passivated once they are idle.
  for (const auto& [node, endpoint] : endpoints) endpoint.Tell(release);
}

}  // namespace troupe::durable
