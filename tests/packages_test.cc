// Checks that each of Debian's packages that the product links is there, links, and is at least the version that the
// design was tried with. If this test is red, fix it before reading any other failure.
#include <glog/logging.h>
#include <google/protobuf/stubs/common.h>
#include <grpcpp/grpcpp.h>
#include <rocksdb/sst_file_reader.h>
#include <rocksdb/sst_file_writer.h>
#include <rocksdb/version.h>
#include <xxhash.h>

#include <cstdlib>
#include <cstring>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

TEST(PackagesTest, AbseilCarriesAStatus) {
  absl::StatusOr<int> failed = absl::NotFoundError(absl::StrCat("key ", 7));
  EXPECT_THAT(std::string(failed.status().message()), testing::HasSubstr("key 7"));
}

TEST(PackagesTest, GlogChecks) { EXPECT_DEATH(CHECK_EQ(1, 2) << "broken promise", "broken promise"); }

MATCHER_P(IsVersionAtLeast, least, "") { return strverscmp(arg.c_str(), least) >= 0; }

TEST(PackagesTest, GrpcIsRecentEnough) { EXPECT_THAT(grpc::Version(), IsVersionAtLeast("1.51.1")); }

TEST(PackagesTest, RocksDbReadsWhatItWrote) {
  EXPECT_THAT(rocksdb::GetRocksVersionAsString(), IsVersionAtLeast("7.8.3"));
  const std::string path = absl::StrCat(std::getenv("TEST_TMPDIR"), "/table.sst");
  const rocksdb::Options options;
  rocksdb::SstFileWriter writer(rocksdb::EnvOptions(), options);
  ASSERT_TRUE(writer.Open(path).ok());
  ASSERT_TRUE(writer.Put("k", "v").ok());
  ASSERT_TRUE(writer.Finish().ok());
  rocksdb::SstFileReader reader(options);
  ASSERT_TRUE(reader.Open(path).ok());
  const std::unique_ptr<rocksdb::Iterator> row(reader.NewIterator({}));
  row->SeekToFirst();
  ASSERT_TRUE(row->Valid());
  EXPECT_EQ(row->value().ToString(), "v");
}

TEST(PackagesTest, XxhashIsTheSameFunctionForEver) { EXPECT_EQ(XXH3_64bits("user:1", 6), 0x3b577afd7fed9501U); }
