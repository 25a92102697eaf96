// Collects rows for one atomic write to the state store.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_BATCH_WRITER_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_BATCH_WRITER_H_

#include <rocksdb/options.h>
#include <rocksdb/write_batch.h>

#include <cstddef>
#include <string_view>

#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/state_row_types.h"

namespace troupe::state_rows {

inline rocksdb::WriteOptions WithoutLog() {
  rocksdb::WriteOptions options;
  options.disableWAL = true;
  options.no_slowdown = true;
  return options;
}

class BatchWriter final : public RowWriter {
 public:
  explicit BatchWriter(size_t reserved_bytes = 0) : batch_(reserved_bytes) {}

  void PutParts(std::string_view key, std::string_view header, std::string_view body) override {
    PutJoined(batch_, key, header, body);
  }
  void Delete(std::string_view key) override { Must(batch_.Delete(key)); }
  void DeleteRange(std::string_view begin, std::string_view end) override { Must(batch_.DeleteRange(begin, end)); }
  rocksdb::WriteBatch* batch() { return &batch_; }

 private:
  rocksdb::WriteBatch batch_;
};

}  // namespace troupe::state_rows

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_BATCH_WRITER_H_
