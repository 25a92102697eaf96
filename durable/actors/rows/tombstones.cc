#include "durable/actors/rows/tombstones.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <bitset>
#include <utility>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/number_gaps.h"
#include "durable/actors/reserved_types.h"
#include "kvstore/keyspace/slots.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe::durable {
namespace {

uint64_t TombstoneHashOf(std::string_view actor) { return XXH3_64bits(actor.data(), actor.size()); }

// What TagWithin gives for each bucket, found in one search.
std::array<uint32_t, kBuckets> TagsOfBuckets() {
  std::array<uint32_t, kBuckets> tags{};
  std::bitset<kBuckets> found;
  for (uint32_t number = 0; !found.all(); ++number) {
    const size_t bucket = SlotOf(std::to_string(number)) / kSlotsPerBucket;
    if (!found.test(bucket)) tags[bucket] = number;
    found.set(bucket);
  }
  return tags;
}

void SetTombstoneState(const google::protobuf::Message& state, pb::ActorHead& head) {
  actor::v1::StoredState& stored = *head.mutable_state();
  stored.set_type(state.GetTypeName());
  stored.set_version(1);
  stored.set_protobuf(state.SerializeAsString());
}

}  // namespace

std::optional<uint64_t> NumberOfTombstone(std::string_view actor, const pb::ActorHead& head) {
  const pb::ActorJournal& journal = head.journal();
  if (!head.has_state() || head.due_ms() != 0 || head.dead_letters() != 0 || head.has_suspension() ||
      journal.last() > journal.truncated() + 1) {
    return std::nullopt;
  }
  const std::string& state = head.state().protobuf();
  if (TypeOfActor(actor) == kTopicActorType) {
    messaging::v1::TopicInfo topic;
    if (!topic.ParseFromString(state) || topic.max_messages() != 0) return std::nullopt;
    return SequenceAt(topic.gaps(), topic.last());
  }
  pb::StoredPool pool;
  return pool.ParseFromString(state) && pool.created() == 0 ? std::optional(pool.version()) : std::nullopt;
}

void RebuildTombstone(std::string_view actor, uint64_t number, pb::ActorHead& head) {
  if (TypeOfActor(actor) == kStatePoolActorType) {
    pb::StoredPool pool;
    pool.set_version(number);
    return SetTombstoneState(pool, head);
  }
  messaging::v1::TopicInfo topic;
  topic.set_first(number + 1);
  topic.set_last(number);
  SetTombstoneState(topic, head);
  pb::ActorJournal& journal = *head.mutable_journal();
  journal.set_last(number);
  journal.set_snapshot(number);
  journal.set_truncated(number);
}

std::string TombstoneTable::KeyFor(std::string_view actor) {
  static const std::array<uint32_t, kBuckets> kTags = TagsOfBuckets();
  return "g{" + std::to_string(kTags[SlotOf(ActorKeys(actor).tag()) / kSlotsPerBucket]) + "}";
}

std::optional<TombstoneTable> TombstoneTable::Decode(const std::string& value) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(value.data()),
                                               static_cast<int>(value.size()));
  TombstoneTable table;
  if (!input.ReadVarint64(&table.floor_)) return std::nullopt;
  while (std::cmp_less(input.CurrentPosition(), value.size())) {
    uint64_t hash = 0, above_floor = 0;
    if (!input.ReadLittleEndian64(&hash) || !input.ReadVarint64(&above_floor)) return std::nullopt;
    table.numbers_.emplace_hint(table.numbers_.end(), hash, table.floor_ + above_floor);
  }
  return table;
}

std::string TombstoneTable::Encode() const {
  std::string value;
  {
    google::protobuf::io::StringOutputStream stream(&value);
    google::protobuf::io::CodedOutputStream output(&stream);
    output.WriteVarint64(floor_);
    for (const auto& [hash, number] : numbers_) {
      output.WriteLittleEndian64(hash);
      output.WriteVarint64(number - floor_);
    }
  }
  return value;
}

uint64_t TombstoneTable::NumberOf(std::string_view actor) const {
  const auto found = numbers_.find(TombstoneHashOf(actor));
  return found == numbers_.end() ? floor_ : found->second;
}

void TombstoneTable::Add(std::string_view actor, uint64_t number) {
  if (number <= NumberOf(actor)) return;
  numbers_[TombstoneHashOf(actor)] = number;
  if (numbers_.size() <= kMaxNames) return;
  floor_ = std::ranges::min_element(numbers_, {}, [](const auto& entry) { return entry.second; })->second;
  std::erase_if(numbers_, [this](const auto& entry) { return entry.second == floor_; });
}

}  // namespace troupe::durable
