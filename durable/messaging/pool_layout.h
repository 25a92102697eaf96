// How a state pool's document is spread over data rows. It is a tree of PoolNodes, whose root is in the actor's state.
//
// - A small value is inside its parent.
// - A large string or array is cut into rows of its own.
// - A large object is a hash table with a row for each bucket. It grows and shrinks by linear hashing, a few buckets at
//   a time, and a key's bucket follows from the number of buckets.
//
// So a path costs one small row for each large object on it, whatever the size of the document. Each node knows its
// size as JSON. Rows are named by their node's ID, which is never reused, so a subtree is removed by unlinking it.
//
// An active pool caches up to 4 MiB of the rows that were read, within the actors' share of --memory. After an update,
// a watcher loads only the rows that changed.
//
// Read next: pool_reader.h, pool_tree.h, pool_garbage.h.
#ifndef TROUPE_DURABLE_MESSAGING_POOL_LAYOUT_H_
#define TROUPE_DURABLE_MESSAGING_POOL_LAYOUT_H_

#include <cstddef>
#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe {

using PoolNode = internal::v1::PoolNode;

// The largest value that can be read or watched, as compact JSON.
inline constexpr size_t kMaxPoolReadBytes = 2 << 20;
// A longer key is replaced by its digest. This number and the functions below are part of the stored format.
inline constexpr size_t kMaxPlainKeyBytes = 256;

std::string StoredPoolKey(const std::string& key);
uint64_t HashOfMember(uint64_t object_id, const std::string& stored_key);
uint32_t BucketOfHash(uint64_t hash, uint32_t buckets);
inline uint64_t PoolRowOf(const PoolNode& node, uint32_t index) { return node.id() << 24 | index; }

inline bool IsPoolObject(const PoolNode& node) { return node.json().empty() && node.text() == PoolNode::NONE; }
inline uint64_t JsonBytesOf(const PoolNode& node) { return node.json().empty() ? node.bytes() : node.json().size(); }
inline uint64_t JsonBytesOf(const internal::v1::StoredPool& pool) {
  return pool.has_root() ? pool.root().bytes() : pool.document().size();
}

// Whether the key is in `name`. Pools that release 0.4 has stored may have an empty name beside a short key.
inline bool HasLongKey(const PoolNode& member) { return JsonBytesOf(member.name()) > 0; }
// Where a key is or would be among the members of a bucket, or of an object without rows.
int PositionOfMember(const PoolNode& holder, const std::string& stored_key);
// With quotes and escapes.
std::string QuotedPoolKey(const std::string& key);
absl::Status DamagedPoolError();

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_POOL_LAYOUT_H_
