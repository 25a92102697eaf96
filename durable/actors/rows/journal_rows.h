// The values of a journal's rows. A row holds one event, or consecutive events of one turn of a topic, because a row
// costs every replica far more than a small message does. Its key has the number of its last event. So a scan from any
// event finds that event's row, and truncation deletes a row with its last event.
#ifndef TROUPE_DURABLE_ACTORS_ROWS_JOURNAL_ROWS_H_
#define TROUPE_DURABLE_ACTORS_ROWS_JOURNAL_ROWS_H_

#include <google/protobuf/repeated_field.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "troupe/actor/v1/actor.pb.h"

namespace troupe::durable {

// The most events in a row of this actor. It is part of the stored format, since it bounds the scan of a page.
size_t MaxEventsInRow(std::string_view actor);

struct JournalRow {
  uint64_t last = 0;
  std::string value;
};

// The events must have their sequence numbers.
std::vector<JournalRow> EncodeJournalRows(const google::protobuf::RepeatedPtrField<actor::v1::Event>& events,
                                          size_t max_events_in_row);
// Appends the row's events. Returns false if it cannot be parsed.
bool DecodeJournalRow(const std::string& value, std::vector<actor::v1::Event>& events);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ROWS_JOURNAL_ROWS_H_
