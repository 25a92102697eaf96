#include "durable/messaging/row_versions.h"

#include <algorithm>

#include "durable/actors/schedule_forms.h"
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

}  // namespace

bool IsVersion11Row(uint32_t kind, std::string_view key, const std::string& value) {
  if (kind != static_cast<uint32_t>(SystemKind::kActor)) return false;
  if (key.starts_with('d')) return true;
  // durable/actors/journal_rows.h has the value.
  if (key.starts_with('e')) return value.starts_with('\0');
  if (key.starts_with('h')) {
    internal::v1::ActorHead head;
    if (!head.ParseFromString(value)) return false;
    if (std::ranges::any_of(head.reminders(), IsNewScheduleForm, &internal::v1::ActorReminder::cron)) return true;
    return head.deleting() || head.journal().purged() < head.journal().deleted() || MayGetDataRows(head.state());
  }
  internal::v1::QueuedMessage message;
  return key.starts_with('q') && message.ParseFromString(value) && message.has_tag() && !message.call().has_protobuf();
}

}  // namespace troupe
