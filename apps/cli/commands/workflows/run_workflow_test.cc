#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <sstream>

#include "absl/strings/str_cat.h"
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

// A GetRunResponse whose run has these further fields.
std::string FoundRun(const std::string& status, const std::string& fields = "") {
  return absl::StrCat(R"(run { actor: "order:17" input_json: '{"n":1}' started_ms: 1000 status: )", status, " ", fields,
                      " } ");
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

  const std::string pending_ = R"(run { actor: "order:17" status: PENDING })";
  const absl::Status no_run_ = absl::NotFoundError("there is no run");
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

  virtual_.answers = {FoundRun("RUNNING"), FoundRun("RUNNING")};
  EXPECT_EQ(Do("workflow signal order 17 approve - --idempotency-key=k", "true"),
            "OK  sent the signal approve to order:17\n||0");
  EXPECT_EQ(Do("workflow cancel order 17"), "OK  requested the cancellation of order:17\n||0");
  EXPECT_EQ(Do("workflow cancel order 17 --withdraw"), "OK  requested the cancellation of order:17\n||0");
  EXPECT_THAT(Do("workflow signal order 17 approve"), EndsWith("||0"));
  ASSERT_THAT(actors_.tells, SizeIs(4));
  EXPECT_EQ(actors_.tells[0].message(), "signal");
  EXPECT_EQ(actors_.tells[0].json(), R"({"name":"approve","value":true})");
  EXPECT_EQ(actors_.tells[0].idempotency_key(), "k");
  EXPECT_EQ(actors_.tells[1].message(), "cancel");
  EXPECT_EQ(actors_.tells[1].json(), "null");
  EXPECT_EQ(actors_.tells[2].json(), R"({"withdraw":true})");
  EXPECT_EQ(actors_.tells[3].json(), R"({"name":"approve"})");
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
      {"workflow retry order", "give a run's ID, or --status=failed"},
      {"workflow retry order --status=cancelled", "give a run's ID, or --status=failed"},
      {"workflow retry order 17 --status=failed", "not a flag of workflow retry"},
      {"workflow retry order --status=failed --from-entry=1", "not a flag of workflow retry"},
      {"workflow retry order 17 --from-entry=-1", "--from-entry"},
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

TEST_F(WorkflowCommandsTest, ReportsWhatTheRunHasDropped) {
  actors_.drops_tells = true;
  EXPECT_EQ(Do("workflow signal order 17 approve"),
            "|error: the run order:17 has finished, so the signal was dropped\n|1");
  EXPECT_EQ(Do("workflow cancel order 17 -o json"),
            "{\"type\":\"order\",\"id\":\"17\",\"ok\":false,\"dropped\":true}\n"
            "|error: the run order:17 has finished or has not been started; nothing was cancelled\n|1");
  EXPECT_THAT(Do("tell order:17 cancel"), HasSubstr("dropped"));
  EXPECT_THAT(Do("tell order:17 cancel -o json"), HasSubstr(R"("dropped":true)"));
  EXPECT_THAT(virtual_.requests, IsEmpty());
}

TEST_F(WorkflowCommandsTest, SignalsARunThatHasNotStartedOrCannotBeRead) {
  virtual_.answers = {pending_, absl::UnavailableError("no leader")};
  EXPECT_THAT(Do("workflow signal order 17 approve"), EndsWith("keeps the signal until then\n|0"));
  EXPECT_THAT(Do("workflow signal order 17 approve"), EndsWith("||0"));
  EXPECT_THAT(actors_.tells, SizeIs(2));
}

TEST_F(WorkflowCommandsTest, APlainCancellationCountsWhatAWithdrawalWouldEnd) {
  virtual_.answers = {FoundRun("RUNNING", R"(entries { kind: CALL } entries { kind: CALL unsent: true }
      entries { kind: CALL done_ms: 1 } entries { kind: CALL compensates: true } entries { kind: CALL withdrawn: true }
      entries { kind: CHANGED } entries { kind: CHILD withdrawn: true })")};
  EXPECT_EQ(Do("workflow cancel order 17"),
            "OK  requested the cancellation of order:17\n"
            "|note: 2 steps are still open, and will run; with --withdraw, no further attempt begins\n"
            "note: the open steps of 1 child run will run; with --withdraw, no further attempt begins\n|0");
}

TEST_F(WorkflowCommandsTest, RetriesOneRun) {
  EXPECT_EQ(Do("workflow retry order 17"), "OK  order:17 continues\n||0");
  EXPECT_EQ(Do("workflow retry order 17 --from-entry=0"), "OK  order:17 continues\n||0");
  EXPECT_EQ(actors_.asks.at(0).ShortDebugString(), R"(actor: "order:17" message: "retry" json: "{}")");
  EXPECT_EQ(actors_.asks.at(1).json(), R"({"from_entry":0})");
}

TEST_F(WorkflowCommandsTest, RetriesAllFailedRunsUnlessTheClusterFails) {
  const auto retry_all = [&](const std::string& flags = "") {
    virtual_.answers = {std::string(R"(runs { actor: "order:1" } next_page_token: "b")"),
                        std::string(R"(next_page_token: "c")"), std::string(R"(runs { actor: "order:2" })")};
    return Do("workflow retry order --status=failed " + flags);
  };
  EXPECT_EQ(retry_all(), "OK  order:1 continues\nOK  order:2 continues\n||0");
  EXPECT_EQ(virtual_.requests.back(), R"(type: "order" statuses: FAILED page_token: "c")");

  actors_.failure =
      ActorApi::WithCallError(absl::FailedPreconditionError("refunded"), CallError::APPLICATION, CallError::DELIVERED);
  EXPECT_THAT(retry_all(), AllOf(ContainsRegex("no: refunded.*\nno: refunded"),
                                 EndsWith("|error: 2 of 2 failed runs refused the retry\n|1")));
  EXPECT_THAT(Do("workflow retry order 1"), EndsWith("that --from-entry takes\n|1"));
  EXPECT_THAT(retry_all("-o json"), HasSubstr(R"({"type":"order","id":"2","ok":false,"error":"refunded)"));

  actors_.asks.clear();
  actors_.failure =
      ActorApi::WithCallError(absl::DeadlineExceededError("x"), CallError::TIMEOUT, CallError::MAYBE_DELIVERED);
  EXPECT_THAT(retry_all(), AllOf(HasSubstr("stopped at order:1\n"), EndsWith("|4")));
  EXPECT_THAT(actors_.asks, SizeIs(1));

  virtual_.answers.clear();
  EXPECT_EQ(Do("workflow retry order --status=failed"), "|no run has failed\n|0");
}

TEST_F(WorkflowCommandsTest, RetriesNoChildAmongAllFailedRuns) {
  virtual_.answers = {std::string(R"(runs { actor: "order:1" parent: "trip:7" } runs { actor: "order:2" })")};
  EXPECT_THAT(Do("workflow retry order --status=failed"),
              AllOf(HasSubstr("no: order:1 is a child of trip:7; retry that run"), EndsWith("refused the retry\n|1")));
  ASSERT_THAT(actors_.asks, SizeIs(1));
  EXPECT_EQ(actors_.asks[0].actor(), "order:2");
}

TEST_F(WorkflowCommandsTest, DescribesChildrenWithdrawalsAndCompensations) {
  const std::string answer = FoundRun("RUNNING", R"(cancel_requested: true parent: "trip:1" progress_json: "0.5"
      entries { kind: CALL name: "shop.pay" done_ms: 2000 error { code: 9 type: "Declined" message: "no" } }
      entries { kind: CALL name: "shop.ship" done_ms: 2000 withdrawn: true error { code: 1 may_have_run: true } }
      entries { kind: SIGNAL name: "go" done_ms: 2000 replaced: true }
      entries { kind: CHILD name: "refund" child: "refund:a" compensates: true })");
  virtual_.answers = {answer, answer};
  EXPECT_EQ(
      Do("workflow describe order 17 -o plain"),
      "Run\torder:17\nStatus\trunning\n"
      "Cancel\trequested, but 1 open step compensates for an error, which only troupe actor delete order:17 stops\n"
      "Progress\t0.5\nParent\ttrip:1\nInput\t{\"n\":1}\nStarted\t1970-01-01T00:00:01.000Z\n"
      "Entry\t0\tcall\tshop.pay\tfailed\t1970-01-01T00:00:02.000Z\tFAILED_PRECONDITION: no (Declined)\n"
      "Entry\t1\tcall\tshop.ship\tcancelled, withdrawn, may have run\t1970-01-01T00:00:02.000Z\tCANCELLED\n"
      "Entry\t2\tsignal\tgo\treplaced\t1970-01-01T00:00:02.000Z\t-\n"
      "Entry\t3\tchild\trefund:a\twaiting, compensates\t-\t-\n"
      "Waiting\tfor the child run refund:a\n||0");
  EXPECT_THAT(Do("workflow describe order 17 -o json"),
              AllOf(HasSubstr(R"("parent":"trip:1","progress":0.5,)"), HasSubstr(R"("message":"no","type":"Declined")"),
                    HasSubstr(R"("withdrawn":true)"), HasSubstr(R"("may_have_run":true)"),
                    HasSubstr(R"("replaced":true)"), HasSubstr(R"("child":"refund:a","compensates":true)"),
                    HasSubstr(R"("waiting":[{"for":"child","entry":3,"name":"refund","actor":"refund:a"}])")));
}

TEST_F(WorkflowCommandsTest, DescribesEveryKindOfFinishedEntry) {
  virtual_.answers = {FoundRun("COMPLETED", R"(ended_ms: 9000 epoch: 2 result_json: '"ok"' cancel_requested: true
      entries { kind: CALL name: "shop.charge" done_ms: 2000 result_json: "12345678901234567890123" }
      entries { kind: CALL name: "shop.ship" done_ms: 3000 error { code: 5 message: "no address" } }
      entries { kind: SIGNAL name: "approve" done_ms: 4000 result_json: "null" }
      entries { kind: SIGNAL name: "pay" until_ms: 5000 done_ms: 5000 timed_out: true }
      entries { kind: SLEEP until_ms: 6000 done_ms: 6000 }
      entries { kind: CHANGED name: "v2" }
      entries { kind: SLEEP done_ms: 7000 error { code: 1 message: "by request" } }
      entries { done_ms: 8000 }
      entries { kind: CALL name: "shop.mail" })")};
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
    7  unknown  -            done       1970-01-01T00:00:08.000Z  -
    8  call     shop.mail    abandoned  -                         -
Result     "ok"
||0)");
  EXPECT_THAT(virtual_.requests, SizeIs(1));
}

TEST_F(WorkflowCommandsTest, DescribesEveryKindOfWait) {
  const std::string run = FoundRun("RUNNING", R"(unread_signals { name: "tip" value_json: "5" }
      entries { kind: CALL name: "shop.charge" }
      entries { kind: CALL name: "mail.send" }
      entries { kind: SIGNAL name: "approve" until_ms: 99999999999000 }
      entries { kind: SIGNAL name: "pay" }
      entries { kind: SLEEP until_ms: 2000 }
      entries { kind: CALL name: "shop.ship" unsent: true })");
  const std::string answer = run + R"(dead_letters: 1 no_worker: true function_attempt: 2 function_error: "bug"
      steps { entry: 0 actor: "shop:order:17/1000.0.0" attempt: 3 error: "bank down" }
      steps { entry: 1 actor: "mail:order:17/1000.0.1" no_worker: true })";
  virtual_.answers = {answer, answer};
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
  EXPECT_THAT(virtual_.requests, ElementsAre(R"(actor: "order:17" attempts: true)"));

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
  virtual_.answers = {FoundRun("RUNNING") + R"(function_error: "KeyError")", pending_};
  EXPECT_THAT(Do("workflow describe order 17"), EndsWith("of the workflow's function; KeyError\n||0"));
  EXPECT_EQ(Do("workflow describe order 17 -o plain"),
            "Run\torder:17\nStatus\tpending\nWaiting\tfor its start; only signals have arrived\n||0");
}

TEST_F(WorkflowCommandsTest, CountsTheStepsThatTheNodeCouldNotRead) {
  const std::string step = R"(entries { kind: CALL name: "shop.pack" } )";
  virtual_.answers = {FoundRun("RUNNING", step + step) + R"(steps_error: "no leader")"};
  EXPECT_THAT(
      Do("workflow describe order 17"),
      EndsWith("for 2 steps, not inspected\n|note: retries and missing workers may not be shown: no leader\n|0"));
}

TEST_F(WorkflowCommandsTest, ShowsNoNullForAValueThatIsWithheld) {
  const std::string answer = R"(values_withheld: true run { actor: "order:17" status: RUNNING
      entries { kind: CALL name: "shop.pay" done_ms: 1 error { code: 5 } } unread_signals { name: "tip" } })";
  virtual_.answers = {answer, answer};
  EXPECT_THAT(Do("workflow describe order 17 -o plain"), AllOf(HasSubstr("Input\t(needs the permission --inspect)\n"),
                                                               HasSubstr("\tNOT_FOUND\n"), Not(HasSubstr("null"))));
  EXPECT_THAT(Do("workflow describe order 17 -o json"),
              AllOf(HasSubstr(R"("values_withheld":true)"), Not(HasSubstr("null"))));
}

