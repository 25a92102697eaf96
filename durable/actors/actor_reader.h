// Reads the committed rows of durable actors from any node. It activates nothing.
#ifndef TROUPE_DURABLE_ACTORS_ACTOR_READER_H_
#define TROUPE_DURABLE_ACTORS_ACTOR_READER_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "actor/message/task.h"
#include "durable/actors/rows/actor_rows.h"
#include "durable/actors/rows/loaded_actor.h"
#include "durable/actors/turn_context.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/service/key_listing.h"

namespace troupe {

class Router;
struct ResultMemory;

namespace durable {

ScanShard ScanOfActorRows(std::string prefix, std::optional<std::string> after, size_t limit);
std::vector<std::string> KeysOfPage(const ScanResult& page);
absl::Status UnparsableRow(const std::string& key);

// For Router::List: the heads of a type in shard order, from a token on. An empty type stands for all. The filter will
// see the value of each head that holds little or no data.
absl::StatusOr<PageRequest> PageOfHeads(const Router& router, const std::string& type, const std::string& token,
                                        size_t limit);
// Empty after the last page.
absl::StatusOr<std::string> TokenAfterHeads(const Router& router, const Page& page);

// Run these with a TaskRunner. Names must be valid. Each read is linearizable, but several do not form a snapshot.
// kDataLoss means that a row cannot be parsed; the other errors are those of Router. A read for a client passes
// `memory`, and then stays within the node's budget. ReadEvents always does, at least until it returns.
Task<StoredHead> ReadHead(Router& router, std::string actor, Instant deadline, ResultMemory* memory = nullptr);
// kAborted: the actor committed meanwhile. kOutOfRange: its messages and events have more than `max_bytes`.
Task<LoadedActor> LoadActor(Router& router, std::string actor, size_t max_bytes, Instant deadline);
// One page of the inbox, the outbox or the dead letters, given that queue's prefix from ActorKeys. It begins with the
// sequence number `from`, and has at most `limit` messages. Unless it has only one, it has at most 2 MiB and
// `max_bytes`.
Task<std::vector<pb::QueuedMessage>> ReadQueue(Router& router, std::string prefix, uint64_t from, size_t limit,
                                               Instant deadline, ResultMemory* memory = nullptr,
                                               size_t max_bytes = SIZE_MAX);
Task<EventPage> ReadEvents(Router& router, std::string actor, uint64_t from, size_t limit, Instant deadline,
                           ResultMemory* memory = nullptr);
// Saves the read of the head, which alone can tell what has been truncated: the events may begin after `from`, and the
// first ones may be older than the journal's first. It stays within the node's budget until it returns.
Task<std::vector<actor::v1::Event>> ReadStoredEvents(Router& router, std::string actor, uint64_t from, size_t limit,
                                                     Instant deadline, ResultMemory* memory = nullptr);
// Actors that hold data, shard by shard, and ascending within each. An empty type lists all. A page is full unless it
// is the last, or half of the time is used.
Task<ActorNamePage> ListActors(Router& router, std::string type, std::string token, size_t limit, Instant deadline,
                               bool with_reserved_types = true);
// Any of those; empty if there is none.
Task<std::string> FindStoredActor(Router& router, std::string type, Instant deadline);

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_ACTOR_READER_H_
