#include "apps/cli/backup/import_record.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace troupe {
namespace {

using std::string_literals::operator""s;
using testing::HasSubstr;

std::string With(const std::string& fields) { return R"({"key":"k","value":"v",)" + fields + "}"; }
std::string ErrorOf(const std::string& line) { return std::string(ParseImportRecord(line).status().message()); }

TEST(ImportRecordTest, ReadsEscapesAndBase64) {
  const std::pair<const char*, std::string> rows[] = {
      {R"({"key":"k","value":"\u0000\\\/\ud83d\ude00é"})", "\0\\/😀é"s},
      {R"( { "value" : "", "key" : "k", "value_base64" : null } )", ""},
      {R"({"key_base64":"aw==","value_base64":"//4="})", "\xff\xfe"},
      {R"({"keyBase64":"aw","valueBase64":"__4"})", "\xff\xfe"},
      {R"({"key":"k","value":"v","version":"3","shard":11,"revision":"3"})", "v"},
  };
  for (const auto& [line, value] : rows) {
    EXPECT_THAT(ParseImportRecord(line).value(),
                testing::FieldsAre("k", value, 0, testing::IsEmpty(), false, 0, 0, 0, 0))
        << line;
  }
}

TEST(ImportRecordTest, ATtlIsAWholeNumberOfMilliseconds) {
  for (const char* field : {R"("ttl_ms":60000)", R"("ttl_ms":"60000")", R"("ttl_ms":6e4)", R"("ttlMs":60000.0)"}) {
    EXPECT_EQ(ParseImportRecord(With(field)).value().ttl_ms, 60'000) << field;
  }
  const auto line = [](const char* ttl) { return With("\"ttl_ms\":"s + ttl); };
  for (const char* ttl : {"0", "null"}) EXPECT_EQ(ParseImportRecord(line(ttl)).value().ttl_ms, 0);
  for (const char* ttl : {"-1", "0.5", "true", "[1]", R"("")", R"("1h")", R"("inf")", R"("60.000")"}) {
    EXPECT_THAT(ErrorOf(line(ttl)), HasSubstr("must be a whole number of milliseconds")) << ttl;
  }
  for (const char* ttl : {"3155760000001", "9223372036854775808", "18446744073709551617", "1e300"}) {
    EXPECT_THAT(ErrorOf(line(ttl)), HasSubstr("100 years")) << ttl;
  }
}

TEST(ImportRecordTest, UnknownFieldsAreReportedAndTheirContentIsIgnored) {
  EXPECT_THAT(ParseImportRecord(With(R"("ttl":60,"meta":{"key":"other","ttl_ms":[5]})")).value(),
              testing::FieldsAre("k", "v", 0, testing::ElementsAre("ttl", "meta"), false, 0, 0, 0, 0));
}

TEST(ImportRecordTest, AnyLeaseButZeroMarksTheKey) {
  const auto leased = [](const char* lease) { return ParseImportRecord(With("\"lease\":"s + lease)).value().leased; };
  for (const char* lease : {R"("00000000000000a0")", "9223372036854775807"}) EXPECT_TRUE(leased(lease)) << lease;
  for (const char* lease : {"0", R"("0")", R"("")", "null"}) EXPECT_FALSE(leased(lease)) << lease;
}

TEST(ImportRecordTest, ErrorsNameTheCauseBriefly) {
  const std::pair<std::string, const char*> rows[] = {
      {R"({"key":"k","value":"C:\Data"})", "at byte 24: invalid escape"},
      {R"({"key":"k","value":"\ud83d"})", "surrogate"},
      {R"({"key":"k","value":")" + std::string(100'000, 'v'), "missing closing quote"},
      {With("\"x\":\"\xe9\""), "UTF-8"},
      {With("\"x\":\"\t\""), "must be escaped"},
      {With("\"x\":" + std::string(1000, '9')), "the number is too large"},
      {With(""), "unexpected '}'"},
      {With("\"x\":1") + "\0junk"s, "NUL"},
      {With("\"x\":1") + With("\"x\":2"), "one object per line"},
      {"{'key':'k','value':'v'}", "invalid JSON at byte 2"},
      {"[{}]", "found an array"},
      {With(R"("value":"w")"), R"(duplicate fields "value" and "value")"},
      {R"({"key":"k","value":5})", R"(key "k": "value" must be a string, not a number)"},
      {R"({"key":"k","value":null})", R"("value" is missing or null)"},
      {R"({"Key":"k","value":"v"})", R"(the field "Key" is unknown)"},
      {R"({"key":"k","value_base64":"a!"})", "not valid base64"},
      {R"({"key":"","value":"v"})", "the key is empty"},
  };
  for (const auto& [line, cause] : rows) {
    EXPECT_THAT(ErrorOf(line), HasSubstr(cause));
    EXPECT_LT(ErrorOf(line).size(), 200) << cause;
  }
}

TEST(ImportRecordTest, DepthAndFieldsAreLimited) {
  const auto nested = [](size_t depth) { return With("\"x\":" + std::string(depth, '[') + std::string(depth, ']')); };
  EXPECT_EQ(ErrorOf(nested(31)), "");
  EXPECT_THAT(ErrorOf(nested(32)), HasSubstr("the limit is 32 levels"));
  EXPECT_THAT(ErrorOf(nested(1'000'000)), HasSubstr("the limit is 32 levels"));
  std::string fields = "\"x\":1";
  for (int count = 3; count < 1000; ++count) fields += ",\"x\":1";
  EXPECT_EQ(ErrorOf(With(fields)), "");
  EXPECT_THAT(ErrorOf(With(fields + ",\"x\":1")), HasSubstr("too many fields"));
}

}  // namespace
}  // namespace troupe
