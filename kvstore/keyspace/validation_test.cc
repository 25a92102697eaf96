#include "kvstore/keyspace/validation.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>

#include "kvstore/keyspace/limits.h"

namespace troupe {
namespace {

TEST(ValidationTest, TtlsAreRoundedUpToMilliseconds) {
  const std::pair<const char*, uint64_t> rows[] = {
      {"1ms", 1}, {"1001us", 2}, {"1.5h", 5'400'000}, {"1d12h", 129'600'000}, {"36525d", kMaxTtlMs}};
  for (const auto& [text, ms] : rows) EXPECT_EQ(ParseTtl(text).value(), absl::Milliseconds(ms)) << text;
}

TEST(ValidationTest, TtlsOutOfRangeOrWithoutAUnitAreRefused) {
  for (const char* text : {"", "0", "0s", "0d", "999us", "-1s", "-1d", "1d-2h", "inf", "-inf", "nan", "60", "1,5h", "d",
                           "36525d1ms", "4294967297d", "9223372036854775807h", "18446744073709551617ms"}) {
    EXPECT_TRUE(absl::IsInvalidArgument(ParseTtl(text).status())) << text;
  }
  EXPECT_FALSE(ParseTtl(std::string("1h\0x", 4)).ok());
  EXPECT_EQ(ParseDurationWithDays("0s"), absl::ZeroDuration()) << "other durations may be zero";
}

TEST(ValidationTest, EveryPartOfAWriteHasItsLimit) {
  const std::string key(kMaxKeyBytes, 'k'), value(kMaxValueBytes, 'v');
  EXPECT_TRUE(ValidateWrite(key, value, kMaxTtlMs, Condition::IfValue(value)).ok());
  EXPECT_TRUE(ValidateWrite("k", "", /*ttl_ms=*/0).ok());
  EXPECT_FALSE(ValidateWrite("", "v").ok());
  EXPECT_FALSE(ValidateWrite(key + "k", "v").ok());
  EXPECT_FALSE(ValidateWrite("k", value + "v").ok());
  EXPECT_FALSE(ValidateWrite("k", "v", kMaxTtlMs + 1).ok());
  EXPECT_FALSE(ValidateWrite("k", "v", 0, Condition::IfValue(value + "v")).ok());
}

TEST(ValidationTest, ADeleteCannotRequireAnAbsentKey) {
  EXPECT_TRUE(ValidateDelete("k", Condition::IfPresent()).ok());
  EXPECT_FALSE(ValidateDelete("k", Condition::IfAbsent()).ok());
  EXPECT_FALSE(ValidateDelete("").ok());
}

}  // namespace
}  // namespace troupe
