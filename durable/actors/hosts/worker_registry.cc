#include "durable/actors/hosts/worker_registry.h"

#include <algorithm>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/hosts/catalog_sync.h"
#include "durable/actors/hosts/host_directory.h"
#include "durable/actors/hosts/worker_host.h"
#include "kvstore/keyspace/cluster_version.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxWorkerTypes = 256;
constexpr Duration kClaimRetryPause = absl::Milliseconds(10);
constexpr Duration kAnnouncementTimeout = absl::Seconds(1);

// The number never falls, so the warning lasts until a restart.
void WarnOfManyWorkerTypes(size_t types, Health& health) {
  if (5 * types < 4 * kMaxWorkerTypes) return;
  health.Warn("worker types limit",
              {.summary = "the actor types of workers are near their limit",
               .remedy = "restart the node, which forgets the unused ones, or spread the workers over more nodes",
               .details = absl::StrCat(types, " of ", kMaxWorkerTypes)});
}

}  // namespace

Task<> WorkerRegistry::Handle(AttachWorker attach, Reply<void> attached, Context& context) {
  for (const WorkerType& type : attach.open.types()) {
    if (absl::Status admitted = Admit(type); !admitted.ok()) co_return attached(std::move(admitted));
  }
  TypeCatalog& catalog = hosts_.catalog();
  const auto is_new = [&](const WorkerType& type) { return type.durable() && !catalog.Contains(type.name()); };
  const auto new_types = static_cast<size_t>(std::ranges::count_if(attach.open.types(), is_new));
  if (new_types > 0 && catalog.size() + new_types > kMaxDurableTypes) {
    co_return attached(absl::OutOfRangeError(
        absl::StrCat("the cluster may have ", kMaxDurableTypes,
                     " durable actor types; remove those that are no longer used with `troupe actor forget TYPE`")));
  }
  ConfirmHost confirm{.node = cluster_.self().name};
  for (const WorkerType& type : attach.open.types()) {
    confirm.types.push_back(type.name());
    if (known_types_.insert(type.name()).second) WarnOfManyWorkerTypes(known_types_.size(), cluster_.health());
    hosts_.workers().Add({type, attach.worker, attach.open.client(), attach.connected_ms});
    if (type.durable()) catalog.Declare(type.name(), DeclarationOf(type));
  }
  UpdateClaims(context);
  Future<void> saved = catalog.AwaitSaved(kAnnouncementTimeout);
  co_await AwaitAnnounced(std::move(confirm), context);
  (co_await std::move(saved)).IgnoreError();
  attached(absl::OkStatus());
}

Task<> WorkerRegistry::AwaitAnnounced(ConfirmHost confirm, Context& context) {
  const Instant deadline = context.Now() + kAnnouncementTimeout;
  std::deque<std::pair<Address<VirtualEndpoint>, Future<void>>> pending;
  for (const swim::Member& member : cluster_.Members()) {
    const auto endpoint = cluster_.Lookup<VirtualEndpoint>(EndpointName(member.node.name));
    if (endpoint.ok()) pending.emplace_back(*endpoint, endpoint->Ask(confirm, kAnnouncementTimeout));
  }
  for (; !pending.empty(); pending.pop_front()) {
    const Address<VirtualEndpoint> endpoint = pending.front().first;
    const absl::Status known = co_await std::move(pending.front().second);
    if (!absl::IsNotFound(known) || context.Now() + kClaimRetryPause >= deadline) continue;
    co_await context.Sleep(kClaimRetryPause);
    pending.emplace_back(endpoint, endpoint.Ask(confirm, deadline - context.Now()));
  }
}

absl::Status WorkerRegistry::Admit(const WorkerType& type) const {
  const auto taken = [&](const char* why) {
    return absl::FailedPreconditionError(absl::StrCat("the actor type ", type.name(), why, ": choose another name"));
  };
  if (hosts_.FindLocal(type.name()) != nullptr) return taken(" is built into the node");
  if (hosts_.IsDurable(type.name()).value_or(type.durable()) != type.durable()) {
    return taken(type.durable() ? " is already in use without durable state"
                                : " is already in use with durable state, until `troupe actor forget` removes it");
  }
  if (const uint32_t version = hosts_.ClusterVersion(); type.workflow_keep_ms() != 0 && version < kWorkflowVersion) {
    if (version < kOldestServingVersion) return absl::UnavailableError("this node has not joined its cluster yet");
    return RequireVersion(version, kWorkflowVersion, "the workflow " + type.name());
  }
  if (known_types_.size() < kMaxWorkerTypes || known_types_.contains(type.name())) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat("workers have declared ", kMaxWorkerTypes,
                                            " actor types on this node, which is the limit until it restarts"));
}

void WorkerRegistry::Handle(DetachWorker detach, Context& context) {
  hosts_.workers().Remove(detach.worker);
  UpdateClaims(context);
}

void WorkerRegistry::Handle(UpdateTypeClaims, Context& context) {
  retrying_ = false;
  UpdateClaims(context);
}

void WorkerRegistry::UpdateClaims(Context& context) {
  const std::map<std::string, WorkerType> types = hosts_.workers().Types();
  std::erase_if(claims_, [&](const auto& claim) {
    if (types.contains(claim.first)) return false;
    claim.second.Stop();
    return true;
  });
  for (const auto& [name, type] : types) {
    if (claims_.contains(name)) continue;
    const Address<TypeClaim> claim = context.Spawn<TypeClaim>(SpawnOptions{});
    if (hosts_.ClaimHost(name, type.durable(), claim).ok()) {
      claims_[name] = claim;
      continue;
    }
    // The claim of the type's previous workers has not been released yet.
    claim.Stop();
    if (!std::exchange(retrying_, true)) context.After(kClaimRetryPause, UpdateTypeClaims{});
  }
}

}  // namespace troupe::durable
