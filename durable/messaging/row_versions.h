// Which cluster version the stored rows of durable actors, topics and state pools need. durable/actors/actor_rows.h has
// their keys. This links no part of a node, because backups use it.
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
