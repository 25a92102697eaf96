#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "apps/cli/commands/workflows/workflow_waits.h"
#include "apps/cli/fake_actor_api.h"
#include "apps/cli/fake_api.h"
#include "apps/cli/fake_placement_api.h"
#include "apps/cli/fake_virtual_actor_api.h"
#include "apps/cli/shell/repl.h"
#include "apps/cli/shell/session.h"

namespace troupe {
namespace {

using actor::v1::CallError;
using testing::AllOf;
using testing::ContainsRegex;
using testing::ElementsAre;
using testing::EndsWith;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;
using testing::SizeIs;

// An ActorStatus of an idle actor with this state.
std::string StatusWithState(const std::string& json, int version = 1) {
  return absl::StrCat("idle: true version: ", version, " state { json: \"", absl::CEscape(json), "\" }");
}

std::string StatusOfRun(const std::string& status, const std::string& members = "", int version = 1) {
  return StatusWithState(absl::StrCat(R"({"workflow":1,"status":")", status, R"(","input":{"n":1},"started_ms":1000)",
                                      members.empty() ? "" : ",", members, "}"),
                         version);
}

class WorkflowCommandsTest : public testing::Test {
 protected:
  WorkflowCommandsTest() {
    virtual_.types = std::string(R"(types { name: "order" messages { name: "start" } messages { name: "signal" }
                                            messages { name: "cancel" } }
                                    types { name: "other" hosts { node: "n1" } messages { name: "start" } })");
  }

  // Returns "stdout|stderr|exit code".
  std::string Do(std::string_view commands, const std::string& input = "") {
    std::ostringstream out, err;
    std::istringstream in(input);
    Console console{.out = out, .err = err, .values = &in};
    Session session({.api = api_, .actors = actors_, .placement = placement_, .virtual_actors = &virtual_}, console,
                    Settings());
    const int code = static_cast<int>(session.ExecuteText(commands));
    return out.str() + "|" + err.str() + "|" + std::to_string(code);
  }

