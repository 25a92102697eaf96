#include "server/rpc/rpc_wire.h"

#include <gtest/gtest.h>

#include "proto/rpc_status.h"

namespace troupe {
namespace {

TEST(RpcWireTest, TimeoutsHaveUpToEightDigitsAndAUnit) {
  EXPECT_EQ(ReadTimeout("100m"), absl::Milliseconds(100));
  EXPECT_EQ(ReadTimeout("99999999H"), absl::Hours(99999999));
  EXPECT_EQ(ReadTimeout("5S"), absl::Seconds(5));
  EXPECT_EQ(ReadTimeout("7M"), absl::Minutes(7));
  EXPECT_EQ(ReadTimeout("8u"), absl::Microseconds(8));
  EXPECT_EQ(ReadTimeout("0n"), absl::ZeroDuration());
  for (const char* wrong : {"", "5", "S", "-5S", "+5S", " 5S", "5 S", "5s", "123456789S", "1.5S"}) {
    EXPECT_EQ(ReadTimeout(wrong), std::nullopt) << wrong;
  }
}

TEST(RpcWireTest, AStatusMessageIsPrintableAsciiWithAllElseInPercent) {
  EXPECT_EQ(WriteStatusMessage(absl::NotFoundError("no key 50%\nü")), "no key 50%25%0A%C3%BC");
}

TEST(RpcWireTest, OnlyAStatusWithPayloadsHasDetails) {
  EXPECT_EQ(WriteStatusDetails(absl::NotFoundError("?")), "");
  EXPECT_NE(WriteStatusDetails(WithRetryHint(absl::ResourceExhaustedError("?"))), "");
}

TEST(RpcWireTest, DetailsAreBase64WithoutPadding) {
  for (const char* message : {"a", "ab", "abc"}) {
    EXPECT_EQ(WriteStatusDetails(WithRetryHint(absl::ResourceExhaustedError(message))).find('='), std::string::npos);
  }
}

}  // namespace
}  // namespace troupe
