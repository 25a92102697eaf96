#include "kvstore/storage/testing/table_files.h"

#include <glog/logging.h>

#include "kvstore/storage/rocksdb/rocksdb_state_store.h"

namespace troupe {

std::vector<std::string> SplitTables(rocksdb::DB& db, uint64_t table_bytes, int level) {
  CHECK(db.Flush({}).ok());
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  std::vector<std::string> inputs, outputs;
  for (const rocksdb::LiveFileMetaData& file : files) {
    if (file.level <= level) inputs.push_back(file.name);
  }
  rocksdb::CompactionOptions options;
  options.compression = rocksdb::kNoCompression;
  options.output_file_size_limit = table_bytes;
  const rocksdb::Status status = db.CompactFiles(options, inputs, level, /*output_path_id=*/-1, &outputs);
  CHECK(status.ok()) << status.ToString();
  return outputs;
}

std::vector<std::string> SplitStateTables(rocksdb::Env* env, const std::string& directory, uint64_t table_bytes) {
  const auto store = RocksDbStateStore::Open(directory, env, /*owner=*/"", OpenMode::kCompactionPaused);
  CHECK(store.ok()) << store.status();
  return SplitTables((**store).db(), table_bytes);
}

}  // namespace troupe
