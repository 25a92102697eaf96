#include "durable/messaging/row_versions.h"

#include <algorithm>

#include "durable/actors/schedule_forms.h"
#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/keyspace/system_kind.h"
#include "troupe/internal/v1/actor_rows.pb.h"
#include "troupe/internal/v1/messaging_actors.pb.h"
#include "troupe/messaging/v1/durable_topics.pb.h"

namespace troupe {
namespace {

// Only topics and pools do. Release 0.3 keeps a whole document of at most 512 KiB in the state.
bool MayGetDataRows(const actor::v1::StoredState& state) {
  if (messaging::v1::TopicInfo topic; state.type() == topic.GetTypeName()) {
    return topic.ParseFromString(state.protobuf()) && topic.has_index();
  }
  internal::v1::StoredPool pool;
  return state.type() == pool.GetTypeName() && pool.ParseFromString(state.protobuf()) &&
         (pool.quota_bytes() > 512 << 10 || pool.last_id() != 0);
}

bool HasFeed(const actor::v1::StoredState& state) {
  messaging::v1::TopicInfo topic;
  return state.type() == topic.GetTypeName() && topic.ParseFromString(state.protobuf()) &&
         std::ranges::any_of(topic.consumers(), &messaging::v1::TopicInfo::Consumer::has_feed);
}

uint32_t VersionNeededByHead(const std::string& value) {
  internal::v1::ActorHead head;
  if (!head.ParseFromString(value)) return kActorsVersion;
  if (HasFeed(head.state())) return kFeedsVersion;
  if (head.state().type() == internal::v1::StoredLimiter::descriptor()->full_name()) return kThrottleVersion;
  if (head.has_overflow()) return kInboxOverflowVersion;
  if (head.has_requests() || head.keeps_messages()) return kJobOptionsVersion;
  if (head.deleting() || head.journal().purged() < head.journal().deleted() ||
      std::ranges::any_of(head.reminders(), IsNewScheduleForm, &internal::v1::ActorReminder::cron)) {
    return kActorOperationsVersion;
  }
  return MayGetDataRows(head.state()) ? kDataRowsVersion : kActorsVersion;
}

uint32_t VersionNeededByMessage(const std::string& value, bool queued) {
  internal::v1::QueuedMessage message;
  if (!message.ParseFromString(value)) return kActorsVersion;
  if (queued && !message.error().empty()) return kFeedsVersion;
  if (!message.id().empty()) return kMessageIdsVersion;
  if (message.has_deadline()) return kJobOptionsVersion;
  return queued && message.has_tag() && !message.call().has_protobuf() ? kActorOperationsVersion : kActorsVersion;
}

}  // namespace

uint32_t VersionNeededByRow(uint32_t kind, std::string_view key, const std::string& value) {
  if (kind != static_cast<uint32_t>(SystemKind::kActor) || key.empty()) return kActorsVersion;
  switch (key.front()) {
    case 'd':
      return kDataRowsVersion;
    case 'e':  // durable/actors/rows/journal_rows.h has the value
      return value.starts_with('\0') ? kSharedEventRowsVersion : kActorsVersion;
    case 'g':
      return kTombstonesVersion;
    case 'r':
      return kInboxOverflowVersion;
    case 'w':
      return kJobOptionsVersion;
    case 'h':
      return VersionNeededByHead(value);
    case 'q':
      return VersionNeededByMessage(value, /*queued=*/true);
    case 'x':
      return VersionNeededByMessage(value, /*queued=*/false);
    default:
      return kActorsVersion;
  }
}

}  // namespace troupe
