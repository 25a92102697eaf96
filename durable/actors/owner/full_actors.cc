#include "durable/actors/owner/full_actors.h"

#include <algorithm>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/reserved_types.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/internal/v1/patterns.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe::durable {
namespace {

// For each capacity.
constexpr size_t kMaxFullActors = 64;

constexpr Capacity OfActor(const char* what, const char* remedy) {
  return {.what = what, .of = "actor", .remedy = remedy, .private_names = true};
}

constexpr Capacity kInboxTells =
    OfActor("messages in an inbox", "add workers for the actor's type, or spread its messages over more actors");
constexpr Capacity kInboxOverflow = OfActor("messages that overflow an inbox", "look for actors that send without end");
constexpr Capacity kOutboxMessages =
    OfActor("messages in an outbox", "let the actor's targets catch up, or make it send less");
constexpr Capacity kActorDeadLetters = OfActor("dead letters of an actor", "replay or discard them");
constexpr Capacity kActorReminders =
    OfActor("reminders of an actor", "cancel some of them, or spread them over more actors");
constexpr Capacity kStateBytes =
    OfActor("bytes of an actor's state", "shrink the state, or divide it among more actors");
constexpr Capacity kViewBytes =
    OfActor("bytes of a projection's view", "shrink the view, or divide its sources among several projections");
constexpr Capacity kTopicConsumers{
    .what = "consumers of a topic",
    .of = "topic",
    .remedy = "delete the unused ones with `troupe topic delete-consumer TOPIC CONSUMER`"};
constexpr Capacity kPoolQuotaBytes{.what = "bytes in the quota of a state pool",
                                   .of = "pool",
                                   .remedy = "run `troupe pool quota POOL SIZE` with up to 64MiB, or remove values"};
constexpr Capacity kLargestPoolBytes{
    .what = "bytes of a state pool", .of = "pool", .remedy = "remove values, or move some to another pool"};

uint64_t PercentOf(uint64_t used, uint64_t limit) { return limit == 0 ? 0 : 100 * used / limit; }

uint64_t PercentOfReminders(const pb::ActorHead& head) {
  size_t bytes = 0;
  for (const pb::ActorReminder& reminder : head.reminders()) bytes += reminder.ByteSizeLong();
  return std::max(PercentOf(head.reminders_size(), kMaxReminders), PercentOf(bytes, kMaxReminderBytes));
}

uint64_t PercentOfConsumers(const std::string& state) {
  messaging::v1::TopicInfo topic;
  // A consumer takes several bytes, so most topics need no parsing.
  if (state.size() < size_t{kMaxTopicConsumers} || !topic.ParseFromString(state)) return 0;
  return PercentOf(topic.consumers_size(), kMaxTopicConsumers);
}

uint64_t PercentOfView(const actor::v1::StoredState& state) {
  if (!Capacity::IsNear(state.protobuf().size(), kMaxViewBytes)) return 0;
  pb::ProjectionState projection;
  if (state.type() != projection.GetTypeName() || !projection.ParseFromString(state.protobuf())) return 0;
  return PercentOf(std::max(projection.current().ByteSizeLong(), projection.rebuild().next().ByteSizeLong()),
                   kMaxViewBytes);
}

}  // namespace

void FullActors::Measure(const Activation& activation, uint32_t inbox_capacity) {
  const std::string& name = activation.record().name();
  const pb::ActorHead& head = activation.record().head();
  const size_t queue_limit = activation.record().settings().queue_limit;
  Set(kInboxTells, name,
      std::max(PercentOf(head.inbox().size(), inbox_capacity == 0 ? queue_limit : inbox_capacity),
               PercentOf(activation.inbox().bytes() + head.overflow().bytes(), kMaxQueueBytes)));
  Set(kInboxOverflow, name,
      std::max(PercentOf(head.inbox().size(), kOverflowMessagesFactor * queue_limit),
               PercentOf(head.overflow().bytes(), kOverflowBytesFactor * kMaxQueueBytes)));
  Set(kOutboxMessages, name,
      std::max(PercentOf(head.outbox().size(), queue_limit), PercentOf(activation.outbox().bytes(), kMaxQueueBytes)));
  Set(kActorDeadLetters, name, PercentOf(head.dead_letters(), kMaxDeadLetters));
  Set(kActorReminders, name, PercentOfReminders(head));
  MeasureState(name, head.state());
}

void FullActors::MeasureState(const std::string& name, const actor::v1::StoredState& state) {
  const std::string_view type = TypeOfActor(name);
  if (type == kTopicActorType) {
    Set(kTopicConsumers, IdOfActor(name), PercentOfConsumers(state.protobuf()));
  } else if (type == kStatePoolActorType) {
    pb::StoredPool pool;
    if (!pool.ParseFromString(state.protobuf())) return;
    const uint64_t percent =
        PercentOf(pool.has_root() ? pool.root().bytes() : pool.document().size(), pool.quota_bytes());
    const bool can_raise = pool.quota_bytes() < kMaxPoolQuota;
    Set(kPoolQuotaBytes, IdOfActor(name), can_raise ? percent : 0);
    Set(kLargestPoolBytes, IdOfActor(name), can_raise ? 0 : percent);
  } else {
    Set(kStateBytes, name, PercentOf(state.protobuf().size(), kMaxStateBytes));
    Set(kViewBytes, name, PercentOfView(state));
  }
}

void FullActors::Set(const Capacity& capacity, std::string_view name, uint64_t percent) {
  const bool near = Capacity::IsNear(percent, 100);
  if (!near && !percents_.contains(&capacity)) return;
  auto& by_name = percents_[&capacity];
  if (const auto known = by_name.find(name); known != by_name.end()) by_name.erase(known);
  if (near) by_name.emplace(name, percent);
  if (by_name.size() > kMaxFullActors) {
    by_name.erase(std::ranges::min_element(by_name, {}, [](const auto& entry) { return entry.second; }));
  }
  if (by_name.empty()) percents_.erase(&capacity);
}

void FullActors::Report() const {
  for (const auto& [capacity, by_name] : percents_) {
    for (const auto& [name, percent] : by_name) capacity->Report(percent, 100, name);
  }
}

}  // namespace troupe::durable
