// tests/process/etcd/etcd_migration_test.py checks both directions against etcd itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstring>
#include <map>
#include <vector>

#include "kvstore/etcd/snapshot/snapshot_reader.h"
#include "kvstore/etcd/snapshot/snapshot_writer.h"

namespace troupe::etcd {
namespace {

using ::testing::HasSubstr;
using Values = std::map<std::string, std::string>;

class SnapshotFileTest : public ::testing::Test {
 protected:
  static constexpr uint32_t kPage = bolt::kMinPageBytes;

  // An empty value deletes the key.
  void Change(const std::string& key, const std::string& value) {
    etcdserverpb::KeyValue& change = changes_.emplace_back();
    change.set_key(key);
    change.set_value(value);
    change.set_create_revision(2);
    change.set_mod_revision(2 + std::ssize(changes_) / 3);
    change.set_version(value.empty() ? 0 : 1);
    expected_[key] = value;
    if (value.empty()) expected_.erase(key);
  }

  void AddLeaves(int count) {
    for (int i = 0; i < count; ++i) Change(std::to_string(changes_.size()), std::string(2 * kPage, 'v'));
  }

  void Write(bool with_checksum = true, const LeaseTtls& leases = {{7, 60}}) {
    bolt::Layout layout{.page_bytes = kPage};
    for (int pass = 0; pass < 2; ++pass) {
      SnapshotWriter writer(layout);
      for (const etcdserverpb::KeyValue& change : changes_) writer.Add(change);
      layout = writer.Finish(1'000'000, leases);
      file_ = writer.TakeOutput();
      if (with_checksum) file_ += writer.TakeChecksum();
    }
  }

  absl::StatusOr<SnapshotReader> Open() {
    const auto read = [this](uint64_t offset, size_t bytes) {
      EXPECT_LE(offset + bytes, file_.size());
      return file_.substr(offset, bytes);
    };
    return SnapshotReader::Open({file_.size(), read});
  }

  std::string Error() { return Open().status().ToString(); }

  Values Read(size_t keys_per_pass = SnapshotReader::kKeysPerPass) {
    Values values;
    const auto add = [&](const etcdserverpb::KeyValue& item) {
      EXPECT_TRUE(values.emplace(item.key(), item.value()).second);
      return absl::OkStatus();
    };
    EXPECT_EQ(Open().value().VisitKeys(add, keys_per_pass), absl::OkStatus());
    return values;
  }

  std::vector<bolt::PageHeader> Branches() const {
    std::vector<bolt::PageHeader> branches;
    bolt::PageHeader header;
    for (size_t page = 0; page < file_.size() / kPage; page += 1 + header.further_pages) {
      std::memcpy(&header, &file_[page * kPage], sizeof header);
      if (header.kind == bolt::PageHeader::kBranch) branches.push_back(header);
    }
    return branches;
  }

  std::vector<etcdserverpb::KeyValue> changes_;
  Values expected_;
  std::string file_;
};

TEST_F(SnapshotFileTest, AFileWithoutKeysKeepsItsRevisionAndLeases) {
  const LeaseTtls leases = {{1, 5}, {UINT64_MAX, 9'000'000'000}};
  Write(true, leases);
  EXPECT_EQ(Open().value().summary().revision, 1'000'000);
  EXPECT_EQ(Open().value().summary().leases, leases);
  EXPECT_EQ(Read(), Values());
}

TEST_F(SnapshotFileTest, OnlyTheLastChangeOfAKeyCountsInAnyNumberOfPasses) {
  for (int i = 0; i < 1000; ++i) Change(std::to_string(i % 101), i % 7 == 0 ? "" : std::to_string(i));
  Change("large", std::string(3 << 20, 'v'));
  Write();
  for (const size_t keys_per_pass : {100, 1000, 10'000}) EXPECT_TRUE(Read(keys_per_pass) == expected_);
}

TEST_F(SnapshotFileTest, NoBranchHasASingleChild) {
  for (const int leaves : {1, 2, 120, 121, 122, 123, 241, 120 * 121, 120 * 122 + 1}) {
    AddLeaves(leaves - static_cast<int>(changes_.size()));
    Write();
    for (const bolt::PageHeader& branch : Branches()) EXPECT_GE(branch.elements, 2) << leaves;
    EXPECT_TRUE(Read() == expected_) << leaves;
  }
}

TEST_F(SnapshotFileTest, EveryChangedByteAndEveryLostPageIsNoticed) {
  AddLeaves(2);
  Write();
  for (char& byte : file_) {
    byte ^= 1;
    ASSERT_THAT(Error(), HasSubstr("DATA_LOSS: the snapshot is damaged"));
    byte ^= 1;
  }
  const size_t without_checksum = file_.size() - Sha256::kBytes;
  while (!file_.empty()) {
    file_.pop_back();
    ASSERT_THAT(Error(), HasSubstr(file_.size() == without_checksum ? "OK" : "DATA_LOSS: the snapshot is truncated"));
  }
}

TEST_F(SnapshotFileTest, WithoutAChecksumAFileThatOpensCanBeRead) {
  AddLeaves(2);
  Write(false);
  EXPECT_FALSE(Open().value().summary().has_checksum);
  for (char& byte : file_) {
    byte ^= 0x41;
    if (Open().ok()) Read();
    byte ^= 0x41;
  }
}

TEST_F(SnapshotFileTest, ACycleOfPagesIsDamage) {
  AddLeaves(2);
  Write(false);
  const uint64_t branch = Branches().at(0).id;
  const size_t last_element = branch * kPage + sizeof(bolt::PageHeader) + bolt::kElementBytes;
  file_.replace(last_element, bolt::kElementBytes, bolt::BytesOf(bolt::BranchElement{.child = branch}));
  EXPECT_THAT(Error(), HasSubstr("do not form a tree"));
}

TEST_F(SnapshotFileTest, LimitsAreCheckedBeforeTheFirstKey) {
  LeaseTtls leases;
  for (uint64_t id = 1; id <= 100'001; ++id) leases[id] = 60;
  Write(true, leases);
  EXPECT_THAT(Error(), HasSubstr("OUT_OF_RANGE: the snapshot exceeds the limit of 100000 leases"));
  Change("huge", std::string(size_t{16} << 20, 'v'));
  Write();
  EXPECT_THAT(Error(), HasSubstr("OUT_OF_RANGE: the snapshot has a value above 16 MiB"));
}

}  // namespace
}  // namespace troupe::etcd
