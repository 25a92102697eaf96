// Ends of keys, increments, and the commands about many keys.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/shell/session.h"

namespace troupe {
namespace {

class KeyCommandsTest : public testing::Test {
 protected:
  // Output, error output and exit code, with a | between them.
  std::string Do(std::string_view commands) {
    std::ostringstream out, err;
    Console console{.out = out, .err = err};
    Session session({api_, actors_, placement_}, console, Settings());
    const int code = static_cast<int>(session.ExecuteText(commands));
    return out.str() + "|" + err.str() + "|" + std::to_string(code);
  }

  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
};

TEST_F(KeyCommandsTest, SetGivesAKeyAnEndAndTtlShowsAndChangesIt) {
  EXPECT_EQ(Do("set session:7 ada --ttl=90s"), "OK  version 1   shard 11\n||0");
  EXPECT_EQ(api_.entries.at("session:7").ttl, absl::Seconds(90));
  EXPECT_EQ(Do("ttl session:7"), "1m30s\n||0");
  EXPECT_EQ(Do("ttl session:7 1500ms"), "OK  version 2   shard 11\n||0");
  EXPECT_EQ(Do("ttl session:7 -o json"), "{\"key\":\"session:7\",\"ttl_ms\":1500}\n||0");
  EXPECT_EQ(Do("ttl session:7"), "2s\n||0") << "a key that is there never has 0 s left";
  EXPECT_EQ(Do("ttl session:7 30d"), "OK  version 3   shard 11\n||0");
  EXPECT_EQ(Do("ttl session:7"), "720h\n||0");
  EXPECT_EQ(Do("ttl session:7 none"), "OK  version 4   shard 11\n||0");
  EXPECT_EQ(Do("ttl session:7"), "no TTL; the key does not expire\n||0");
  EXPECT_EQ(Do("ttl session:7 -o plain"), "none\n||0");
}

TEST_F(KeyCommandsTest, AnEscapedValueComesWithANote) {
  api_.Put("lines", "a\nb");
  api_.Put("word", "ab");
  EXPECT_EQ(Do("get lines -o plain; get lines -o plain"),
            "a\\nb\na\\nb\n|note: a value was printed with escapes; -o raw prints its exact bytes\n|0");
  EXPECT_EQ(Do("get lines -o raw"), "a\nb||0");
  EXPECT_EQ(Do("get word -o plain"), "ab\n||0");
}

TEST_F(KeyCommandsTest, AStarInAPrefixThatMatchesNothingComesWithANote) {
  api_.Put("user:1", "Ada");
  api_.Put("star*", "1");
  for (const std::string command : {"export", "list", "scan", "count"}) {
    EXPECT_THAT(Do(command + " user:*"),
                testing::EndsWith("|note: no key starts with \"user:*\"; the * is not a wildcard\n|0"));
    EXPECT_THAT(Do(command + " star*"), testing::EndsWith("||0"));
  }
}

TEST_F(KeyCommandsTest, OutsideThePromptARedirectionStaysTextAndComesWithANote) {
  EXPECT_THAT(Do("set rule >5"), testing::HasSubstr("|note: > and | do not redirect here"));
  EXPECT_EQ(api_.entries.at("rule").value, ">5");
}

TEST_F(KeyCommandsTest, AMissingKeyHasNoEnd) {
  EXPECT_EQ(Do("ttl k"), Do("get k"));
  EXPECT_EQ(Do("ttl k 5s"), Do("get k"));
}

TEST_F(KeyCommandsTest, ATimeThatIsNoneIsRefused) {
  for (const std::string time : {"0", "-1s", "5", "soon", "1us", "36526d", "d", "1d-2h", "inf"}) {
    EXPECT_EQ(Do("set k v --ttl=" + time),
              "|error: --ttl: \"" + time + "\" is not a duration from 1ms to 100 years, such as 90s, 24h or 30d\n|2");
  }
  EXPECT_TRUE(api_.entries.empty());
}

TEST_F(KeyCommandsTest, IncrPrintsTheSumAndTakesNegativeNumbers) {
  EXPECT_EQ(Do("incr visits"), "1\n||0");
  EXPECT_EQ(Do("incr visits -3"), "-2\n||0");
  EXPECT_EQ(Do("incr visits 7 -o json"),
            "{\"key\":\"visits\",\"value\":\"5\",\"version\":\"3\",\"shard\":11,\"revision\":\"3\"}\n||0");
  EXPECT_EQ(Do("incr visits 1.5"), "|error: incr: BY: \"1.5\" is not a whole number that fits in 64 bits\n|2");
}

TEST_F(KeyCommandsTest, IncrPassesItsTtl) {
  EXPECT_EQ(Do("incr hits 2 --ttl=1d"), "2\n||0");
  EXPECT_EQ(api_.entries.at("hits").ttl, absl::Hours(24));
  EXPECT_EQ(Do("incr hits --ttl=0"), Do("set hits 1 --ttl=0"));
  api_.Put("color", "red");
  EXPECT_EQ(Do("incr color --ttl=1s"), Do("incr color"));
}

TEST_F(KeyCommandsTest, IncrOfWhatIsNoNumberIsANo) {
  api_.Put("color", "red");
  EXPECT_EQ(Do("incr color"), "no: the value is \"red\" (version 1); nothing was added\n||1");
}

TEST_F(KeyCommandsTest, CountAndScanSeeAllThatBeginWithThePrefix) {
  for (int i = 0; i < 1234; ++i) api_.Put("user:" + std::to_string(i), "v");
  api_.Put("x", "Ada");
  EXPECT_EQ(Do("count"), "1,235\n||0");
  EXPECT_EQ(Do("count user: -o plain"), "1234\n||0");
  EXPECT_EQ(Do("count nothing -o json"), "{\"keys\":0}\n||0");
  EXPECT_EQ(Do("scan x"), "x  \"Ada\"\n||0");
  EXPECT_EQ(Do("scan x --keys-only -o json"),
            "{\"key\":\"x\",\"version\":\"1235\",\"shard\":11,\"revision\":\"1235\"}\n||0");
}

TEST_F(KeyCommandsTest, MsetWritesPairsAndMgetReadsThem) {
  EXPECT_EQ(Do("mset a 1 b \"two words\""), "OK  2 keys written\n||0");
  EXPECT_EQ(Do("mget a b -o plain"), "a\t1\nb\ttwo words\n||0");
  EXPECT_EQ(Do("mset {t}a 1 {t}b 2 --together -o json"), "{\"written\":2}\n||0");
  EXPECT_EQ(Do("mset a 1 b"), "|error: mset: \"b\" has no value\n|2");
}

TEST_F(KeyCommandsTest, GetOfSeveralKeysIsOneAtomicRead) {
  Do("mset a 1 b 2");
  for (const std::string get : {"get b nobody a", "get a b -o json", "get a -o raw"}) {
    api_.snapshots = 0;
    EXPECT_EQ(Do(get + " --together"), Do(get + " --no-snapshot"));
    EXPECT_EQ(api_.snapshots, 1);
  }
  Do("get a b; get a; get a b --max-age=1s");
  EXPECT_EQ(api_.snapshots, 2);
  EXPECT_THAT(Do("get a --together --max-age=1s"), testing::HasSubstr("exclude each other"));
}

TEST_F(KeyCommandsTest, ListAndScanTakeARange) {
  Do("mset a 1 b 1 c 1 d 1 e 1");
  api_.page_limit = 2;
  for (const std::string command :
       {"list --keys-only -o plain ", "list --keys-only -o plain --no-snapshot ", "scan --keys-only -o plain "}) {
    EXPECT_EQ(Do(command + "--from=b --to=e"), "b\nc\nd\n||0");
    EXPECT_EQ(Do(command + "--from=b --to=e --reverse"), "d\nc\nb\n||0");
    EXPECT_THAT(Do(command + "--from=e --to=b --reverse"), testing::StartsWith("|warning: --from is above --to"));
  }
}

TEST_F(KeyCommandsTest, AWholeListingIsASnapshotUnlessTheFlagSaysOtherwise) {
  Do("mset a 1 b 2 c 3; ttl b 1m");
  api_.entries.at("c").lease = 9;
  for (const std::string command : {"scan", "export", "export b", "count", "list -o plain", "list --limit=0"}) {
    api_.snapshots = 0;
    EXPECT_EQ(Do(command + " --no-snapshot"), Do(command));
    EXPECT_EQ(api_.snapshots, 1) << command;
  }
  EXPECT_EQ(Do("export --snapshot"), Do("export"));
  EXPECT_THAT(Do("scan --snapshot --no-snapshot"), testing::HasSubstr("exclude each other"));
}

TEST_F(KeyCommandsTest, ASnapshotThatIsLostBeforeItsFirstKeyIsTakenAgain) {
  api_.scan_end = absl::AbortedError("the snapshot was lost");
  EXPECT_EQ(Do("scan"), "|error: the snapshot was lost\n|5");
  EXPECT_EQ(api_.snapshots, 3);
  EXPECT_EQ(Do("count"), "|error: the snapshot was lost\n|5") << "the client has repeated a count already";
}

TEST_F(KeyCommandsTest, AnExportOfASnapshotCannotResume) {
  api_.Put("a", "1");
  EXPECT_THAT(Do("export --after=x"), testing::HasSubstr("--after needs --no-snapshot"));
  api_.scan_end = absl::AbortedError("the snapshot was lost");
  EXPECT_EQ(Do("export"),
            "{\"key\":\"a\",\"value\":\"1\"}\n|error: the snapshot was lost\nthe result is incomplete after 1 key, "
            "and a snapshot cannot resume; discard the output\n|5");
}

}  // namespace
}  // namespace troupe
