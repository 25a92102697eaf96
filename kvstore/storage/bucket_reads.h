// Reads users' keys from a view for a backup, in any row layout.
#ifndef TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_
#define TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"
#include "kvstore/storage/state_store.h"

namespace troupe {

// As StateView::Read, but only users' keys. `from` is empty at the beginning, and `next` after the last key.
absl::StatusOr<StateView::Piece> ReadUserKeys(StateView& view, const std::string& from, size_t max_bytes);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_BUCKET_READS_H_
