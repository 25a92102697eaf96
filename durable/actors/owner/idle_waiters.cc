#include "durable/actors/owner/idle_waiters.h"

#include <iterator>
#include <utility>

#include "cluster/app/call_error.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/health/capacity.h"

namespace troupe::durable {
namespace {

constexpr Capacity kIdleWaiters{.what = "status calls that wait in a shard", .remedy = "wait for fewer actors at once"};

}  // namespace

void IdleWaiters::Add(const std::string& actor, Reply<actor::v1::Reply> reply) {
  constexpr size_t kMaxWaitersOfShard = 32768;
  kIdleWaiters.Report(size_, kMaxWaitersOfShard * scale_.memory);
  if (std::cmp_greater_equal(size_, kMaxWaitersOfShard * scale_.memory)) {
    return reply(Undelivered(CallError::OVERLOADED, "too many calls wait in the shard of " + actor + ": retry later"));
  }
  waiters_[actor].push_back(std::move(reply));
  Count(actor, 1);
}

void IdleWaiters::ReleaseIfIdle(const Activation& activation, const ActorTime& now) {
  const ActorRecord& record = activation.record();
  if (empty() || !activation.loaded() || activation.has_calls() || !record.commits().idle()) return;
  if (!HasStoredWork(record.head(), now.wall_ms)) Release(record.name());
}

void IdleWaiters::Release(const std::string& actor) {
  const auto released = waiters_.extract(actor);
  if (released.empty()) return;
  Count(released.key(), -std::ssize(released.mapped()));
  for (Reply<actor::v1::Reply>& reply : released.mapped()) reply(actor::v1::Reply());
}

void IdleWaiters::ReleaseAll() {
  while (!empty()) Release(waiters_.begin()->first);
}

void IdleWaiters::DropExpired() {
  for (auto& [actor, replies] : waiters_) {
    const size_t expired = std::erase_if(replies, [](const auto& reply) { return !reply.awaited(); });
    if (expired > 0) Count(actor, -static_cast<ptrdiff_t>(expired));
  }
  std::erase_if(waiters_, [](const auto& entry) { return entry.second.empty(); });
}

void IdleWaiters::Count(const std::string& actor, ptrdiff_t change) {
  size_ += change;
  stats_.Of(TypeOfActor(actor)).idle_waiters += change;
}

}  // namespace troupe::durable
