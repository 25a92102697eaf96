// Reads the buckets of a bbolt file. Whatever the file holds, a visit takes bounded memory and linear time.
//
// Errors, besides those of the input and the visitor: DATA_LOSS for a damaged file, and OUT_OF_RANGE for an entry above
// 16 MiB.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_READER_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_READER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kvstore/etcd/snapshot/bolt_format.h"

namespace troupe::etcd::bolt {

struct Input {
  uint64_t bytes = 0;
  // Returns exactly these bytes, which are within the file.
  std::function<absl::StatusOr<std::string>(uint64_t offset, size_t bytes)> read;
};

absl::Status Damaged(const std::string& detail);

// The size of the database according to its header. `start` needs only the first two pages of the file.
absl::StatusOr<uint64_t> DeclaredBytes(std::string_view start);

class Reader {
 public:
  using Visitor = absl::FunctionRef<absl::Status(std::string_view key, std::string_view value)>;

  static absl::StatusOr<Reader> Open(Input input);

  // Visits the entries from the last key to the first. A missing bucket counts as damage.
  absl::Status VisitBackwards(std::string_view bucket, Visitor visit) const;

 private:
  Reader(Input input, const Meta& meta) : input_(std::move(input)), meta_(meta) {}

  Input input_;
  Meta meta_;
};

}  // namespace troupe::etcd::bolt

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_READER_H_
