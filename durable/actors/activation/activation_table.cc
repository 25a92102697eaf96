#include "durable/actors/activation/activation_table.h"

#include <optional>

#include "cluster/app/virtual_calls.h"

namespace troupe::durable {
namespace {

constexpr Duration kCachedHeadLifetime = absl::Minutes(2);

}  // namespace

ActivationTable::Found ActivationTable::Use(const std::string& name, bool durable) {
  std::shared_ptr<OwnedActor>& actor = busy_[name];
  if (actor != nullptr) return {.actor = actor};
  std::optional<Cached> cached = idle_.Take(name);
  if (cached.has_value() && (cached->whole == nullptr || cached->whole->activation.durable()) != durable)
    cached.reset();
  if (cached.has_value() && cached->whole != nullptr) return {.actor = actor = std::move(cached->whole)};
  actor = std::make_shared<OwnedActor>(name, durable, owner_, stats_.Of(TypeOfActor(name)));
  if (!cached.has_value()) return {.actor = actor, .needs_load = durable};
  LoadedActor loaded;
  if (!loaded.head.ParseFromString(cached->head)) return {.actor = actor, .needs_load = true};
  loaded.version = cached->version;
  actor->activation.Load(std::move(loaded), cached->host_state);
  return {.actor = actor};
}

void ActivationTable::Retire(const std::shared_ptr<OwnedActor>& actor, Instant now) {
  const Activation& activation = actor->activation;
  busy_.erase(actor->name());
  if (!activation.durable() && !activation.pinned()) return;
  if (activation.durable() && activation.is_only_head()) {
    const ActorRecord& record = activation.record();
    Cached cached{record.head().SerializeAsString(), record.commits().version(), activation.host_state()};
    const size_t bytes = cached.head.size();
    idle_.Put(actor->name(), std::move(cached), bytes, now);
  } else {
    idle_.Put(actor->name(), {.whole = actor}, activation.MemoryUsage(), now);
  }
  Evict(now);
}

void ActivationTable::Evict(Instant now) {
  while (has_cached() && (idle_.over_budget() || now - idle_.items().front().used >= kCachedHeadLifetime)) {
    idle_.Take(idle_.items().front().name);
  }
}

}  // namespace troupe::durable