TEST_F(WorkflowCommandsTest, EscapesControlCharactersInEveryFormat) {
  // U+009B and U+2066 need no escape in JSON, but a terminal acts on them.
  const std::string text = R"( "a\033\n\302\233\342\201\246" )";
  const std::string json = R"( '"a\\u001b\\n\302\233\342\201\246"' )";
  const std::string error = absl::StrCat("error { code: 2 message:", text, "}");
  const std::string run = FoundRun("FAILED", absl::StrCat(error, " unread_signals { name:", text, "value_json:", json,
                                                          "} entries { name:", text, "result_json:", json, "}"));
  const std::string page = absl::StrCat(R"(runs { actor: "order:a\033\n" status: FAILED )", error,
                                        "} runs { actor: 'order:b' stuck_error:", text, "progress_json:", json, "}");
  for (const std::string format : {"table", "plain", "json"}) {
    virtual_.answers = {run, page};
    // The fake answers in order, and compilers differ in which operand of + they evaluate first.
    std::string output = Do("workflow describe order 17 --wait -o " + format);
    output += Do("workflow list order -o " + format);
    EXPECT_THAT(output, AllOf(ContainsRegex(R"(a\\(x|u00)1b\\n)"), Not(HasSubstr("\x1b")), Not(HasSubstr("\xc2\x9b")),
                              Not(HasSubstr("\xe2\x81\xa6")), Not(HasSubstr("1b\n")), EndsWith("||0")));
  }
}

