#include "durable/actors/owner/activation_table.h"

#include <optional>

#include "cluster/app/virtual_calls.h"

namespace troupe::durable {
namespace {

constexpr Duration kCachedHeadLifetime = absl::Minutes(2);
constexpr size_t kHostIdBytes = 96;

}  // namespace

ActivationTable::Found ActivationTable::Use(const std::string& name, bool durable) {
  AdoptDirect(name);
  std::shared_ptr<OwnedActor>& actor = busy_[name];
  if (actor != nullptr) return {.actor = actor};
  std::optional<Cached> cached = (durable ? idle_ : volatile_).Take(name);
  if (cached.has_value() && cached->whole != nullptr) {
    cached->whole->retired = false;
    return {.actor = actor = std::move(cached->whole)};
  }
  actor = std::make_shared<OwnedActor>(name, durable, owner_, stats_.Of(TypeOfActor(name)));
  if (!cached.has_value()) return {.actor = actor, .needs_load = durable};
  actor->activation.set_instance(std::move(cached->instance));
  if (!durable) return {.actor = actor};
  LoadedActor loaded;
  if (!loaded.head.ParseFromString(cached->head)) return {.actor = actor, .needs_load = true};
  loaded.version = cached->version;
  actor->activation.Load(std::move(loaded));
  return {.actor = actor};
}

void ActivationTable::Retire(const std::shared_ptr<OwnedActor>& actor, Instant now) {
  const Activation& activation = actor->activation;
  busy_.erase(actor->name());
  actor->retired = true;
  const size_t host_bytes = activation.instance().host == nullptr ? 0 : kHostIdBytes;
  if (!activation.durable() && host_bytes == 0) return;
  if (activation.is_only_head()) {
    const ActorRecord& record = activation.record();
    Cached cached{record.head().SerializeAsString(), record.commits().version(), activation.instance()};
    const size_t bytes = cached.head.size() + host_bytes;
    (activation.durable() ? idle_ : volatile_).Put(actor->name(), std::move(cached), bytes, now);
  } else {
    idle_.Put(actor->name(), {.instance = activation.instance(), .whole = actor}, activation.MemoryUsage(), now);
  }
  Evict(now);
}

void ActivationTable::Evict(Instant now) {
  for (LruTable<Cached>* table : {&idle_, &volatile_}) {
    while (!table->items().empty() &&
           (table->over_budget() || now - table->items().front().used >= kCachedHeadLifetime)) {
      // The instance is valid only as long as its entry stays.
      const auto& oldest = table->items().front();
      const auto idle_ms = static_cast<uint64_t>(absl::ToInt64Milliseconds(now - oldest.used));
      if (table->over_budget() || oldest.value.instance.idle_timeout_ms <= idle_ms) {
        table->Take(oldest.name);
      } else {
        table->RenewOldest(now).instance.idle_timeout_ms -= idle_ms;
      }
    }
  }
}

DirectCall* ActivationTable::BeginDirect(const std::string& name) {
  if (busy_.contains(name) || volatile_.Find(name) != nullptr) return nullptr;
  const auto [entry, is_new] = direct_.try_emplace(name);
  return is_new ? &entry->second : nullptr;
}

std::optional<Reply<actor::v1::Reply>> ActivationTable::EndDirect(const std::string& name) {
  const auto direct = direct_.extract(name);
  if (direct.empty()) return std::nullopt;
  return std::move(direct.mapped().ask.reply);
}

void ActivationTable::AdoptDirect(const std::string& name) {
  const auto direct = direct_.extract(name);
  if (direct.empty()) return;
  auto actor = std::make_shared<OwnedActor>(name, /*durable=*/false, owner_, stats_.Of(TypeOfActor(name)));
  actor->target = std::move(direct.mapped().target);
  actor->activation.AdoptDirectCall(std::move(direct.mapped().ask));
  busy_.emplace(name, std::move(actor));
}

void ActivationTable::AdoptAllDirect() {
  while (!direct_.empty()) AdoptDirect(std::string(direct_.begin()->first));
}

}  // namespace troupe::durable
