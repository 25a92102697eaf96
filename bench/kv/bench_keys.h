// The calls, keys and values of the key-value benchmarks, so that all stores get the same.
#ifndef TROUPE_BENCH_KV_BENCH_KEYS_H_
#define TROUPE_BENCH_KV_BENCH_KEYS_H_

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/random.h"

namespace troupe {

enum class CallKind {
  kEcho,  // PeerService.Identify, the least work that a call to a node can be
  kGet,   // for kPlainKeys, unless other keys are given
  kSet,
  kWriteBatch,        // kBatchKeys of them, each written independently
  kMostlyGet,         // 95% gets and 5% sets of kMillionKeys, mostly of a few popular ones (YCSB B)
  kListOfKeys,        // kListedKeys of the given keys, with a common prefix
  kSwap,              // a transaction that compares the version of the caller's own key, and writes it
  kTransfer,          // the same with two keys in different shards
  kTransferTag,       // the same with two keys that share a {tag}
  kRandomTransfer,    // the same with two of the caller's keys, drawn for each call; not in LoadGenerator
  kHotTransfer,       // a transaction that increments two of kHotKeys, which all callers share
  kBatchGet,          // kKeysPerRead of kPlainKeys
  kAtomicGet,         // the same at one point in time
  kSetWithSnapshots,  // kSet, while a hundred keys are scanned from a snapshot of the cluster every 2 s

  // Only in etcd's API.
  kSwapOrGet,    // kSwap, which reads the key if the comparison fails, as Kubernetes does
  kListInPages,  // all given keys, once, however long that takes
};
inline constexpr int kBatchKeys = 100;
inline constexpr int kHotKeys = 10;
inline constexpr int kKeysPerRead = 10;

// Whether each caller compares and writes keys of its own.
inline bool IsSwap(CallKind kind) {
  return kind == CallKind::kSwap || kind == CallKind::kSwapOrGet || kind == CallKind::kTransfer ||
         kind == CallKind::kTransferTag || kind == CallKind::kRandomTransfer;
}

struct SwappedKey {
  std::string key;
  uint64_t version = 0;  // from its last write
};
using SwappedKeys = std::vector<SwappedKey>;

// New keys for one caller of such a kind, in a cluster of so many shards; 0 for the default.
SwappedKeys NewSwappedKeys(CallKind kind, int shards = 0);
// Those of a caller's keys that its next call swaps: two at random, if it has more. With one random pair for each
// caller, the fast pairs within a shard would make most of the calls.
std::span<SwappedKey> DrawSwappedKeys(SwappedKeys& keys, Random& random);

inline constexpr size_t kSmallValueBytes = 100;

// The keys key_of(begin) to key_of(end - 1), and the size of their values.
struct BenchKeys {
  std::string (*key_of)(uint64_t);
  uint64_t begin;
  uint64_t end;
  size_t value_bytes = kSmallValueBytes;

  bool operator==(const BenchKeys&) const = default;

  std::string Draw(Random& random) const { return key_of(begin + random.Below(end - begin)); }
  // How many of them one request writes to fill a store.
  size_t PerFillRequest() const { return 100'000 / value_bytes; }
};

std::string PlainKey(uint64_t number);   // bench:0000012345
std::string BigKey(uint64_t number);     // big:0012345
std::string TaggedKey(uint64_t number);  // tag:{0123}45

inline constexpr BenchKeys kPlainKeys = {PlainKey, 0, 100'000};
inline constexpr BenchKeys kMillionKeys = {BigKey, 0, 1'000'000};
inline constexpr BenchKeys kTaggedKeys = {TaggedKey, 0, 100'000};

// A closed loop of calls.
struct CallPlan {
  CallKind kind;
  int callers;
  BenchKeys keys = kPlainKeys;  // for kGet, kSet, kListOfKeys and kListInPages
};

// One of kMillionKeys, of which a few are drawn most of the time, as in YCSB.
std::string DrawPopularKey(Random& random);

// A prefix of a hundred keys. With kTaggedKeys, it ends with their complete {tag}.
std::string DrawListPrefix(const BenchKeys& keys, Random& random);
inline constexpr int kListedKeys = 20;
// Fails unless a listing has returned kListedKeys.
absl::Status CheckListed(size_t keys);
// Fails unless a compare-and-swap has succeeded, as it must on a key with a single writer.
absl::Status CheckSwapped(bool succeeded);

// A prefix of 6 bytes that this process has not used before.
std::string UnusedPrefix();
// Appends the number in 10 digits.
std::string NumberedKey(std::string_view prefix, uint64_t number);

// Less than 1 MiB of bytes that do not compress. They are valid for as long as the process runs.
std::string_view DrawValue(Random& random, size_t bytes = kSmallValueBytes);

}  // namespace troupe

#endif  // TROUPE_BENCH_KV_BENCH_KEYS_H_
