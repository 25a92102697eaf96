#include "proto/wire_fields.h"

#include <gtest/gtest.h>

#include <string>

namespace troupe {
namespace {

// The size of the first field, or -1 if it cannot be skipped.
int SkippedBytes(const std::string& bytes) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()),
                                               static_cast<int>(bytes.size()));
  return wire_fields::SkipField(input, input.ReadTag()) ? input.CurrentPosition() : -1;
}

TEST(WireFieldsTest, SkipsAFieldOfEachEncoding) {
  for (const std::string field :
       {"\x08\x96\x01", "\x09zzzzzzzz", "\x0a\x02zz", "\x0b\x10\x01\x1b\x1c\x0c", "\x0dzzzz"}) {
    EXPECT_EQ(SkippedBytes(field + "next"), static_cast<int>(field.size()));
    for (size_t size = 0; size < field.size(); ++size) EXPECT_EQ(SkippedBytes(field.substr(0, size)), -1);
  }
}

TEST(WireFieldsTest, RejectsMalformedFields) {
  EXPECT_EQ(SkippedBytes("\x02\x01z"), -1) << "field number 0";
  EXPECT_EQ(SkippedBytes("\x0c"), -1) << "the end of no group";
  EXPECT_EQ(SkippedBytes("\x0b\x14"), -1) << "the end of another group";
  EXPECT_EQ(SkippedBytes("\x0ezzzzzzzz"), -1) << "an unknown encoding";
  EXPECT_EQ(SkippedBytes("\x0a\xff\xff\xff\xff\x0f"), -1) << "a size above 2 GiB";
}

TEST(WireFieldsTest, LimitsTheNestingOfGroups) {
  const auto nested = [](size_t depth) { return std::string(depth, '\x0b') + std::string(depth, '\x0c'); };
  EXPECT_EQ(SkippedBytes(nested(100)), 200);
  EXPECT_EQ(SkippedBytes(nested(101)), -1);
}

}  // namespace
}  // namespace troupe
