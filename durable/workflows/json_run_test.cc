#include "durable/workflows/json_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "durable/workflows/run_machine.h"
#include "durable/workflows/run_names.h"
#include "durable/workflows/run_views.h"

namespace troupe::durable {
namespace {

using testing::HasSubstr;

absl::StatusOr<ConvertedRun> RunWith(const std::string& members, const std::string& actor = "order:17",
                                     RunDetail detail = RunDetail::kWhole) {
  return RunFromJson(actor, absl::StrCat(R"({"workflow": 1, "status": "running", )", members, "}"), detail);
}

actor::v1::Run ViewOf(const ConvertedRun& run) { return DescribeRun("order:17", run.stored, run.log); }

std::string TextOfRunWith(const std::string& members, RunDetail detail = RunDetail::kWhole) {
  const auto converted = RunWith(members, "order:17", detail);
  return converted.ok() ? ViewOf(*converted).ShortDebugString() : converted.status().ToString();
}

TEST(JsonRunTest, ConvertsEveryField) {
  const std::string members = R"("status": "completed", "input": 1, "started_ms": 2, "ended_ms": 3, "epoch": 4,
      "result": 5, "cancel": {}, "signals": [{"name": "tip", "value": null}], "log": [
      {"kind": "call", "name": "shop.pay", "done_ms": 6, "error": {"code": "NOT_FOUND", "message": "no card"}},
      {"kind": "call", "name": "shop.ship", "unsent": true},
      {"kind": "signal", "name": "approve", "until_ms": 7, "done_ms": 8, "timed_out": true},
      {"kind": "sleep", "until_ms": 9}, {"kind": "changed", "name": "v2", "done_ms": 10}, {"kind": "later"}])";
  EXPECT_EQ(
      TextOfRunWith(members),
      R"(actor: "order:17" status: COMPLETED started_ms: 2 ended_ms: 3 epoch: 4 input_json: "1" result_json: "5" )"
      R"(entries { kind: CALL name: "shop.pay" done_ms: 6 error { code: 5 message: "no card" may_have_run: true } } )"
      R"(entries { kind: CALL name: "shop.ship" unsent: true } )"
      R"(entries { kind: SIGNAL name: "approve" until_ms: 7 done_ms: 8 timed_out: true } )"
      R"(entries { kind: SLEEP until_ms: 9 } entries { kind: CHANGED name: "v2" done_ms: 10 } entries { } )"
      R"(unread_signals { name: "tip" value_json: "null" } cancel_requested: true)");
  EXPECT_EQ(TextOfRunWith(members, RunDetail::kSummary),
            R"(actor: "order:17" status: COMPLETED started_ms: 2 ended_ms: 3 epoch: 4 cancel_requested: true)");
}

TEST(JsonRunTest, AFinishedRunAlwaysHasItsResultOrError) {
  EXPECT_THAT(TextOfRunWith(R"("status": "completed")"), HasSubstr(R"(result_json: "null")"));
  EXPECT_THAT(TextOfRunWith(R"("status": "cancelled")"), HasSubstr("error { code: 1 }"));
  EXPECT_THAT(TextOfRunWith(R"("status": "failed")"), HasSubstr("error { code: 2 }"));
  EXPECT_THAT(TextOfRunWith(R"("status": "failed", "error": {"code": "OK"})"), HasSubstr("error { code: 2 }"));
}

TEST(JsonRunTest, KeepsValuesExactlyAsTheyAreStored) {
  const std::string deep = std::string(100'000, '[') + std::string(100'000, ']');
  for (const std::string& json :
       {std::string("123456789012345678901234567890"), std::string("1.10"),
        std::string(R"({"b": "},\"]:\\", "a": [1, {}]})"), std::string(R"("\ud83d")"), deep}) {
    const auto run = RunWith(
        absl::StrCat(R"("input": )", json, R"(, "log": [{"kind": "call", "done_ms": 1, "result": )", json, "}]"));
    ASSERT_TRUE(run.ok()) << run.status();
    EXPECT_EQ(ViewOf(*run).input_json(), json);
    EXPECT_EQ(ViewOf(*run).entries(0).result_json(), json);
  }
}

TEST(JsonRunTest, DecodesTextsAndIgnoresUnknownAndNullFields) {
  const auto run = RunWith(R"("later": [1], "ended_ms": null, "cancel": null, "turn_error": "caf\u00e9\n",
      "status": "failed", "error": {"code": "ABORTED", "message": "cut \ud83d", "later": 1})");
  ASSERT_TRUE(run.ok()) << run.status();
  EXPECT_EQ(run->stored.ended_ms(), 0);
  EXPECT_FALSE(ViewOf(*run).cancel_requested());
  EXPECT_EQ(run->turn_error, "café\n");
  EXPECT_EQ(run->stored.error().message(), R"(cut \ud83d)");
}

TEST(JsonRunTest, OtherStatesAreNoRuns) {
  for (const char* state : {"", "5", "[]", "{", "}", "{}", R"({"workflow": "order"})", R"({"a": {"workflow": 1}})",
                            R"({"workflow": 1,})", R"({"workflow": 1, "a": "})", R"({"workflow": 1, "a": ]})",
                            R"({"workflow": 1, "a"})", R"({"workflow": 1, "a": "\})"}) {
    EXPECT_EQ(RunFromJson("cart:a", state, RunDetail::kWhole).status(),
              absl::FailedPreconditionError("cart:a is an actor, but not the run of a workflow"))
        << state;
  }
}

