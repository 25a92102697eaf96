#include "kvstore/service/request_identity.h"

#include <xxhash.h>

#include <array>
#include <cstdint>
#include <string_view>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

absl::Status CheckRequestId(const kv::v1::RequestId& id) {
  if (id.client().size() != sizeof(ClientId)) {
    return absl::InvalidArgumentError(
        absl::StrCat("request_id.client has ", id.client().size(), " bytes, and must have ", sizeof(ClientId)));
  }
  if (id.first_unacked() == 0 || id.first_unacked() > id.sequence()) {
    return absl::InvalidArgumentError("request_id's sequence must be at least 1, and not below first_unacked");
  }
  if (id.sequence() - id.first_unacked() >= RequestId::kWindow) {
    return absl::InvalidArgumentError(absl::StrCat(
        "write ", id.sequence(), " of this client comes too early: it still waits for the answer of write ",
        id.first_unacked(), ", and at most ", RequestId::kWindow, " may be in flight"));
  }
  return absl::OkStatus();
}

template <typename... Fields>
uint64_t HashNumbers(uint64_t seed, Fields... fields) {
  const std::array<uint64_t, sizeof...(fields)> numbers = {static_cast<uint64_t>(fields)...};
  return XXH3_64bits_withSeed(numbers.data(), sizeof(numbers), seed);
}

uint64_t HashBytes(uint64_t seed, std::string_view bytes) {
  return XXH3_64bits_withSeed(bytes.data(), bytes.size(), seed);
}

// Fingerprints are stored, and a retry may come through a node of the next release. So a new field may change the hash
// only of the writes that use it. The binding does not compile until it names that field.
uint64_t HashWrite(uint64_t hash, const WriteKey& write) {
  const auto& [key, value, condition, add, return_previous, ttl_ms, keeps_value, restored_version, initial_ttl_ms, kind,
               lease, stamped, step, hashed_bytes] = write;
  hash = HashNumbers(hash, value.has_value(), condition.kind, condition.version, add.has_value(), add.value_or(0),
                     return_previous, ttl_ms, keeps_value, restored_version, initial_ttl_ms, kind, lease, stamped,
                     step.role, step.action, step.relation, hashed_bytes);
  if (step.as_numbers) hash = HashNumbers(hash, step.as_numbers);
  hash = HashBytes(hash, key);
  hash = HashBytes(hash, condition.value);
  return value.has_value() ? HashBytes(hash, *value) : hash;
}

}  // namespace

absl::Status IdentifyWrite(const kv::v1::RequestId* id, WriteKeys& request) {
  if (id == nullptr) return absl::OkStatus();
  if (absl::Status valid = CheckRequestId(*id); !valid.ok()) return valid;
  uint64_t hash = HashNumbers(/*seed=*/0, id->nonce(), request.all_or_none);
  for (const WriteKey& write : request.writes) hash = HashWrite(hash, write);
  request.id = {DecodeClientId(id->client()), id->sequence(), id->first_unacked(), Fingerprint::OfHash(hash)};
  return absl::OkStatus();
}

}  // namespace troupe
