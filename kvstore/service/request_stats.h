// Counts what clients ask of this node, and how that ends.
#ifndef TROUPE_KVSTORE_SERVICE_REQUEST_STATS_H_
#define TROUPE_KVSTORE_SERVICE_REQUEST_STATS_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "absl/status/status.h"
#include "actor/base/histogram.h"
#include "actor/base/time.h"

namespace troupe {

// kSession is for a stream that was rejected as a whole. The calls in a stream count as what they are.
enum class Operation {
  kGet,
  kSet,
  kDelete,
  kIncrement,
  kSetTtl,
  kBatchGet,
  kBatchWrite,
  kList,
  kScan,
  kTxn,
  kDeleteRange,
  kSession
};
inline constexpr size_t kOperations = 12;
// As in "batch_get".
std::string_view NameOf(Operation operation);
// Listings take as long as they are large, so nobody should add them to the times of reads.
enum class Load { kReads, kWrites, kListings };
Load LoadOf(Operation operation);

// Thread-safe; a call costs two additions that many threads share.
class RequestStats {
 public:
  static constexpr size_t kCodes = 17;

  void Count(Operation operation, absl::StatusCode code, Duration took) {
    if (operation == Operation::kGet && code == absl::StatusCode::kOutOfRange) return;  // see KvService::GetUpTo
    const auto which = static_cast<size_t>(operation);
    ends_[which][static_cast<size_t>(code) % kCodes].fetch_add(1, std::memory_order_relaxed);
    micros_[which].Record(static_cast<uint64_t>(absl::ToInt64Microseconds(took)));
  }
  // Counts a call that the RPC server rejected before it reached the service, without a latency. `path` is as in
  // "/troupe.kv.v1.KvService/Set". Other services' methods are ignored.
  void CountRejected(std::string_view path, absl::StatusCode code);

  uint64_t CountOf(Operation operation, absl::StatusCode code) const {
    return ends_[static_cast<size_t>(operation)][static_cast<size_t>(code)].load(std::memory_order_relaxed);
  }
  void AddMicros(Operation operation, CoarseHistogram& to) const { micros_[static_cast<size_t>(operation)].AddTo(to); }
  // The calls that ended otherwise than their callers may expect. "No such key" is an answer, and a wrong request is
  // the caller's own.
  uint64_t Failed() const;

 private:
  std::array<std::array<std::atomic<uint64_t>, kCodes>, kOperations> ends_{};
  std::array<AtomicHistogram, kOperations> micros_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_REQUEST_STATS_H_
