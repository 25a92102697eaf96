// Reading a shard's changes, which is what watches are built on. history.h says how they are stored.
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_CHANGES_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_CHANGES_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvstore/keyspace/record.h"

namespace troupe {

struct KeyChange {
  enum class Type : uint8_t { kPut, kDelete, kExpire };  // the numbers are stored

  Type type = Type::kPut;
  std::string key = {};
  std::string value = {};
  uint64_t version = 0;  // that of the key; for a removal, the shard's revision
  uint64_t lease = 0;
  uint64_t position = 0;       // numbers the shard's changes, without gaps
  bool txn_continues = false;  // the shard's next change was committed atomically with this one

  bool operator==(const KeyChange&) const = default;
};

// One key, or all keys with a prefix. The default matches every key.
struct KeyFilter {
  std::string key = {};
  bool is_prefix = true;

  bool Matches(std::string_view other) const { return is_prefix ? other.starts_with(key) : other == key; }
  bool operator==(const KeyFilter&) const = default;
};

// Holds whole transactions, and is smaller than 4 MiB.
struct ChangePage {
  std::vector<KeyChange> changes = {};  // those that match, after ReadChanges::after and up to `position`
  uint64_t position = 0;
  bool more = false;  // the shard had later changes already
  // Only with `loaded_through`: the next keys as they were at `position`. They come after `changes`.
  std::vector<KeyRecord> initial = {};
  bool initial_complete = false;
};

// After so many bytes of changes, a waiting ReadChanges is answered even without a match. Otherwise the position that
// its caller knows could be trimmed while it waits.
inline constexpr size_t kMaxUnreportedBytes = 1 << 20;

// Asks the leader for changes. A page whose position has not advanced was confirmed by a
// quorum, so an isolated leader cannot appear current.
// Errors: kOutOfRange, the history does not reach back to `after`; kUnavailable and kResourceExhausted, retry.
struct ReadChanges {
  using Result = ChangePage;
  KeyFilter filter = {};
  // A position of an earlier page. With 0 the page has no changes, and its position is linearizable.
  uint64_t after = 0;
  // Pages through the existing keys as well. The caller has those up to this one, which is empty at first, and gets
  // changes only for them. So each page leaves it with the state at that page's position, and no view needs holding.
  std::optional<std::string> loaded_through = std::nullopt;
  // Waits for a matching change at most about so long, and always answers before the deadline. Not while loading.
  uint64_t wait_ms = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_CHANGES_H_
