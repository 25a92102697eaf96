#include "durable/messaging/pool_layout.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <nlohmann/json.hpp>

#include "absl/strings/str_cat.h"

namespace troupe {

std::string StoredPoolKey(const std::string& key) {
  if (key.size() <= kMaxPlainKeyBytes) return key;
  const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
  // No UTF-8 has this byte.
  return absl::StrCat("\xff", absl::Hex(hash.high64, absl::kZeroPad16), absl::Hex(hash.low64, absl::kZeroPad16));
}

uint64_t HashOfMember(uint64_t object_id, const std::string& stored_key) {
  return XXH3_64bits_withSeed(stored_key.data(), stored_key.size(), object_id);
}

uint32_t BucketOfHash(uint64_t hash, uint32_t buckets) {
  const uint32_t range = std::bit_ceil(buckets);
  const auto bucket = static_cast<uint32_t>(hash & (range - 1));
  return bucket < buckets ? bucket : bucket - range / 2;
}

int PositionOfMember(const PoolNode& holder, const std::string& stored_key) {
  const auto& members = holder.members();
  const auto before = [](const PoolNode& member, const std::string& key) { return member.key() < key; };
  return static_cast<int>(std::lower_bound(members.begin(), members.end(), stored_key, before) - members.begin());
}

std::string QuotedPoolKey(const std::string& key) {
  return nlohmann::json(key).dump(-1, ' ', /*ensure_ascii=*/false, nlohmann::json::error_handler_t::replace);
}

absl::Status DamagedPoolError() {
  return absl::DataLossError("a row of the state pool is missing or damaged: replace the value, or restore a backup");
}

}  // namespace troupe
