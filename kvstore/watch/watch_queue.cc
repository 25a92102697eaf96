#include "kvstore/watch/watch_queue.h"

#include <string>
#include <utility>

#include "absl/cleanup/cleanup.h"

namespace troupe {
namespace {

// The most that an event's tags, lengths and numbers take in a message.
constexpr size_t kEventOverheadBytes = 40;
// An idle watcher keeps no larger array.
constexpr size_t kKeptQueueEntries = 64;

kv::v1::WatchEvent::Type EventTypeOf(KeyChange::Type type) {
  if (type == KeyChange::Type::kPut) return kv::v1::WatchEvent::PUT;
  return type == KeyChange::Type::kDelete ? kv::v1::WatchEvent::DELETE : kv::v1::WatchEvent::EXPIRE;
}

}  // namespace

WatchBatch::WatchBatch(ShardId shard, std::span<const KeyChange* const> changes, std::span<const KeyRecord> initial,
                       bool keys_only, size_t& node_bytes)
    : shard_(shard), node_bytes_(node_bytes) {
  events_.reserve(changes.size() + initial.size());
  const auto add = [&](const std::string& key, const std::string& value, uint64_t version, uint64_t lease) {
    kv::v1::WatchEvent& event = events_.emplace_back();
    event.set_key(key);
    if (!keys_only) event.set_value(value);
    event.set_version(version);
    event.set_lease(lease);
    event.set_shard(shard);
    bytes_ += kEventOverheadBytes + key.size() + event.value().size();
    return &event;
  };
  for (const KeyChange* change : changes) {
    add(change->key, change->value, change->version, change->lease)->set_type(EventTypeOf(change->type));
  }
  for (const KeyRecord& row : initial) {
    add(row.key, row.record.value, row.record.version, row.record.lease())->set_initial(true);
  }
  node_bytes_ += MemoryBytes();
}

size_t WatchBatch::MemoryBytes() const {
  return sizeof(*this) + bytes_ + events_.size() * (sizeof(kv::v1::WatchEvent) + 2 * sizeof(std::string));
}

void WatchQueue::Push(std::shared_ptr<WatchBatch> batch, uint64_t position_before) {
  bytes_ += batch->bytes();
  node_bytes_ += sizeof(Queued);
  entries_.push_back({std::move(batch), position_before});
}

void WatchQueue::Send(kv::v1::WatchResponse& response, absl::FunctionRef<void()> send) {
  auto& events = *response.mutable_events();
  const absl::Cleanup take_back = [&] {
    events.UnsafeArenaExtractSubrange(0, events.size(), nullptr);
    Clear();
  };
  for (const Queued& entry : entries_) {
    for (kv::v1::WatchEvent& event : entry.batch->events()) events.UnsafeArenaAddAllocated(&event);
  }
  send();
}

void WatchQueue::Drop(absl::FunctionRef<void(ShardId shard, uint64_t position_before)> fall_back) {
  for (auto entry = entries_.rbegin(); entry != entries_.rend(); ++entry) {
    fall_back(entry->batch->shard(), entry->position_before);
  }
  Clear();
}

void WatchQueue::Clear() {
  node_bytes_ -= entries_.size() * sizeof(Queued);
  bytes_ = 0;
  entries_.clear();
  if (entries_.capacity() > kKeptQueueEntries) entries_.shrink_to_fit();
}

}  // namespace troupe
