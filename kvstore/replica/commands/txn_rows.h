// The system rows of SystemKind::kTxn. {TAG} routes to the shard, and ATTEMPT is TxnAttempt::Name.
//
//   i/{TAG}/ATTEMPT   intent, in every shard involved   a ShardIntent: the Lock, and the shard's clock at it
//   d/{TAG}/ATTEMPT   decision, in the home shard       a ShardTxnPart: the Commit
//   f/{TAG}/GROUP     fence, in the home shard          empty; only its version counts, which is 0 if it is missing
#ifndef TROUPE_KVSTORE_REPLICA_COMMANDS_TXN_ROWS_H_
#define TROUPE_KVSTORE_REPLICA_COMMANDS_TXN_ROWS_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kvstore/keyspace/slots.h"
#include "kvstore/keyspace/system_kind.h"
#include "kvstore/replica/commands/requests.h"

namespace troupe {

// One try to commit a transaction. It can commit only while its group's fence at its home has `fence_version`.
struct TxnAttempt {
  ShardId home = 0;
  uint32_t group = 0;
  uint64_t fence_version = 0;
  ClientId random = {};

  // "HOME/GROUP/FENCE_VERSION/RANDOM"
  std::string Name() const;
  static std::optional<TxnAttempt> Parse(std::string_view name);
};

class TxnRows {
 public:
  explicit TxnRows(SlotRange slots) : tag_(TagWithin(slots)) {}

  std::string IntentKey(const std::string& attempt) const { return kIntentRowPrefix + tag_ + "/" + attempt; }
  std::string DecisionKey(const std::string& attempt) const { return "d/" + tag_ + "/" + attempt; }
  std::string FenceKey(uint32_t group) const { return "f/" + tag_ + "/" + std::to_string(group); }

  static bool IsIntent(std::string_view key) { return key.starts_with(kIntentRowPrefix); }
  static bool IsDecision(std::string_view key) { return key.starts_with("d/"); }
  static std::string AttemptIn(const std::string& key) { return key.substr(std::min(key.find('}') + 2, key.size())); }

 private:
  std::string tag_;
};

struct Intent {
  WriteKeys lock;
  uint64_t clock = 0;
  // The earliest expiry among the keys that it shares; 0 for none. From then on its locks count as exclusive: it may
  // still commit on that key, so nobody else may find it expired.
  uint64_t shares_until = 0;
};

// A malformed value decodes to nothing.
std::string EncodeIntent(const Intent& intent);
std::optional<Intent> DecodeIntent(const std::string& value);
std::string EncodeDecision(const TxnPart& commit);
std::optional<TxnPart> DecodeDecision(const std::string& value);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_COMMANDS_TXN_ROWS_H_
