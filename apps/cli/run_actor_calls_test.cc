#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/repl.h"
#include "apps/cli/session.h"

namespace troupe {
namespace {

using actor::v1::CallError;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;

class ActorCommandsTest : public testing::Test {
 protected:
  ActorCommandsTest() {
    const std::vector<KvApi::MessageView> messages = {
        {"calc.v1.Add", "calc.v1.Value", "{\"n\":0}"}, {"calc.v1.Reset", "", "{}"}, {"calc.v2.Reset", "", "{}"}};
    api_.actors = {{1, "cache", "Cache", "n1", "running"},
                   {2, "calculator@n1", "Calc", "n1", "running", 0, 0, 8, 0, 0, "", messages},
                   {2, "calculator@n2", "Calc", "n2", "running", 0, 0, 8, 0, 1, "oops", messages}};
  }

  // Returns "stdout|stderr|exit code".
  std::string Do(std::string_view commands, const std::string& input = "") {
    std::ostringstream out, err;
    std::istringstream in(input);
    Console console{.out = out, .err = err, .values = &in};
    Session session(api_, actors_, placement_, console, Settings());
    const int code = static_cast<int>(session.ExecuteText(commands));
    return out.str() + "|" + err.str() + "|" + std::to_string(code);
  }

  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
};

TEST_F(ActorCommandsTest, AskPrintsTheReplyInEveryFormat) {
  actors_.reply_json = "{\"value\":5}";
  for (const std::string format : {"table", "plain", "json", "raw"}) {
    EXPECT_EQ(Do("ask calculator Add '{\"n\":5}' --node=n2 --timeout=2s -o " + format), "{\"value\":5}\n||0");
  }
  EXPECT_EQ(actors_.asks.at(0).ShortDebugString(),
            R"(actor: "calculator" node: "n2" message: "Add" json: "{\"n\":5}")");
  EXPECT_EQ(actors_.last_timeout, absl::Seconds(2));
}

TEST_F(ActorCommandsTest, AskPrintsAnEmptyReplyAndEscapesControlCharacters) {
  EXPECT_EQ(Do("ask a M"), "{}\n||0");
  actors_.reply_json = "{\"s\":\"\\n\xe2\x81\xa6\xe2\x81\xa9\"}";
  EXPECT_EQ(Do("ask a M"), "{\"s\":\"\\n\\u2066\\u2069\"}\n||0");
}

TEST_F(ActorCommandsTest, TellNamesTheNodeAndTakesAnOptionalPayload) {
  EXPECT_EQ(Do("tell a M"), "OK  queued on n1\n||0");
  EXPECT_EQ(Do("tell a M - -o json", "{\"n\":1}\n"), "{\"ok\":true,\"node\":\"n1\"}\n||0");
  EXPECT_EQ(actors_.tells.at(0).json(), "{}");
  EXPECT_EQ(actors_.tells.at(1).json(), "{\"n\":1}\n");
}

TEST_F(ActorCommandsTest, SendsNoPayloadThatIsUnreadableOrNotUtf8) {
  EXPECT_THAT(Do("ask a M @/no/such/file"), testing::AllOf(HasSubstr("cannot read the file"), EndsWith("|2")));
  EXPECT_THAT(Do("ask a M \\xff"), HasSubstr("the payload is not UTF-8; the message was not delivered"));
  EXPECT_THAT(actors_.asks, IsEmpty());
}

TEST_F(ActorCommandsTest, AFailureGivesCauseDeliveryAndRemedy) {
  actors_.failure =
      ActorApi::WithCallError(absl::DeadlineExceededError("late\x1b"), CallError::TIMEOUT, CallError::MAYBE_DELIVERED);
  const std::string text =
      "|error: late\\x1b; the message may have been delivered\n"
      "  check the nodes with troupe members, or raise --timeout\n"
      "  if you retry, the actor may handle it twice\n|4";
  EXPECT_EQ(Do("ask a M"), text);
  EXPECT_EQ(Do("tell a M -o json"),
            R"({"ok":false,"code":"DEADLINE_EXCEEDED","reason":"TIMEOUT","delivery":"MAYBE_DELIVERED",)"
            R"("error":"late\u001b; the message may have been delivered"})"
            "\n" +
                text);
}

TEST_F(ActorCommandsTest, TheExitCodeFollowsTheReasonAndNotTheStatusCode) {
  const std::pair<CallError::Reason, std::string> cases[] = {
      {CallError::UNKNOWN_ACTOR, "|1"}, {CallError::APPLICATION, "|1"},      {CallError::UNKNOWN_MESSAGE, "|5"},
      {CallError::MALFORMED, "|5"},     {CallError::TOO_LARGE, "|5"},        {CallError::MAILBOX_FULL, "|5"},
      {CallError::OVERLOADED, "|5"},    {CallError::HOST_UNAVAILABLE, "|4"}, {CallError::CONNECTION_LOST, "|4"}};
  for (const auto& [reason, code] : cases) {
    actors_.failure = ActorApi::WithCallError(absl::CancelledError("x"), reason, CallError::NOT_DELIVERED);
    EXPECT_THAT(Do("ask a M"), EndsWith(code)) << CallError::Reason_Name(reason);
  }
  actors_.failure = NoNodeAnsweredError("x");
  EXPECT_THAT(Do("ask a M"), EndsWith("|3"));
  actors_.failure = absl::CancelledError("x");
  EXPECT_THAT(Do("ask a M"), EndsWith("|130"));
}

TEST_F(ActorCommandsTest, ActorsShowsTheMessagesInEveryFormat) {
  EXPECT_THAT(Do("actors --node=n2"), EndsWith("1  accepts Add, calc.v1.Reset, calc.v2.Reset  oops\n||0"));
  EXPECT_THAT(Do("actors --node=n2 -o plain"), EndsWith("\t1\toops\tAdd,calc.v1.Reset,calc.v2.Reset\n||0"));
  EXPECT_THAT(Do("actors --node=n2 -o json"),
              HasSubstr(R"("messages":[{"name":"calc.v1.Add","reply":"calc.v1.Value","json_template":"{\"n\":0}"},)"));
}

TEST_F(ActorCommandsTest, CompletesExposedActorsAndTheirMessages) {
  const auto words = [&](std::string_view line) { return Complete(line, api_, NodeControl::kNone).words; };
  EXPECT_THAT(words("ask ca"), ElementsAre("calculator"));
  EXPECT_THAT(words("tell calculator "), ElementsAre("Add", "calc.v1.Reset", "calc.v2.Reset"));
  EXPECT_THAT(words("ask --node=n1 calculator A"), ElementsAre("Add"));
  EXPECT_THAT(words("ask calc A"), IsEmpty());
}

}  // namespace
}  // namespace troupe
