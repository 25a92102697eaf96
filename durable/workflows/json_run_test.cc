#include "durable/workflows/json_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"

namespace troupe::durable {
namespace {

using testing::HasSubstr;

absl::StatusOr<ConvertedRun> RunWith(const std::string& members, const std::string& actor = "order:17",
                                     RunDetail detail = RunDetail::kWhole) {
  return RunFromJson(actor, absl::StrCat(R"({"workflow": 1, "status": "running", )", members, "}"), detail);
}

std::string TextOfRunWith(const std::string& members, RunDetail detail = RunDetail::kWhole) {
  const auto converted = RunWith(members, "order:17", detail);
  return converted.ok() ? converted->run.ShortDebugString() : converted.status().ToString();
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
      R"(entries { kind: CALL name: "shop.pay" done_ms: 6 error { code: 5 message: "no card" } } )"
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
    const auto run =
        RunWith(absl::StrCat(R"("input": )", json, R"(, "log": [{"kind": "call", "result": )", json, "}]"));
    ASSERT_TRUE(run.ok()) << run.status();
    EXPECT_EQ(run->run.input_json(), json);
    EXPECT_EQ(run->run.entries(0).result_json(), json);
  }
}

TEST(JsonRunTest, DecodesTextsAndIgnoresUnknownAndNullFields) {
  const auto run = RunWith(R"("later": [1], "ended_ms": null, "cancel": null, "turn_error": "caf\u00e9\n",
      "status": "failed", "error": {"code": "ABORTED", "message": "cut \ud83d", "later": 1})");
  ASSERT_TRUE(run.ok()) << run.status();
  EXPECT_EQ(run->run.ended_ms(), 0);
  EXPECT_FALSE(run->run.cancel_requested());
  EXPECT_EQ(run->turn_error, "café\n");
  EXPECT_EQ(run->run.error().message(), R"(cut \ud83d)");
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
      {R"("log": [{"kind": "call", "error": []}])", "error"},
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
  EXPECT_EQ(StepActorOf(RunWith(members)->run, 1), "eu.shop:order:17/5.2.1");
  const std::string longest = "order:" + std::string(244, 'x');
  EXPECT_EQ(StepActorOf(RunWith(members, longest)->run, 1), "eu.shop:" + longest + "/5.2.1");
  EXPECT_EQ(StepActorOf(RunWith(members, longest + "x")->run, 1), "eu.shop:e0e7c5ef144008fc01bc0b6f97e721d8/5.2.1");
}

}  // namespace
}  // namespace troupe::durable
