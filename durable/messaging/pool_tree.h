// Changes the document of a state pool during one turn. It loads the buckets that the changes touch, and Store writes
// those that differ. A row that the turn lacks looks like an empty bucket.
#ifndef TROUPE_DURABLE_MESSAGING_POOL_TREE_H_
#define TROUPE_DURABLE_MESSAGING_POOL_TREE_H_

#include <cstdint>
#include <map>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/turn_rows.h"
#include "durable/messaging/pool_layout.h"

namespace troupe {

class PoolTree {
 public:
  // The objects from the root to the one that is changed.
  using Trail = std::vector<PoolNode*>;

  // Unless Store succeeds, the changes to `pool` must be undone.
  PoolTree(internal::v1::StoredPool& pool, durable::TurnRows& rows);

  PoolNode& root() { return *pool_.mutable_root(); }
  bool lacks_rows() const { return rows_.lacking(); }
  // Null if the object has no such member.
  PoolNode* Find(PoolNode& object, const std::string& key);
  // These change a member of the trail's last object.
  PoolNode& Set(const Trail& trail, const std::string& key, const nlohmann::json& value);
  void Remove(const Trail& trail, const std::string& key);
  void SetRoot(const nlohmann::json& object);

  // Spreads a large document over rows. Pools that were stored before cluster version 11 have up to 512 KiB in the
  // state, and get their rows here, with their first update.
  absl::Status Store();

 private:
  struct Bucket {
    PoolNode holder;
    // As it was read.
    std::string stored;
    uint64_t stored_weight = 0;
  };

  // The bucket for a key, or the object itself if it has no rows.
  PoolNode& HolderOf(PoolNode& object, const std::string& stored_key);
  PoolNode& LoadBucket(const PoolNode& object, uint32_t index);
  // Frees the rows of a subtree: at once if they are few, and otherwise as garbage.
  void Release(const PoolNode& node);

  // These decide, from the leaves up, what has rows, and write them.
  void Settle(PoolNode& node);
  void SettleText(PoolNode& node);
  void Rehash(PoolNode& object, uint32_t buckets);

  internal::v1::StoredPool& pool_;
  durable::TurnRows& rows_;
  const bool had_rows_;
  std::map<uint64_t, Bucket> buckets_;  // by row
  uint32_t released_rows_ = 0;
  absl::Status status_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_POOL_TREE_H_
