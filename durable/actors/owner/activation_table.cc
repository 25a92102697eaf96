#include "durable/actors/owner/activation_table.h"

#include <optional>

#include "cluster/app/virtual_calls.h"

namespace troupe::durable {
namespace {

constexpr Duration kCachedHeadLifetime = absl::Minutes(2);
constexpr size_t kHostIdBytes = 96;
// A full inbox and a full outbox.
constexpr int64_t kLargeActorBytes = 2 * kMaxQueueBytes;

}  // namespace

ActivationTable::~ActivationTable() {
  for (const auto& [name, actor] : busy_) Charge(*actor, wakes_, 0);
  backlog_memory_.Add(wakes_, -wakes_);  // the reservations of wakes that are under way
}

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
  const bool is_loaded = actor->activation.Load(std::move(loaded)).ok();
  return {.actor = actor, .needs_load = !is_loaded};
}

void ActivationTable::Retire(const std::shared_ptr<OwnedActor>& actor, Instant now) {
  const Activation& activation = actor->activation;
  Remove(*actor);
  actor->retired = true;
  if (!large_.empty()) large_.erase(actor->name());
  const size_t host_bytes = activation.instance().host == nullptr ? 0 : kHostIdBytes;
  if (!activation.durable() && host_bytes == 0) return;
  if (activation.is_only_head()) {
    const ActorRecord& record = activation.record();
    Cached cached{record.head().SerializeAsString(), record.commits().version(), activation.instance()};
    const size_t bytes = cached.head.size() + host_bytes;
    (activation.durable() ? idle_ : volatile_).Put(actor->name(), std::move(cached), bytes, now);
  } else {
    const size_t bytes = activation.MemoryUsage();
    if (bytes > BacklogMemory::kUsualActorBytes) large_[actor->name()] = static_cast<int64_t>(bytes);
    idle_.Put(actor->name(), {.instance = activation.instance(), .whole = actor}, bytes, now);
  }
  Evict(now);
}

void ActivationTable::Remove(OwnedActor& actor) {
  actor.waking = false;
  Charge(actor, wakes_, 0);
  busy_.erase(actor.name());
}

void ActivationTable::Charge(OwnedActor& actor, BacklogMemory::Share& share, int64_t bytes) {
  if (actor.share != &share && actor.share != nullptr) {
    backlog_memory_.Add(*actor.share, -std::exchange(actor.charged_bytes, 0));
  }
  actor.share = &share;
  backlog_memory_.Add(share, bytes - std::exchange(actor.charged_bytes, bytes));
}

int64_t ActivationTable::ExpectedBytes(const std::string& name) const {
  const auto found = large_.find(name);
  return found == large_.end() ? BacklogMemory::kUsualActorBytes : found->second;
}

void ActivationTable::NoteLarge(const std::string& name) { large_[name] = kLargeActorBytes; }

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
