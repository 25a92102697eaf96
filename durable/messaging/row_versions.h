// Which cluster version the stored rows of durable actors, topics and state pools need.
// durable/actors/rows/actor_rows.h has their keys. This links no part of a node, because backups use it.
//
// The rows of topics and state pools hold:
//
//   troupe.topic  state      TopicInfo, with the consumers' cursors
//                 journal    a StoredMessage for each message, and a DeleteTopicRequest for each deletion. Up to 50 of
//                            one append share a row, `0x00 EventList` (durable/actors/rows/journal_rows.h).
//                 data rows  numbered from 0, each about 512 bytes of TopicInfo.Index
//   troupe.state  state      StoredPool; without data rows, its `document` has the JSON
//                 data rows  numbered by a PoolNode's ID times 2^24 plus an index: a bucket of an object as a PoolNode,
//                            or 32 KiB of the JSON of a string, an array or a long key (pool_layout.h)
#ifndef TROUPE_DURABLE_MESSAGING_ROW_VERSIONS_H_
#define TROUPE_DURABLE_MESSAGING_ROW_VERSIONS_H_

#include <cstdint>
#include <string>
#include <string_view>

namespace troupe {

// The lowest cluster version that reads the row correctly. `kind` is the SystemKind of an actor's row.
//   12  an inbox that has overflowed, a message with its own ID, a request with a timeout, an actor that is deleting
//       itself, or a table of tombstones
//   11  it is or may lead to a data row, or holds several messages of a topic, a request in JSON, a new form of
//       schedule or an unfinished deletion
//   10  any other
uint32_t VersionNeededByRow(uint32_t kind, std::string_view key, const std::string& value);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_ROW_VERSIONS_H_
