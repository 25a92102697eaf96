// Reads the keys of one bucket from a view.
#ifndef TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_
#define TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/content_hash.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// Reads a part of one bucket, as Read does. `next` is empty at the bucket's end.
absl::StatusOr<StateView::Piece> ReadBucket(StateView& view, int bucket, const std::string& from, size_t max_bytes);
absl::StatusOr<ContentHash> HashBucket(StateView& view, int bucket);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_
