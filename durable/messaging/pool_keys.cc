#include "durable/messaging/pool_keys.h"

#include <algorithm>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "durable/messaging/pool_reader.h"
#include "durable/messaging/pool_tree.h"

namespace troupe {
namespace {

constexpr uint32_t kDefaultListedKeys = 1000;
constexpr uint32_t kMaxListedKeys = 10'000;
// A page ends with the key that exceeds this.
constexpr size_t kMaxListedKeyBytes = 128 << 10;
// A turn must name its rows before it knows how many keys they have.
constexpr uint32_t kAssumedKeysInBucket = 8;
constexpr uint32_t kMaxListedBuckets = 256;
constexpr size_t kMaxListingPositions = 32;

// The next rank, by the object's ID.
using KeyListingPositions = std::map<uint64_t, uint64_t>;

std::optional<KeyListingPositions> ParseKeysToken(const std::string& token) {
  KeyListingPositions positions;
  for (const absl::string_view part : absl::StrSplit(token, '_', absl::SkipEmpty())) {
    const std::pair<absl::string_view, absl::string_view> numbers = absl::StrSplit(part, absl::MaxSplits('.', 1));
    uint64_t id = 0;
    if (positions.size() == kMaxListingPositions || !absl::SimpleAtoi(numbers.first, &id) ||
        !absl::SimpleAtoi(numbers.second, &positions[id])) {
      return std::nullopt;
    }
  }
  return positions;
}

uint64_t ReversedBits(uint64_t bits) {
  uint64_t reversed = 0;
  for (int i = 0; i < 64; ++i, bits >>= 1) reversed = reversed << 1 | (bits & 1);
  return reversed;
}

uint64_t RankOfMember(uint64_t object_id, const PoolNode& member) {
  return ReversedBits(HashOfMember(object_id, member.key()));
}

// 0 after the last bucket.
uint64_t RankAfterBucket(uint32_t bucket, uint32_t buckets) {
  const uint32_t range = std::bit_ceil(buckets);
  const bool is_split = (bucket | range / 2) < buckets;
  const int hash_bits = std::countr_zero(is_split ? range : range / 2);
  return (ReversedBits(bucket) | UINT64_MAX >> hash_bits) + 1;
}

// Adds keys to the page. Returns the rank at which the next one begins, or 0 if this is the last.
absl::StatusOr<uint64_t> FillKeyPage(const PoolNode& object, const KeyListingPositions& positions, uint32_t limit,
                                     durable::TurnRows& rows, messaging::v1::ListStateKeysResponse& page) {
  std::vector<std::pair<uint64_t, const PoolNode*>> ranked;
  const auto add_unlisted = [&](const PoolNode& holder) {
    for (const PoolNode& member : holder.members()) {
      const auto passed = [&](const auto& position) { return RankOfMember(position.first, member) < position.second; };
      if (std::ranges::none_of(positions, passed)) ranked.emplace_back(RankOfMember(object.id(), member), &member);
    }
  };
  add_unlisted(object);
  uint64_t next = object.rows() == 0 ? 0 : positions.at(object.id());
  std::vector<PoolNode> buckets(std::min({object.rows(), limit / kAssumedKeysInBucket + 1, kMaxListedBuckets}));
  for (PoolNode& bucket : buckets) {
    const uint32_t index = BucketOfHash(ReversedBits(next), object.rows());
    if (!bucket.ParseFromString(rows.Get(PoolRowOf(object, index)))) return DamagedPoolError();
    add_unlisted(bucket);
    next = RankAfterBucket(index, object.rows());
    if (next == 0) break;
  }
  std::ranges::sort(ranked);
  for (size_t i = 0, bytes = 0; i < ranked.size(); ++i) {
    const auto [rank, member] = ranked[i];
    // No position lies between keys with the same hash.
    if ((i >= limit || bytes >= kMaxListedKeyBytes) && rank != ranked[i - 1].first) return rank;
    bytes += member->key().size() + JsonBytesOf(member->name());
    std::string key = KeyOfMember(*member, rows);
    if (!rows.lacking() && StoredPoolKey(key) != member->key()) return DamagedPoolError();
    page.add_keys(std::move(key));
  }
  return next;
}

}  // namespace

absl::StatusOr<messaging::v1::ListStateKeysResponse> ListPoolKeys(const internal::v1::StoredPool& pool,
                                                                  const messaging::v1::ListStateKeysRequest& request,
                                                                  durable::TurnRows& rows) {
  if (absl::Status valid = CheckJsonPath(request.path()); !valid.ok()) return valid;
  std::optional<KeyListingPositions> positions = ParseKeysToken(request.page_token());
  if (!positions.has_value()) return absl::InvalidArgumentError("the page token is not from a listing of keys");
  internal::v1::StoredPool parsed;
  parsed.set_document(pool.document());
  PoolTree without_rows(parsed, rows);
  PoolNode bucket;
  const absl::StatusOr<const PoolNode*> found =
      FindPoolNode(pool.has_root() ? pool.root() : without_rows.root(), request.path(), rows, bucket);
  if (!found.ok()) return found.status();
  messaging::v1::ListStateKeysResponse page;
  page.set_version(pool.version());
  if (*found == nullptr) return page;
  const PoolNode& object = **found;
  if (!IsPoolObject(object))
    return absl::FailedPreconditionError("the value at this path is not an object, so it has no keys");

  uint64_t& position = (*positions)[object.id()];
  if (positions->size() > kMaxListingPositions) {
    return absl::AbortedError("the object was replaced too often during the listing: start again with larger pages");
  }
  const uint32_t limit = request.page_size() == 0 ? kDefaultListedKeys : std::min(request.page_size(), kMaxListedKeys);
  const absl::StatusOr<uint64_t> next = FillKeyPage(object, *positions, limit, rows, page);
  if (!next.ok()) return next.status();
  position = *next;
  if (position != 0) page.set_next_page_token(absl::StrJoin(*positions, "_", absl::PairFormatter(".")));
  std::sort(page.mutable_keys()->begin(), page.mutable_keys()->end());
  return page;
}

}  // namespace troupe
