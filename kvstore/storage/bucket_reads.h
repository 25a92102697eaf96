// Reads users' keys from a view for a backup, in any row layout: all of them in one pass, or those of one bucket.
#ifndef TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_
#define TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/record.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// As StateView::Read, but only users' keys. `from` is empty at the beginning, and `next` after the last key.
absl::StatusOr<StateView::Piece> ReadUserKeys(StateView& view, const std::string& from, size_t max_bytes);

struct BucketPage {
  std::vector<KeyRecord> records;  // ascending; may be empty although `more` is set
  std::string last_key;            // the next page begins after it; may be another bucket's key
  bool more = false;
};

// Reads the keys of a bucket that follow `after`. Ordered rows have to be filtered, so `max_bytes` limits the rows that
// are examined, whichever bucket they belong to.
absl::StatusOr<BucketPage> ReadBucket(StateView& view, int bucket, std::string_view after, size_t max_bytes);

// Returns no hash if the bucket has ordered rows, and is not complete after about `max_filtered_bytes` of rows.
absl::StatusOr<std::optional<ContentHash>> HashBucket(StateView& view, int bucket,
                                                      size_t max_filtered_bytes = 64 << 20);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_