TEST_F(WorkflowCommandsTest, ExplainsARunThatIsMissingOrUnreadable) {
  virtual_.answers = {no_run_, no_run_, absl::DataLossError(R"(the state of order:17 has a malformed field "log")")};
  EXPECT_EQ(
      Do("workflow describe order 17 --wait"),
      "|error: the run order:17 has not been started, or has expired\n  troupe workflow list order shows the runs\n|1");
  EXPECT_THAT(Do("workflow describe ordr 17"), AllOf(HasSubstr("nearest: order"), EndsWith("|1")));
  EXPECT_EQ(Do("workflow describe order 17 --wait"),
            "|error: the state of order:17 has a malformed field \"log\"\n  troupe actor describe order:17 shows its "
            "state\n|5");
}

TEST_F(WorkflowCommandsTest, WaitsForTheEndAndOutlastsAFailover) {
  virtual_.answers = {FoundRun("RUNNING"), FoundRun("RUNNING"), absl::UnavailableError("no leader"),
                      FoundRun("COMPLETED", R"(ended_ms: 2000 result_json: "7")")};
  EXPECT_EQ(Do("workflow start order --wait 17 -o json"),
            R"({"type":"order","id":"17","status":"completed","started_ms":1000,"ended_ms":2000,"input":{"n":1},)"
            R"("epoch":0,"log":[],"signals":[],"waiting":[],"cancel_requested":false,"dead_letters":0,"result":7})"
            "\n||0");
  const std::string wait = R"(actor: "order:17" wait_ms: 20000 attempts: true)";
  EXPECT_THAT(virtual_.requests, ElementsAre(R"(actor: "order:17" attempts: true)", wait, wait, wait));
}

