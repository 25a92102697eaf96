#include "support/utf8.h"

#include <google/protobuf/wrappers.pb.h>
#include <gtest/gtest.h>

#include <string>

#include "absl/strings/escaping.h"

namespace troupe {
namespace {

bool ProtobufAccepts(const std::string& bytes) {
  google::protobuf::BytesValue written;
  written.set_value(bytes);
  return google::protobuf::StringValue().ParseFromString(written.SerializeAsString());
}

TEST(Utf8Test, AgreesWithProtobufAtTheEdgesOfEachRange) {
  const std::string edges = "\x7f\x80\x8f\x90\x9f\xa0\xbf\xc0";
  for (const char lead : std::string("\x7f\x80\xc1\xc2\xdf\xe0\xe1\xec\xed\xee\xef\xf0\xf1\xf3\xf4\xf5\xff")) {
    for (const char second : edges) {
      for (const char* rest : {"", "\x80", "\x7f", "\xc0", "\xbf\xbf", "\x80\x7f", "\x80\xc0"}) {
        const std::string bytes = std::string{lead, second} + rest;
        EXPECT_EQ(IsUtf8(bytes), ProtobufAccepts(bytes)) << absl::CHexEscape(bytes);
      }
    }
  }
}

TEST(Utf8Test, ChecksEveryPositionInAsciiText) {
  EXPECT_TRUE(IsUtf8({}));
  for (size_t before = 0; before < 34; ++before) {
    for (size_t after = 0; after < 34; ++after) {
      const auto around = [&](const char* text) { return std::string(before, 'a') + text + std::string(after, '\0'); };
      EXPECT_TRUE(IsUtf8(around("é€😀")));
      EXPECT_FALSE(IsUtf8(around("\x80")));
      EXPECT_FALSE(IsUtf8(around("é\xe2\x82")));
    }
  }
}

TEST(Utf8Test, APrefixEndsBetweenCharacters) {
  const char* const prefixes[] = {"", "", "é", "é", "é", "é€", "é€", "é€", "é€", "é€😀", "é€😀a", "é€😀a"};
  for (size_t max_bytes = 0; max_bytes < std::size(prefixes); ++max_bytes) {
    EXPECT_EQ(Utf8Prefix("é€😀a", max_bytes), prefixes[max_bytes]);
  }
  EXPECT_EQ(Utf8Prefix("\x80\x80\x80\x80\x80", 4), "\x80\x80\x80\x80");
}

TEST(Utf8Test, LengthCountsCodePoints) {
  EXPECT_EQ(Utf8Length(""), 0);
  EXPECT_EQ(Utf8Length("aé€😀"), 4);
  EXPECT_EQ(Utf8Length(std::string("a\0\xff", 3)), 3);
}

}  // namespace
}  // namespace troupe