TEST(JsonRunTest, ALaterFormatIsRefused) {
  const absl::Status status = RunWith(R"("workflow": 2)").status();
  EXPECT_TRUE(absl::IsFailedPrecondition(status));
  EXPECT_THAT(std::string(status.message()), HasSubstr("a format that this node reads"));
}

TEST(JsonRunTest, AMalformedFieldIsNamed) {
  const std::pair<std::string, std::string> cases[] = {
      {R"("status": 5)", "status"},
      {R"("status": "paused")", "status"},
      {R"("started_ms": "soon")", "started_ms"},
      {R"("epoch": -1)", "epoch"},
      {R"("log": {})", "log"},
      {R"("log": [7])", "log"},
      {R"("log": [{}])", "kind"},
      {R"("log": [{"kind": "sleep", "until_ms": 1e99}])", "until_ms"},
      {R"("log": [{"kind": "call", "done_ms": 1, "error": []}])", "error"},
      {R"("signals": [{"value": 1}])", "name"},
  };
  for (const auto& [members, field] : cases) {
    EXPECT_EQ(RunWith(members).status(),
              absl::DataLossError(absl::StrCat("the state of order:17 has a malformed field \"", field, "\"")));
  }
}

TEST(JsonRunTest, TheIdOfAStepIsHashedOnlyIfItIsTooLong) {
  const std::string members =
      R"("started_ms": 5, "epoch": 2, "log": [{"kind": "sleep"}, {"kind": "call", "name": "eu.shop.pay"}])";
  const ConvertedRun run = RunWith(members).value();
  const auto target = [&](const std::string& name) { return TargetOf(name, run.stored, *run.log.entries()[1].made); };
  EXPECT_EQ(target("order:17"), "eu.shop:order:17/5.2.1");
  const std::string longest = "order:" + std::string(244, 'x');
  EXPECT_EQ(target(longest), "eu.shop:" + longest + "/5.2.1");
  EXPECT_EQ(target(longest + "x"), "eu.shop:e0e7c5ef144008fc01bc0b6f97e721d8/5.2.1");
}

TEST(JsonRunTest, AFailedRunWhoseOutcomesWereDroppedCanBeRetried) {
  ConvertedRun run = RunWith(R"("status": "failed", "log": [{"kind": "call", "name": "shop.pay"}])").value();
  RunMachine machine("order:17", std::move(run.stored), std::move(run.log));
  machine.AdoptConverted(/*now_ms=*/9);
  EXPECT_FALSE(machine.Retry(/*from_entry=*/0, /*now_ms=*/9).ok());
  machine.FinishDroppedCalls(/*now_ms=*/9);
  EXPECT_EQ(machine.Retry(/*from_entry=*/0, /*now_ms=*/9), absl::OkStatus());
}

// "WHETHER_PENDING", and for each entry whether the function got the cancellation at its call, at its await, or not.
std::string CancellationOf(const std::string& cancel, const std::string& first_entry) {
  ConvertedRun run = RunWith(absl::StrCat(R"("epoch": 1, "cancel": )", cancel, R"(, "log": [{)", first_entry,
                                          R"(}, {"kind": "signal", "name": "go"}])"))
                         .value();
  RunMachine machine("order:17", std::move(run.stored), std::move(run.log));
  machine.AdoptConverted(/*now_ms=*/9);
  std::string text = machine.stored().cancels_raised() == 0 ? "pending" : "raised";
  for (const RunLog::Entry& entry : machine.log().entries()) {
    const bool cancelled = entry.outcome != nullptr && entry.outcome->cancellation() != 0;
    text += entry.made->raised_at_call() ? " call" : cancelled ? " await" : " no";
  }
  return text;
}

TEST(JsonRunTest, ReadsTheCancellationsOfAllThreeSdks) {
  const std::string ended = R"("done_ms": 5, "error": {"code": "CANCELLED"}, "kind": )";
  EXPECT_EQ(CancellationOf(R"({"behind": 0})", R"("kind": "call")"), "pending no await");
  EXPECT_EQ(CancellationOf(R"({"replaced": true})", ended + R"("call")"), "raised no no");
  EXPECT_EQ(CancellationOf(R"({"raised": "replaced"})", ended + R"("call")"), "raised no no");
  EXPECT_EQ(CancellationOf(R"({"epoch": 1, "index": 0})", ended + R"("call")"), "raised call no");
  EXPECT_EQ(CancellationOf(R"({"index": 0})", ended + R"("call")"), "raised no no") << "that was before the restart";
  EXPECT_EQ(CancellationOf(R"({"epoch": 1, "index": 0, "at_start": true})", ended + R"("sleep")"), "raised call no");
  EXPECT_EQ(CancellationOf(R"({"epoch": 1, "index": 0, "raised": "call"})", ended + R"("sleep")"), "raised call no");
  EXPECT_EQ(CancellationOf(R"({"epoch": 1, "index": 0, "raised": "await"})", ended + R"("sleep")"), "raised await no");
}

}  // namespace
}  // namespace troupe::durable