  // A DescribeActorResponse of an actor that has a worker.
  const std::string hosted_ = R"(host: "n1" )";
  FakeApi api_;
  FakeActorApi actors_;
  FakePlacementApi placement_;
  FakeVirtualActorApi virtual_;
};

TEST_F(WorkflowCommandsTest, StartSignalAndCancelCallTheMethodsOfTheRun) {
  EXPECT_EQ(Do(R"(workflow start order 17 {"n": 1.10})"), "OK  order:17 is started\n||0");
  EXPECT_EQ(Do("workflow start order a:b -o json"), "{\"type\":\"order\",\"id\":\"a:b\",\"ok\":true}\n||0");
  EXPECT_EQ(actors_.asks.at(0).ShortDebugString(),
            R"(actor: "order:17" message: "start" json: "{\"input\":{\"n\": 1.10}}")");
  EXPECT_EQ(actors_.asks.at(1).json(), R"({"input":null})");

  virtual_.answers = {StatusOfRun("running"), StatusOfRun("running")};
  EXPECT_EQ(Do("workflow signal order 17 approve - --idempotency-key=k", "true"),
            "OK  sent the signal approve to order:17\n||0");
  EXPECT_EQ(Do("workflow cancel order 17"), "OK  requested the cancellation of order:17\n||0");
  ASSERT_THAT(actors_.tells, SizeIs(2));
  EXPECT_EQ(actors_.tells[0].message(), "signal");
  EXPECT_EQ(actors_.tells[0].json(), R"({"name":"approve","value":true})");
  EXPECT_EQ(actors_.tells[0].idempotency_key(), "k");
  EXPECT_EQ(actors_.tells[1].message(), "cancel");
}

TEST_F(WorkflowCommandsTest, SendsNothingAfterAUsageError) {
  const std::pair<const char*, const char*> cases[] = {
      {"workflow start order 17 yes", "a string needs double quotes"},
      {R"(workflow start order 17 '1,"input":2')", "invalid JSON"},
      {R"(workflow start order 17 '1\0')", "NUL"},
      {"workflow start order 17 ''", "invalid JSON"},
      {"workflow start order ''", "ID is empty"},
      {"workflow start order:17 {}", "ID is a separate argument"},
      {"workflow start order 17 --wait=soon", "--wait takes a time"},
      {"workflow signal order 17 ''", "NAME is empty"},
      {"workflow signal order 17 a --idempotency-key=", "--idempotency-key is empty"},
      {"workflow list order --status=done", "--status must be pending"},
      {"workflow describe order 17 --wait --watch", "exclude each other"},
  };
  for (const auto& [command, error] : cases) EXPECT_THAT(Do(command), AllOf(HasSubstr(error), EndsWith("|2")));
  EXPECT_THAT(actors_.asks, IsEmpty());
  EXPECT_THAT(actors_.tells, IsEmpty());
  EXPECT_THAT(virtual_.requests, IsEmpty());
}

TEST_F(WorkflowCommandsTest, AFailedStartHasARemedy) {
  const auto start = [&](const absl::Status& status, CallError::Reason reason, CallError::Delivery delivery) {
    actors_.failure = ActorApi::WithCallError(status, reason, delivery);
    return Do("workflow start ordr 17");
  };
  EXPECT_THAT(start(absl::AlreadyExistsError("x"), CallError::APPLICATION, CallError::NOT_DELIVERED),
              AllOf(HasSubstr("choose another ID"), EndsWith("|1")));
  EXPECT_THAT(start(absl::NotFoundError("x"), CallError::UNKNOWN_ACTOR, CallError::NOT_DELIVERED),
              HasSubstr("nearest: order"));
  EXPECT_THAT(start(absl::InvalidArgumentError("x"), CallError::UNKNOWN_MESSAGE, CallError::NOT_DELIVERED),
              HasSubstr("ordr is not a workflow"));
  EXPECT_THAT(start(absl::DeadlineExceededError("x"), CallError::TIMEOUT, CallError::MAYBE_DELIVERED),
              EndsWith("it is safe to repeat the command with the same input\n|4"));
}

TEST_F(WorkflowCommandsTest, SendsNothingThatTheRunWouldDrop) {
  for (const char* command : {"workflow signal order 17 approve", "workflow cancel order 17"}) {
    virtual_.answers = {StatusOfRun("completed"), StatusWithState(R"({"items":[]})")};
    EXPECT_EQ(Do(command), "|error: the run order:17 has finished (completed); nothing was sent\n|1");
    EXPECT_THAT(Do(command), AllOf(HasSubstr("not the run of a workflow"), EndsWith("|1")));
  }
  virtual_.answers = {std::string("idle: true"), StatusOfRun("pending")};
  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(Do("workflow cancel order 17"), AllOf(HasSubstr("has not been started"), EndsWith("|1")));
  }
  EXPECT_THAT(actors_.tells, IsEmpty());
}

TEST_F(WorkflowCommandsTest, SignalsARunThatHasNotStartedOrCannotBeRead) {
  virtual_.answers = {std::string("idle: true"), absl::UnavailableError("no leader")};
  EXPECT_THAT(Do("workflow signal order 17 approve"), EndsWith("keeps the signal until then\n|0"));
  EXPECT_THAT(Do("workflow signal order 17 approve"), EndsWith("||0"));
  EXPECT_THAT(actors_.tells, SizeIs(2));
}

TEST_F(WorkflowCommandsTest, DescribesEveryKindOfFinishedEntry) {
  virtual_.answers = {StatusOfRun("completed", R"("ended_ms":9000,"epoch":2,"result":"ok","cancel":{},"log":[
      {"kind":"call","name":"shop.charge","done_ms":2000,"result":12345678901234567890123},
      {"kind":"call","name":"shop.ship","done_ms":3000,"error":{"code":"NOT_FOUND","message":"no address"}},
      {"kind":"signal","name":"approve","done_ms":4000,"result":null},
      {"kind":"signal","name":"pay","until_ms":5000,"done_ms":5000,"timed_out":true},
      {"kind":"sleep","until_ms":6000,"done_ms":6000},
      {"kind":"changed","name":"v2"},
      {"kind":"sleep","done_ms":7000,"error":{"code":"CANCELLED","message":"by request"}},
      {"kind":"later","done_ms":8000},
      {"kind":"call","name":"shop.mail"}])")};
  EXPECT_EQ(Do("workflow describe order 17"), R"(Run        order:17
Status     completed
Cancel     requested
Input      {"n":1}
Started    1970-01-01T00:00:01.000Z
Ended      1970-01-01T00:00:09.000Z
Restarts   2
ENTRY  KIND     NAME         STATE      FINISHED                  RESULT
    0  call     shop.charge  done       1970-01-01T00:00:02.000Z  12345678901234567890123
    1  call     shop.ship    failed     1970-01-01T00:00:03.000Z  NOT_FOUND: no address
    2  signal   approve      done       1970-01-01T00:00:04.000Z  null
    3  signal   pay          timed out  1970-01-01T00:00:05.000Z  -
    4  sleep    -            done       1970-01-01T00:00:06.000Z  -
    5  changed  v2           done       -                         -
    6  sleep    -            cancelled  1970-01-01T00:00:07.000Z  CANCELLED: by request
    7  later    -            done       1970-01-01T00:00:08.000Z  -
    8  call     shop.mail    abandoned  -                         -
Result     "ok"
||0)");
  EXPECT_THAT(virtual_.requests, SizeIs(1));
}

TEST_F(WorkflowCommandsTest, DescribesEveryKindOfWait) {
  const std::string run = StatusOfRun("running", R"("signals":[{"name":"tip","value":5}],"log":[)"
                                                 R"({"kind":"call","name":"shop.charge"},)"
                                                 R"({"kind":"call","name":"mail.send"},)"
                                                 R"({"kind":"signal","name":"approve","until_ms":99999999999000},)"
                                                 R"({"kind":"signal","name":"pay"},)"
                                                 R"({"kind":"sleep","until_ms":2000},)"
                                                 R"({"kind":"call","name":"shop.ship","unsent":true}])");
  const std::deque<absl::StatusOr<std::string>> answers = {
      run + " dead_letter_count: 1", std::string(R"(inbox { failures: 1 last_error: "bug" })"),
      hosted_ + R"(inbox { failures: 2 last_error: "bank down" })", absl::NotFoundError("unknown type")};
  virtual_.answers = answers;
  const std::string text = Do("workflow describe order 17 -o plain");
  EXPECT_THAT(
      text,
      HasSubstr("Entry\t5\tcall\tshop.ship\twaiting\t-\t-\n"
                "Unread\tsignal tip: 5\n"
                "Dead\t1 dead letter; see troupe actor dead-letters order:17\n"
                "Waiting\tfor a worker; none hosts the workflow order\n"
                "Waiting\tfor a failing turn of the workflow's function; attempt 2, last error: bug\n"
                "Waiting\tfor the step shop.charge (actor shop:order:17/1000.0.0); attempt 3, last error: bank down\n"
                "Waiting\tfor the step mail.send (actor mail:order:17/1000.0.1); no worker hosts mail\n"
                "Waiting\tfor the signal approve until 5138-11-16T09:46:39.000Z (in "));
  EXPECT_THAT(text, EndsWith("Waiting\tfor the signal pay, without a timeout\n"
                             "Waiting\tfor a sleep to end at 1970-01-01T00:00:02.000Z (overdue)\n"
                             "Waiting\tfor 1 step, not inspected\n||0"));
  EXPECT_EQ(virtual_.requests.at(2), R"(actor: "shop:order:17/1000.0.0")");

  virtual_.answers = answers;
  EXPECT_THAT(
      Do("workflow describe order 17 -o json"),
      EndsWith(R"("signals":[{"name":"tip","value":5}],"waiting":[{"for":"worker","name":"order"},)"
               R"({"for":"turn","attempt":2,"error":"bug"},)"
               R"({"for":"step","entry":0,"name":"shop.charge","actor":"shop:order:17/1000.0.0","no_worker":false,)"
               R"("attempt":3,"error":"bank down"},)"
               R"({"for":"step","entry":1,"name":"mail.send","actor":"mail:order:17/1000.0.1","no_worker":true},)"
               R"({"for":"signal","entry":2,"name":"approve","until_ms":99999999999000},)"
               R"({"for":"signal","entry":3,"name":"pay"},{"for":"sleep","entry":4,"until_ms":2000},)"
               R"({"for":"step","entry":5,"name":"shop.ship"}],"cancel_requested":false,"dead_letters":1})"
               "\n||0"));
}

TEST_F(WorkflowCommandsTest, ShowsWhyTheFunctionDoesNotRun) {
  virtual_.answers = {StatusOfRun("running", R"("turn_error":"KeyError")"),
                      hosted_,
                      StatusOfRun("running"),
                      hosted_ + R"(suspended: "entry 0 differs")",
                      std::string("queued: 1"),
                      hosted_};
  EXPECT_THAT(Do("workflow describe order 17"), EndsWith("of the workflow's function; KeyError\n||0"));
  EXPECT_THAT(Do("workflow describe order 17"), EndsWith("of the workflow's function; entry 0 differs\n||0"));
  EXPECT_EQ(Do("workflow describe order 17 -o plain"),
            "Run\torder:17\nStatus\tpending\nWaiting\tfor its start; only signals have arrived\n||0");
}

TEST_F(WorkflowCommandsTest, InspectsALimitedNumberOfStepsAndNoneAfterAFailure) {
  const std::vector<std::string> calls(kMaxInspectedSteps + 5, R"({"kind":"call","name":"shop.pack"})");
  const std::string run = StatusOfRun("running", absl::StrCat("\"log\":[", absl::StrJoin(calls, ","), "]"));
  virtual_.answers = {run};
  EXPECT_THAT(Do("workflow describe order 17"), EndsWith("for 5 steps, not inspected\n||0"));
  EXPECT_THAT(virtual_.requests, SizeIs(2 + kMaxInspectedSteps));

  virtual_.requests.clear();
  virtual_.answers = {run, hosted_, absl::PermissionDeniedError("may not call shop")};
  EXPECT_THAT(
      Do("workflow describe order 17"),
      EndsWith(
          "for 25 steps, not inspected\n|note: retries and missing workers may not be shown: may not call shop\n|0"));
  EXPECT_THAT(virtual_.requests, SizeIs(3));
}

TEST_F(WorkflowCommandsTest, EscapesControlCharactersInEveryFormat) {
  // U+009B and U+2066 need no escape in JSON, but a terminal acts on them.
  const std::string text = "\"a\\u001b\\n\xc2\x9b\xe2\x81\xa6\"";
  const std::string error = absl::StrCat(R"({"code":)", text, R"(,"message":)", text, "}");
  const std::string run = StatusOfRun(
      "failed", absl::StrCat(R"("error":)", error, R"(,"signals":[{"name":)", text, R"(,"value":)", text,
                             R"(}],"log":[{"kind":)", text, R"(,"name":)", text, R"(,"result":)", text, "}]"));
  for (const std::string format : {"table", "plain", "json"}) {
    virtual_.answers = {run, std::string(R"(actors: "order:a\033\n")"), run};
    // The fake answers in order, and compilers differ in which operand of + they evaluate first.
    std::string output = Do("workflow describe order 17 --wait -o " + format);
    output += Do("workflow list order -o " + format);
    EXPECT_THAT(output, AllOf(ContainsRegex(R"(a\\(x|u00)1b\\n)"), Not(HasSubstr("\x1b")), Not(HasSubstr("\xc2\x9b")),
                              Not(HasSubstr("\xe2\x81\xa6")), Not(HasSubstr("1b\n")), EndsWith("||0")));
  }
}

TEST_F(WorkflowCommandsTest, ExplainsARunThatIsMissingOrUnreadable) {
  virtual_.answers = {std::string("idle: true"), absl::NotFoundError("x"), StatusOfRun("running", R"("log":5)")};
  EXPECT_EQ(
      Do("workflow describe order 17 --wait"),
      "|error: the run order:17 has not been started, or has expired\n  troupe workflow list order shows the runs\n|1");
  EXPECT_THAT(Do("workflow describe ordr 17"), AllOf(HasSubstr("nearest: order"), EndsWith("|1")));
  EXPECT_EQ(Do("workflow describe order 17 --wait"),
            "|error: the state of order:17 has a malformed field \"log\"\n  troupe actor describe order:17 shows its "
            "state\n|5");
}

TEST_F(WorkflowCommandsTest, WaitsForEachCommitAndOutlastsAFailover) {
  virtual_.answers = {StatusOfRun("running", "", 3), StatusOfRun("running", "", 4), absl::UnavailableError("no leader"),
                      StatusOfRun("completed", R"("ended_ms":2000,"result":7)", 5)};
  EXPECT_EQ(Do("workflow start order --wait 17 -o json"),
            R"({"type":"order","id":"17","status":"completed","started_ms":1000,"ended_ms":2000,"input":{"n":1},)"
            R"("epoch":0,"log":[],"signals":[],"waiting":[],"cancel_requested":false,"dead_letters":0,"result":7})"
            "\n||0");
  EXPECT_THAT(virtual_.requests, ElementsAre(R"(actor: "order:17")", EndsWith("wait_ms: 20000 after_version: 3"),
                                             EndsWith("after_version: 4"), EndsWith("after_version: 4")));
}

TEST_F(WorkflowCommandsTest, TheExitCodeOfAWaitSaysHowTheRunHasEnded) {
  virtual_.answers = {StatusOfRun("failed", R"("error":{"code":"ABORTED","message":"no"})"), StatusOfRun("cancelled"),
                      StatusOfRun("failed"), StatusOfRun("running"), absl::PermissionDeniedError("revoked")};
  EXPECT_THAT(Do("workflow describe order 17 --wait"), EndsWith("|error: the run failed: ABORTED: no\n|1"));
  EXPECT_THAT(Do("workflow describe order 17 --wait"), EndsWith("|error: the run was cancelled\n|1"));
  EXPECT_THAT(Do("workflow describe order 17"), EndsWith("||0"));
  EXPECT_THAT(Do("workflow describe order 17 --wait"), AllOf(HasSubstr("revoked"), EndsWith("|5")));
}

TEST_F(WorkflowCommandsTest, PausesIfANodeAnswersEarlyWithTheSameVersion) {
  // This is both an ActorStatus and a DescribeActorResponse.
  virtual_.answers.assign(100, std::string(R"(version: 1 state { json: '{"workflow":1,"status":"running"}' })"));
  EXPECT_THAT(Do("workflow describe order 17 --wait=300ms"), EndsWith("the run has not finished, and continues\n|6"));
  // The first status, at most two waits, and the description of the run's actor.
  EXPECT_LE(virtual_.requests.size(), 4);
}

TEST_F(WorkflowCommandsTest, ListsRunsAndLeavesOutThoseThatAreGoneOrUnreadable) {
  virtual_.answers = {std::string(R"(actors: ["order:1", "order:2", "order:3", "order:4"])"), StatusOfRun("running"),
                      std::string(), StatusWithState(R"({"workflow":1})"),
                      StatusOfRun("failed", R"("ended_ms":2000,"error":{"code":"ABORTED","message":"no"})")};
  EXPECT_EQ(Do("workflow list order"),
            "ID  STATUS   STARTED                   ENDED                     ERROR\n"
            "1   running  1970-01-01T00:00:01.000Z  -                         -\n"
            "4   failed   1970-01-01T00:00:01.000Z  1970-01-01T00:00:02.000Z  ABORTED: no\n"
            "|note: left out, because the state of order:3 has a malformed field \"status\"\n|0");
  EXPECT_EQ(Do("workflow list order"), "|no runs\n|0");
  virtual_.answers = {std::string(R"(actors: "other:1")"), StatusWithState("0")};
  EXPECT_THAT(Do("workflow list other"), EndsWith("use troupe actor list for this type\n|1"));
}

TEST_F(WorkflowCommandsTest, TheLimitCountsOnlyTheRunsWithTheStatus) {
  virtual_.answers = {std::string(R"(actors: ["order:1", "order:2"] next_page_token: "b")"), StatusOfRun("running"),
                      StatusOfRun("failed"), std::string(R"(actors: "order:3" next_page_token: "c")"),
                      StatusOfRun("cancelled")};
  EXPECT_EQ(Do("workflow list order --status=failed --status=cancelled --limit=2 --after=a -o json"),
            "{\"type\":\"order\",\"id\":\"2\",\"status\":\"failed\",\"started_ms\":1000}\n"
            "{\"type\":\"order\",\"id\":\"3\",\"status\":\"cancelled\",\"started_ms\":1000}\n"
            "|2 shown, more: --after=c\n|0");
  EXPECT_EQ(virtual_.requests.at(0), R"(type: "order" page_size: 2 page_token: "a" sorted: true)");
  EXPECT_EQ(virtual_.requests.at(3), R"(type: "order" page_size: 1 page_token: "b" sorted: true)");
}

TEST_F(WorkflowCommandsTest, CompletesWorkflowsAndTheIdsOfTheirRuns) {
  const auto words = [&](std::string_view line) { return Complete(line, api_, NodeControl::kNone, &virtual_).words; };
  EXPECT_THAT(words("workflow describe o"), ElementsAre("order"));
  virtual_.answers = {std::string(R"(actors: ["order:17", "order:1 b"])")};
  EXPECT_THAT(words("workflow cancel order 1"), ElementsAre("17", "\"1 b\""));
  EXPECT_THAT(virtual_.requests, ElementsAre(HasSubstr(R"(id_prefix: "1")")));
}

}  // namespace
}  // namespace troupe
