// Makes a small store look like a large one, which has many table files and opens most of them on demand.
#ifndef TROUPE_KVSTORE_STORAGE_TESTING_TABLE_FILES_H_
#define TROUPE_KVSTORE_STORAGE_TESTING_TABLE_FILES_H_

#include <rocksdb/db.h>
#include <rocksdb/env.h>

#include <cstdint>
#include <string>
#include <vector>

namespace troupe {

// Rewrites the tables above `level`, and those in it, into tables of about `table_bytes` in that level. Returns their
// paths in key order.
std::vector<std::string> SplitTables(rocksdb::DB& db, uint64_t table_bytes, int level = 6);

// The same for a state store that is closed.
std::vector<std::string> SplitStateTables(rocksdb::Env* env, const std::string& directory, uint64_t table_bytes);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_TESTING_TABLE_FILES_H_
