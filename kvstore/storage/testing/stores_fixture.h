// A test with both RocksDB stores of a single node that has one shard, on a file system in memory.
#ifndef TROUPE_KVSTORE_STORAGE_TESTING_STORES_FIXTURE_H_
#define TROUPE_KVSTORE_STORAGE_TESTING_STORES_FIXTURE_H_

#include <glog/logging.h>

#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "actor/base/random.h"
#include "gtest/gtest.h"
#include "kvstore/storage/restore.h"
#include "kvstore/storage/rocksdb/rocksdb_stores.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe {

class StoresFixture : public testing::Test {
 protected:
  static constexpr StateId kState{1};  // that of shard 0
  static constexpr auto kDisk = StateStore::ReadFrom::kDisk;

  StoresFixture() {
    CHECK(Reopen().ok());
    CHECK(FoundCopies(/*shards=*/1, *stores_.logs).ok());
  }

  void Close() { stores_ = {}; }
  absl::Status Reopen() {
    Close();
    absl::StatusOr<Stores> stores = OpenStores({.env = env_.get(), .pause_compaction = true});
    if (!stores.ok()) return stores.status();
    stores_ = *std::move(stores);
    return absl::OkStatus();
  }

  static AppliedPoint At(uint64_t index) { return {{raft::LogIndex(index), raft::Term(1), {}}, index}; }

  // Waits for a flush if the store is behind.
  void Apply(const StateChange& change, StateId state = kState) {
    absl::Status status;
    while (absl::IsUnavailable(status = stores_.states->Apply(state, change))) CHECK(stores_.states->Flush().ok());
    CHECK(status.ok()) << status;
  }

  void WriteLog(const LogWrite& write) { CHECK(stores_.logs->Write({&write}, /*sync=*/true).ok()); }
  void Append(uint64_t index, std::string data) {
    WriteLog({.append = {std::make_shared<raft::Entry>(
                  raft::Entry{.index = raft::LogIndex(index), .term = raft::Term(1), .data = std::move(data)})}});
  }
  void TruncateLog(uint64_t index) {
    raft::LogPoint point = stores_.logs->Copies().at(0).start;
    point.index = raft::LogIndex(index);
    point.term = raft::Term(1);
    WriteLog({.compact = point});
  }

  // Bytes that do not compress.
  std::string RandomBytes(size_t size) {
    std::string bytes(size, 0);
    for (char& byte : bytes) byte = static_cast<char>(random_.Next());
    return bytes;
  }

  Random random_{1};
  const std::shared_ptr<ForgetfulFileSystem> files_ = std::make_shared<ForgetfulFileSystem>();
  const std::unique_ptr<rocksdb::Env> env_ = MachineWith(files_);
  Stores stores_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_TESTING_STORES_FIXTURE_H_
