#include "durable/actors/rows/journal_rows.h"

#include <utility>

#include "cluster/app/virtual_calls.h"
#include "durable/actors/reserved_types.h"
#include "troupe/internal/v1/actor_rows.pb.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxTopicEventsInRow = 50;
// Reading one event reads its whole row.
constexpr size_t kMaxSharedRowBytes = 16 << 10;
// No protobuf begins with this, so a list cannot be mistaken for a single event.
constexpr char kEventListMarker = '\0';

}  // namespace

size_t MaxEventsInRow(std::string_view actor) {
  return TypeOfActor(actor) == kTopicActorType ? kMaxTopicEventsInRow : 1;
}

std::vector<JournalRow> EncodeJournalRows(const google::protobuf::RepeatedPtrField<actor::v1::Event>& events,
                                          size_t max_events_in_row) {
  std::vector<JournalRow> rows;
  for (auto first = events.begin(), end = first; first != events.end(); first = end) {
    size_t bytes = (end++)->protobuf().size();
    for (; end != events.end() && std::cmp_less(end - first, max_events_in_row); ++end) {
      bytes += end->protobuf().size();
      if (bytes > kMaxSharedRowBytes) break;
    }
    JournalRow& row = rows.emplace_back();
    row.last = (end - 1)->sequence();
    if (end - first == 1) {
      row.value = first->SerializeAsString();
      continue;
    }
    internal::v1::EventList list;
    for (auto event = first; event != end; ++event) (void)event->SerializeToString(list.add_events());
    row.value.push_back(kEventListMarker);
    (void)list.AppendToString(&row.value);
  }
  return rows;
}

bool DecodeJournalRow(const std::string& value, std::vector<actor::v1::Event>& events) {
  if (!value.starts_with(kEventListMarker)) return events.emplace_back().ParseFromString(value);
  internal::v1::EventList list;
  if (!list.ParseFromArray(value.data() + 1, static_cast<int>(value.size() - 1))) return false;
  for (const std::string& event : list.events()) {
    if (!events.emplace_back().ParseFromString(event)) return false;
  }
  return !list.events().empty();
}

}  // namespace troupe::durable
