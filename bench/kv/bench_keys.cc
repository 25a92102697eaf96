#include "bench/kv/bench_keys.h"

#include <atomic>
#include <cmath>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "kvstore/keyspace/shard_map.h"

namespace troupe {
namespace {

constexpr size_t kValuePoolBytes = 1 << 20;
constexpr size_t kRandomTransferKeys = 32;
// What a cluster starts with by default. Keys in two of these shards stay apart through splits.
constexpr int kShardsOfCluster = 3;

// Draws 0 most often, then 1, and so on, as YCSB does. Source: Gray et al., Quickly Generating Billion-Record Synthetic
// Databases, SIGMOD 1994, section 3.2.
class Zipf {
 public:
  explicit Zipf(uint64_t numbers) : numbers_(static_cast<double>(numbers)) {
    double zeta = 0;
    for (uint64_t i = 1; i <= numbers; ++i) zeta += std::pow(1 / static_cast<double>(i), kTheta);
    zeta_ = zeta;
    const double zeta_2 = 1 + std::pow(0.5, kTheta);
    eta_ = (1 - std::pow(2 / numbers_, 1 - kTheta)) / (1 - zeta_2 / zeta);
  }

  uint64_t Draw(Random& random) const {
    const double u = static_cast<double>(random.Below(1 << 30)) / (1 << 30);
    if (u * zeta_ < 1) return 0;
    if (u * zeta_ < 1 + std::pow(0.5, kTheta)) return 1;
    return static_cast<uint64_t>((numbers_ - 1) * std::pow(eta_ * u - eta_ + 1, 1 / (1 - kTheta)));
  }

 private:
  static constexpr double kTheta = 0.99;
  const double numbers_;
  double zeta_ = 0, eta_ = 0;
};

std::string MakeValuePool() {
  Random random(1);
  std::string pool(kValuePoolBytes, '\0');
  for (char& byte : pool) byte = static_cast<char>(random.Below(256));
  return pool;
}

}  // namespace

std::string PlainKey(uint64_t number) { return NumberedKey("bench:", number); }
std::string BigKey(uint64_t number) { return absl::StrFormat("big:%07d", number); }
std::string TaggedKey(uint64_t number) { return absl::StrFormat("tag:{%04d}%02d", number / 100, number % 100); }

std::string DrawPopularKey(Random& random) {
  static const Zipf zipf(kMillionKeys.end);
  // The popular keys must not be neighbours.
  return BigKey(zipf.Draw(random) * 7919 % kMillionKeys.end);
}

std::string DrawListPrefix(const BenchKeys& keys, Random& random) {
  std::string key = keys.Draw(random);
  key.resize(key.size() - 2);
  return key;
}

absl::Status CheckListed(size_t keys) {
  if (keys == kListedKeys) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat("a listing returned ", keys, " keys instead of ", kListedKeys));
}

absl::Status CheckSwapped(bool succeeded) {
  return succeeded ? absl::OkStatus() : absl::DataLossError("a key does not have the version of its last write");
}

SwappedKeys NewSwappedKeys(CallKind kind, int shards) {
  const std::string prefix = kind == CallKind::kTransferTag ? absl::StrCat("{", UnusedPrefix(), "}") : UnusedPrefix();
  if (kind == CallKind::kRandomTransfer) {
    SwappedKeys keys(kRandomTransferKeys);
    for (size_t i = 0; i < keys.size(); ++i) keys[i].key = NumberedKey(prefix, i);
    return keys;
  }
  const std::string first = NumberedKey(prefix, 0);
  if (kind == CallKind::kSwap || kind == CallKind::kSwapOrGet) return {{first}};
  const ShardMap map = ShardMap::Founding(shards > 0 ? shards : kShardsOfCluster);
  const bool apart = kind == CallKind::kTransfer && shards != 1;
  uint64_t second = 1;
  while (apart && map.ShardOf(NumberedKey(prefix, second)) == map.ShardOf(first)) ++second;
  return {{first}, {NumberedKey(prefix, second)}};
}

std::span<SwappedKey> DrawSwappedKeys(SwappedKeys& keys, Random& random) {
  if (keys.size() <= 2) return keys;
  for (size_t i = 0; i < 2; ++i) std::swap(keys[i], keys[i + random.Below(keys.size() - i)]);
  return std::span(keys).first(2);
}

std::string UnusedPrefix() {
  static std::atomic<int> used = 0;
  return absl::StrFormat("%05d:", used++);
}

std::string NumberedKey(std::string_view prefix, uint64_t number) {
  return absl::StrCat(std::string(prefix), absl::Dec(number, absl::kZeroPad10));
}

std::string_view DrawValue(Random& random, size_t bytes) {
  static const std::string pool = MakeValuePool();
  return std::string_view(pool).substr(random.Below(kValuePoolBytes - bytes), bytes);
}

}  // namespace troupe
