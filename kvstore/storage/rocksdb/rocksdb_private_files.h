// Keeps the stores' files from other local users, whatever the umask and the mode of the data directory.
#ifndef TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_PRIVATE_FILES_H_
#define TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_PRIVATE_FILES_H_

#include <rocksdb/env.h>

namespace troupe {

// The machine's file system, on which new files get the mode 0600. Existing files keep theirs.
rocksdb::Env& PrivateFilesEnv();

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_ROCKSDB_ROCKSDB_PRIVATE_FILES_H_