TEST_F(WorkflowCommandsTest, TheExitCodeOfAWaitSaysHowTheRunHasEnded) {
  virtual_.answers = {FoundRun("FAILED", R"(error { code: 10 message: "no" })"), FoundRun("CANCELLED"),
                      FoundRun("FAILED"), FoundRun("RUNNING"), absl::PermissionDeniedError("revoked")};
  EXPECT_THAT(Do("workflow describe order 17 --wait"), EndsWith("|error: the run failed: ABORTED: no\n|1"));
  EXPECT_THAT(Do("workflow describe order 17 --wait"), EndsWith("|error: the run was cancelled\n|1"));
  EXPECT_THAT(Do("workflow describe order 17"), EndsWith("||0"));
  EXPECT_THAT(Do("workflow describe order 17 --wait"), AllOf(HasSubstr("revoked"), EndsWith("|5")));
}

TEST_F(WorkflowCommandsTest, PausesIfANodeAnswersEarly) {
  virtual_.answers.assign(100, FoundRun("RUNNING"));
  EXPECT_THAT(Do("workflow describe order 17 --wait=300ms"), EndsWith("the run has not finished, and continues\n|6"));
  // The first request, and at most two waits.
  EXPECT_LE(virtual_.requests.size(), 3);
}

TEST_F(WorkflowCommandsTest, ListsRunsAndNamesThoseThatAreUnreadable) {
  virtual_.answers = {std::string(R"(runs { actor: "order:1" status: RUNNING started_ms: 1000 }
      runs { actor: "order:2" status: RUNNING started_ms: 1000 stuck_error: "bank down" }
      runs { actor: "order:4" status: FAILED started_ms: 1000 ended_ms: 2000 error { code: 10 message: "no" } }
      unreadable: 'the state of order:3 has a malformed field "status"')")};
  EXPECT_EQ(Do("workflow list order"),
            "ID  STATUS   STARTED                   ENDED                     ERROR\n"
            "1   running  1970-01-01T00:00:01.000Z  -                         -\n"
            "2   running  1970-01-01T00:00:01.000Z  -                         bank down\n"
            "4   failed   1970-01-01T00:00:01.000Z  1970-01-01T00:00:02.000Z  ABORTED: no\n"
            "|note: left out, because the state of order:3 has a malformed field \"status\"\n|0");
  EXPECT_EQ(Do("workflow list order"), "|no runs\n|0");
  virtual_.answers = {absl::FailedPreconditionError("use troupe actor list for this type")};
  EXPECT_THAT(Do("workflow list other"), EndsWith("use troupe actor list for this type\n|1"));
}

TEST_F(WorkflowCommandsTest, TheLimitCountsOnlyTheRunsWithTheStatus) {
  virtual_.answers = {
      std::string(R"(runs { actor: "order:2" status: FAILED started_ms: 1000 } next_page_token: "b")"),
      std::string(R"(runs { actor: "order:3" status: CANCELLED started_ms: 1000 } next_page_token: "c")")};
  EXPECT_EQ(Do("workflow list order --status=failed --status=cancelled --limit=2 --after=a -o json"),
            "{\"type\":\"order\",\"id\":\"2\",\"status\":\"failed\",\"started_ms\":1000}\n"
            "{\"type\":\"order\",\"id\":\"3\",\"status\":\"cancelled\",\"started_ms\":1000}\n"
            "|2 shown, more: --after=c\n|0");
  const std::string filter = R"(type: "order" statuses: FAILED statuses: CANCELLED )";
  EXPECT_THAT(virtual_.requests,
              ElementsAre(filter + R"(page_size: 2 page_token: "a")", filter + R"(page_size: 1 page_token: "b")"));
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
