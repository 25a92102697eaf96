// The accounts that writes are charged to while a shard is paced for a follower (leadership/catch_up_pacer.h).
//
// Urgent writes have an account of their own. All others share one, in the order of their arrival. A large write may
// overdraw that for seconds, so each class of smaller writes also has a reserve, which it uses meanwhile. What a
// reserve pays for is charged to the shared account too, so reserves do not raise the rate of writes.
#ifndef TROUPE_KVSTORE_REPLICA_WRITES_WRITE_BYTES_H_
#define TROUPE_KVSTORE_REPLICA_WRITES_WRITE_BYTES_H_

#include <array>
#include <cstddef>
#include <cstdint>

namespace troupe::replica {

enum class WriteClass : uint8_t {
  kTiny,
  kSmall,
  kMedium,
  kKeyspace,  // an etcd keyspace's commit that is not urgent. It does not queue, so it needs a reserve to get its turn.
  kLarge,     // has no reserve, and gets what the reserves leave
  kUrgent,
};

struct WriteBytes {
  static constexpr size_t kReserves = static_cast<size_t>(WriteClass::kLarge);

  int64_t ordinary = 0;
  int64_t urgent = 0;
  std::array<int64_t, kReserves> reserves = {};  // by WriteClass

  static constexpr WriteBytes Unlimited() {
    return {INT64_MAX, INT64_MAX, {INT64_MAX, INT64_MAX, INT64_MAX, INT64_MAX}};
  }
  // Each account's part of this much credit. The reserves leave three eighths, so large writes never starve.
  static constexpr WriteBytes SharesOf(int64_t bytes) {
    return {bytes, bytes / 2, {bytes / 8, bytes / 8, bytes / 8, bytes / 4}};
  }
};

// Applies `combine` to each account.
template <typename Combine>
constexpr WriteBytes CombineAccounts(const WriteBytes& a, const WriteBytes& b, Combine combine) {
  WriteBytes result{combine(a.ordinary, b.ordinary), combine(a.urgent, b.urgent)};
  for (size_t i = 0; i < WriteBytes::kReserves; ++i) result.reserves[i] = combine(a.reserves[i], b.reserves[i]);
  return result;
}

// Whether `allowance` has credit left for a write of this class. The write may be larger than that credit.
constexpr bool HasCredit(WriteClass kind, const WriteBytes& used, const WriteBytes& allowance) {
  if (kind == WriteClass::kUrgent) return used.urgent < allowance.urgent;
  const auto reserve = static_cast<size_t>(kind);
  return used.ordinary < allowance.ordinary ||
         (reserve < WriteBytes::kReserves && used.reserves[reserve] < allowance.reserves[reserve]);
}

// Adds a write that HasCredit to `used`.
constexpr void Charge(WriteClass kind, size_t bytes, WriteBytes& used, const WriteBytes& allowance) {
  const bool urgent = kind == WriteClass::kUrgent;
  if (!urgent && used.ordinary >= allowance.ordinary)
    used.reserves[static_cast<size_t>(kind)] += static_cast<int64_t>(bytes);
  (urgent ? used.urgent : used.ordinary) += static_cast<int64_t>(bytes);
}

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_WRITES_WRITE_BYTES_H_
