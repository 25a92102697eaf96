#include "apps/cli/commands/workflows/workflow_run.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

using testing::HasSubstr;

absl::StatusOr<WorkflowRun> RunWith(const std::string& members, const std::string& actor = "order:17") {
  return ParseWorkflowRun(actor, absl::StrCat(R"({"workflow": 1, "status": "running", )", members, "}"));
}

TEST(WorkflowRunTest, KeepsValuesExactlyAsTheyAreStored) {
  const std::string deep = std::string(100'000, '[') + std::string(100'000, ']');
  for (const std::string& json :
       {std::string("123456789012345678901234567890"), std::string("1.10"),
        std::string(R"({"b": "},\"]:\\", "a": [1, {}]})"), std::string(R"("\ud83d")"), deep}) {
    const auto run =
        RunWith(absl::StrCat(R"("input": )", json, R"(, "log": [{"kind": "call", "result": )", json, "}]"));
    ASSERT_TRUE(run.ok()) << run.status();
    EXPECT_EQ(run->input_json, json);
    EXPECT_EQ(run->log.at(0).result_json, json);
  }
}

TEST(WorkflowRunTest, DecodesTextsAndIgnoresUnknownAndNullFields) {
  const auto run = RunWith(R"("later": [1], "ended_ms": null, "cancel": null, "turn_error": "caf\u00e9\n",
                              "error": {"code": "ABORTED", "message": "cut \ud83d", "later": 1})");
  ASSERT_TRUE(run.ok()) << run.status();
  EXPECT_EQ(run->ended_ms, std::nullopt);
  EXPECT_FALSE(run->cancel_requested);
  EXPECT_EQ(run->turn_error->message, "café\n");
  EXPECT_EQ(run->error->message, R"(cut \ud83d)");
}

TEST(WorkflowRunTest, OtherStatesAreNoRuns) {
  for (const char* state : {"", "5", "[]", "{", "}", "{}", R"({"workflow": "order"})", R"({"a": {"workflow": 1}})",
                            R"({"workflow": 1,})", R"({"workflow": 1, "a": "})", R"({"workflow": 1, "a": ]})",
                            R"({"workflow": 1, "a"})", R"({"workflow": 1, "a": "\})"}) {
    EXPECT_EQ(ParseWorkflowRun("cart:a", state).status(),
              absl::NotFoundError("cart:a is an actor, but not the run of a workflow"))
        << state;
  }
}

TEST(WorkflowRunTest, ALaterFormatNeedsANewerRelease) {
  const absl::Status status = ParseWorkflowRun("order:17", R"({"workflow": 2})").status();
  EXPECT_TRUE(absl::IsUnimplemented(status));
  EXPECT_THAT(std::string(status.message()), HasSubstr("version 2"));
}

TEST(WorkflowRunTest, AMalformedFieldIsNamed) {
  const std::pair<std::string, std::string> cases[] = {
      {R"("status": 5)", "status"},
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

TEST(WorkflowRunTest, TheIdOfAStepIsHashedOnlyIfItIsTooLong) {
  const std::string members =
      R"("started_ms": 5, "epoch": 2, "log": [{"kind": "sleep"}, {"kind": "call", "name": "eu.shop.pay"}])";
  EXPECT_EQ(StepActorOf(*RunWith(members), 1), "eu.shop:order:17/5.2.1");
  const std::string longest = "order:" + std::string(244, 'x');
  EXPECT_EQ(StepActorOf(*RunWith(members, longest), 1), "eu.shop:" + longest + "/5.2.1");
  EXPECT_EQ(StepActorOf(*RunWith(members, longest + "x"), 1), "eu.shop:e0e7c5ef144008fc01bc0b6f97e721d8/5.2.1");
}

}  // namespace
}  // namespace troupe
