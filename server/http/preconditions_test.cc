#include "server/http/preconditions.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

constexpr std::nullopt_t kNone = std::nullopt;

TEST(PreconditionsTest, IfMatchComparesStronglyAndIfNoneMatchWeakly) {
  const struct {
    const char* header;
    bool strong, weak;
  } rows[] = {
      {"*", true, true},
      {R"("7")", true, true},
      {R"(, "a,b" ,, "7",)", true, true},
      {R"("8", W/"7")", false, true},
      {R"("07", "+7", " 7", "", "*", "7,8", "18446744073709551623")", false, false},
  };
  for (const auto& [header, strong, weak] : rows) {
    SCOPED_TRACE(header);
    EXPECT_TRUE(Preconditions(header, header).Validate().ok());
    EXPECT_EQ(Preconditions(header, kNone).Hold(7), strong);
    EXPECT_EQ(Preconditions(kNone, header).Hold(7), !weak);
    EXPECT_FALSE(Preconditions(header, kNone).Hold(kNone));
    EXPECT_TRUE(Preconditions(kNone, header).Hold(kNone));
  }
}

TEST(PreconditionsTest, AMalformedHeaderIsAnErrorAndMatchesNothing) {
  for (const char* header : {"", " ", ",", "7", "\"7", R"("7" "8")", R"("7", *)", R"("7", x)", R"(w/"7")", "**"}) {
    SCOPED_TRACE(header);
    EXPECT_FALSE(Preconditions(header, kNone).Validate().ok());
    EXPECT_FALSE(Preconditions(kNone, header).Validate().ok());
    EXPECT_FALSE(Preconditions(header, kNone).Hold(7));
  }
}

TEST(PreconditionsTest, AConditionOfTheStoreIsEquivalent) {
  const std::optional<std::string_view> headers[] = {kNone, "*", R"("7")", R"("7", "8")", R"(W/"7")", R"("x", "8")"};
  int conditions = 0;
  for (const auto& if_match : headers) {
    for (const auto& if_none_match : headers) {
      const Preconditions preconditions(if_match, if_none_match);
      const std::optional<Condition> condition = preconditions.AsCondition();
      if (!condition) continue;
      ++conditions;
      EXPECT_EQ(condition->Holds(kNone), preconditions.Hold(kNone));
      for (uint64_t version = 7; version <= 9; ++version) {
        EXPECT_EQ(condition->Holds(Record{.version = version}), preconditions.Hold(version));
      }
    }
  }
  EXPECT_EQ(conditions, 5);
}

}  // namespace
}  // namespace troupe
