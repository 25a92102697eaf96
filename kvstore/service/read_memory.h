// The memory of the reads that a node serves for its clients, from before their values are loaded until the transport
// has the response. The transport counts unread responses, so a client that stalls holds none of this.
//
// A read first gets the small values and the sizes of the others, and then reserves what those need. Each step has its
// own budget, so that small reads do not queue behind large ones, and no two reads wait for each other.
#ifndef TROUPE_KVSTORE_SERVICE_READ_MEMORY_H_
#define TROUPE_KVSTORE_SERVICE_READ_MEMORY_H_

#include <cstddef>
#include <utility>

#include "absl/status/statusor.h"
#include "cluster/operators/done.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/host/read_budget.h"

namespace troupe {

// Keeps the reservation until `done` has returned.
template <typename Response>
Done<Response> Holding(ReadReservation reservation, Done<Response> done) {
  return [reservation = std::move(reservation), done = std::move(done)](absl::StatusOr<Response> response) mutable {
    done(std::move(response));
    reservation = nullptr;
  };
}

// The largest value that a get may load.
struct ValueAllowance {
  size_t bytes = 0;
  ReadReservation reservation = nullptr;
};

// The memory of one read's result. Keep it for as long as the result.
struct ResultMemory {
  // For a read by a request that may hold another reservation. Its holder must not wait for a further one.
  bool auxiliary = false;
  ReadReservation reservation = nullptr;
};

// Thread-safe.
class ReadMemory {
 public:
  // `bytes` is StoreBudget::read_bytes.
  explicit ReadMemory(size_t bytes)
      : whole_gets_(bytes / 2),
        medium_gets_(bytes / 2),
        small_batches_(bytes / 2),
        batches_(bytes),
        large_values_(bytes),
        auxiliary_values_(bytes / 2) {}

  // Never waits. While memory is free, a get needs no second step. The limits on calls bound the small values.
  ValueAllowance AllowGet(size_t wanted) const {
    if (wanted <= ReadKeyBatch::kSmallValueBytes) return {wanted};
    if (ReadReservation whole = whole_gets_.TryReserve(wanted)) return {wanted, std::move(whole)};
    if (ReadReservation part = medium_gets_.TryReserve(kMediumValueBytes)) return {kMediumValueBytes, std::move(part)};
    return {ReadKeyBatch::kSmallValueBytes};
  }

  // What the first step of a batch may take.
  static size_t BytesOfBatch(size_t keys, size_t request_bytes) {
    return keys * (ReadKeyBatch::kSmallValueBytes + kOverheadPerKey) + kCopiesOfRequest * request_bytes;
  }
  const ReadBudget& ForBatch(size_t bytes) const { return bytes <= kSmallBatchBytes ? small_batches_ : batches_; }
  const ReadBudget& large_values() const { return large_values_; }
  const ReadBudget& auxiliary_values() const { return auxiliary_values_; }

 private:
  static constexpr size_t kMediumValueBytes = 64 << 10;
  static constexpr size_t kSmallBatchBytes = 256 << 10;
  static constexpr size_t kOverheadPerKey = 1 << 10;
  static constexpr size_t kCopiesOfRequest = 4;

  const ReadBudget whole_gets_;
  const ReadBudget medium_gets_;
  const ReadBudget small_batches_;
  const ReadBudget batches_;
  const ReadBudget large_values_;
  const ReadBudget auxiliary_values_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_READ_MEMORY_H_
