#include "durable/workflows/run_machine.h"

#include <gmock/gmock.h>
#include <google/protobuf/text_format.h>
#include <google/protobuf/util/json_util.h>
#include <gtest/gtest.h>

#include <fstream>
#include <memory>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "durable/workflows/json_fields.h"
#include "durable/workflows/json_hash.h"
#include "durable/workflows/run_messages.h"
#include "durable/workflows/run_names.h"
#include "durable/workflows/run_views.h"

namespace troupe::durable {
namespace {

using actor::v1::Run;
using testing::ElementsAre;
using testing::HasSubstr;

// A machine that is loaded from what it has stored before each step, as if its owner failed all the time.
class StoredMachine {
 public:
  RunMachine& Reload() {
    if (std::optional<RunMachine::Changes> changes = machine_->TakeChanges()) {
      if (changes->drops_pages) pages_.clear();
      pages_.insert(pages_.end(), changes->pages.begin(), changes->pages.end());
      stored_ = machine_->stored();
    }
    RunLog log;
    for (const std::string& page : pages_) EXPECT_TRUE(log.AppendPage(page));
    EXPECT_TRUE(log.AppendPage(stored_.recent()));
    EXPECT_EQ(DescribeRun("", stored_, log).SerializeAsString(),
              DescribeRun("", machine_->stored(), machine_->log()).SerializeAsString());
    machine_ = std::make_unique<RunMachine>("order:17", stored_, std::move(log));
    machine_->set_keep_ms(60'000);
    machine_->CheckInvariants();
    return *machine_;
  }
  size_t pages() const { return pages_.size(); }

 private:
  pb::StoredRun stored_;
  std::vector<std::string> pages_;
  std::unique_ptr<RunMachine> machine_ = std::make_unique<RunMachine>("order:17");
};

std::string TextOfOutcome(const RunLog& log, uint32_t position) {
  const RunLog::Entry& entry = log.entries()[position];
  const RunOutcome& outcome = *entry.outcome;
  std::string what = log.ValueOf(entry).empty() ? "slept" : log.ValueOf(entry);
  if (outcome.timed_out()) what = "timed out";
  if (outcome.has_error()) what = absl::StatusCodeToString(static_cast<absl::StatusCode>(outcome.error().code()));
  if (outcome.cancellation() != 0) what = absl::StrCat("cancellation ", outcome.cancellation());
  return absl::StrCat(position, " at ", outcome.time_ms(), ": ", what);
}

// Carries out a step of workflow_cases.json. Gives its answer.
std::string CarryOut(RunMachine& machine, JsonFields& step, std::vector<std::string>& requests) {
  const int64_t now = step.Count("at");
  std::string malformed;
  if (step.Has("message")) {
    const absl::StatusOr<bool> taken =
        ApplyRunMessage(machine, {step.Text("message"), std::string(step.Json("argument")), "id", now});
    return !taken.ok() ? absl::StatusCodeToString(taken.status().code()) : *taken ? "" : "dropped";
  }
  if (step.Has("outcome")) {
    JsonFields outcome("outcome", step.Json("outcome"), malformed);
    const std::string context = RequestContextOf(machine.stored(), static_cast<uint32_t>(outcome.Count("entry")));
    const std::string rest = outcome.Has("error") ? R"("error":{"code":)" + outcome.JsonOrNull("error") + "}"
                                                  : R"("reply":)" + outcome.JsonOrNull("reply");
    ApplyStepDone(machine, absl::StrCat(R"({"context":)", context, ",", rest, "}"), now);
  } else if (step.Has("commands")) {
    actor::v1::InvocationResult::Turn turn;
    EXPECT_TRUE(
        google::protobuf::util::JsonStringToMessage(R"({"commands":)" + step.JsonOrNull("commands") + "}", &turn).ok());
    EXPECT_EQ(machine.CheckCommands(turn.commands()), absl::OkStatus());
    const auto seen =
        static_cast<uint32_t>(step.Has("seen") ? step.Count("seen") : std::ssize(machine.log().finished()));
    for (const RunMachine::Request& request : machine.OnCommands(turn.commands(), step.Flag("more"), seen, now)) {
      requests.push_back(std::to_string(request.entry));
    }
  } else {
    machine.OnTime(now);
  }
  return "";
}

void CheckStep(RunMachine& machine, JsonFields& step) {
  const auto expected = [&](const char* name) {
    std::vector<std::string> items;
    for (const std::string_view item : step.Items(name))
      items.push_back(DecodeJsonString(item).value_or(std::string(item)));
    return items;
  };
  const uint64_t epoch = machine.stored().epoch();
  const size_t outcomes = machine.log().finished().size();
  std::vector<std::string> requests, withdrawals, finished;
  EXPECT_EQ(CarryOut(machine, step, requests), step.Text("answer"));
  while (const auto request = machine.TakeWithdrawal()) withdrawals.push_back(std::to_string(request->entry));
  for (size_t i = machine.stored().epoch() == epoch ? outcomes : 0; i < machine.log().finished().size(); ++i) {
    finished.push_back(TextOfOutcome(machine.log(), machine.log().finished()[i]));
  }
  EXPECT_EQ(finished, expected("finished"));
  EXPECT_EQ(requests, expected("requests"));
  EXPECT_THAT(withdrawals, testing::UnorderedElementsAreArray(expected("withdrawals")));
  const bool has_expired = !machine.running() && machine.IsDue(step.Count("at"));
  const std::string status = has_expired ? "DELETED" : Run::Status_Name(machine.stored().status());
  EXPECT_EQ(status, step.Has("status") ? step.Text("status") : status);
  EXPECT_TRUE(!step.Has("replay") || step.Flag("replay") == machine.needs_replay());
  EXPECT_TRUE(!step.Has("due") || step.Count("due") == machine.stored().due_ms()) << machine.stored().due_ms();
  EXPECT_TRUE(!step.Has("unread") || step.Count("unread") == std::ssize(machine.log().unread()));
}

TEST(RunMachineTest, PassesTheCasesThatTheTestKitsShare) {
  std::ostringstream file;
  file << std::ifstream("clients/conformance/workflow_cases.json").rdbuf();
  const std::string json = file.str();
  std::string malformed;
  JsonFields cases("cases", JsonFields("file", json, malformed).Json("cases"), malformed);
  ASSERT_GT(cases.members().size(), 20U);
  for (const auto& [name, steps] : cases.members()) {
    StoredMachine stored;
    for (const std::string_view each : cases.Items(name)) {
      SCOPED_TRACE(name + ": " + std::string(each));
      JsonFields step("step", each, malformed);
      CheckStep(stored.Reload(), step);
    }
  }
  EXPECT_EQ(malformed, "");
}

// The remaining tests are of what the kits do not model.
class StartedRunTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_EQ(machine().Start("1", "origin", kNow), absl::OkStatus()); }

  RunMachine& machine() { return stored_.Reload(); }
  static RunCommands CommandsOf(const std::string& text) {
    actor::v1::InvocationResult::Turn turn;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &turn)) << text;
    return turn.commands();
  }
  std::vector<RunMachine::Request> Replay(const std::string& text) {
    RunMachine& run = machine();
    EXPECT_EQ(run.CheckCommands(CommandsOf(text)), absl::OkStatus());
    return run.OnCommands(CommandsOf(text), /*more=*/false, static_cast<uint32_t>(run.log().finished().size()), kNow);
  }
  static std::string Call(uint32_t entry, const std::string& more = "argument_hash: 1") {
    return absl::StrCat("commands { make { entry: ", entry, " kind: CALL name: 'shop.pay' ", more, " } }");
  }
  void Answer(uint32_t entry, const std::string& json) {
    RunOutcome outcome;
    outcome.set_entry(entry);
    json.empty() ? outcome.mutable_error()->set_code(9) : outcome.set_json(json);
    machine().OnOutcome(outcome, kNow);
  }
  std::string Retry(std::optional<uint32_t> from_entry = std::nullopt) {
    return std::string(machine().Retry(from_entry, kNow).message());
  }
  actor::v1::Run Describe() {
    const RunMachine& run = machine();
    return DescribeRun(run.name(), run.stored(), run.log());
  }

  static constexpr int64_t kNow = 1000;
  StoredMachine stored_;
};

TEST_F(StartedRunTest, NamesAndIdsNeverChange) {
  const RunMachine::Request request = Replay(Call(0)).at(0);
  EXPECT_EQ(request.target, "shop:order:17/1000.0.0");
  EXPECT_EQ(request.context_json, "[1000,0,0]");
  EXPECT_EQ(request.id, "48ddd187bf87c04f837fc3c82e037688");
  EXPECT_EQ(HashOfJsonValue(R"({"a":[1,"b",null,0.5]})"), 16224821183213348971U);
}

TEST_F(StartedRunTest, ARetrySendsTheUnhandledCallAgainUnderItsId) {
  const std::string id = Replay(Call(0) + Call(1)).at(0).id;
  EXPECT_THAT(Retry(), HasSubstr("it has not failed"));
  Answer(0, "");
  Replay("commands { fail { error { code: 9 } unhandled: 0 } }");
  EXPECT_THAT(Retry(/*from_entry=*/0), HasSubstr(R"(entry 1, "shop.pay", has not finished)"));
  EXPECT_THAT(Retry(/*from_entry=*/2), HasSubstr("has no entry 2"));
  ASSERT_EQ(Retry(), "");
  EXPECT_TRUE(machine().needs_replay());
  EXPECT_TRUE(Describe().entries(0).unsent());
  const RunMachine::Request again = Replay(Call(0)).at(0);
  EXPECT_EQ(again.id, id);
  EXPECT_TRUE(again.was_sent_before);
  EXPECT_FALSE(machine().CheckCommands(CommandsOf(Call(0))).ok()) << "it is sent once";
}

TEST_F(StartedRunTest, AfterACompensationOnlyARewindIsAllowed) {
  ASSERT_TRUE(machine().Signal("go", "7", kNow).value());
  const std::string id = Replay(Call(0) + "commands { make { entry: 1 kind: SIGNAL name: 'go' } }").at(0).id;
  Answer(0, "1");
  Replay(Call(2, "argument_hash: 1 compensates: true"));
  Answer(2, "1");
  Replay("commands { fail { error { code: 9 } } }");
  EXPECT_THAT(Retry(), HasSubstr("may have undone others; name the entry"));
  ASSERT_EQ(Retry(/*from_entry=*/0), "");
  EXPECT_EQ(Describe().entries_size(), 0);
  EXPECT_EQ(Describe().unread_signals(0).value_json(), "7");
  EXPECT_NE(Replay(Call(0)).at(0).id, id);
}

TEST_F(StartedRunTest, ARewindReturnsASignalToTheWaitThatHadItFirst) {
  const std::string wait = "commands { make { kind: SIGNAL name: 'go' entry: ";
  Replay(wait + "0 } }" + wait + "1 } }");
  ASSERT_TRUE(machine().Signal("go", "7", kNow).value());
  Replay(wait + "2 replaces: 0 } }");
  EXPECT_EQ(Describe().entries(1).result_json(), "7");
  const RunMachine& run = machine();
  EXPECT_EQ(WholeHistory(run.stored(), run.log()).outcomes(0).json(), "null");
  Replay("commands { fail { error { code: 9 } } }");
  ASSERT_EQ(Retry(/*from_entry=*/2), "");
  EXPECT_EQ(Describe().entries(0).result_json(), "7");
  EXPECT_EQ(Describe().entries(1).done_ms(), 0);
}

TEST_F(StartedRunTest, ASecondCancellationThatWasStoredIsIgnored) {
  machine().Cancel(/*withdraw=*/false, kNow);
  Replay("commands { raised: 1 }");
  EXPECT_TRUE(ApplyRunMessage(machine(), {"cancel", "", "id", kNow, /*was_stored=*/true}).value());
  EXPECT_EQ(machine().stored().cancels(), 1U);
}

TEST_F(StartedRunTest, ARetryKeepsACancellation) {
  Replay(Call(0));
  machine().Cancel(/*withdraw=*/false, kNow);
  Answer(0, "");
  Replay("commands { fail { error { code: 9 } unhandled: 0 } }");
  ASSERT_EQ(Retry(), "");
  EXPECT_THAT(Replay(Call(0)), testing::IsEmpty());
  EXPECT_TRUE(Describe().entries(0).error().may_have_run()) << "it was sent before the retry";
  Replay("commands { raised: 1 } commands { fail { error { code: 9 } } }");
  ASSERT_EQ(Retry(/*from_entry=*/0), "");
  EXPECT_THAT(Replay(Call(0)), testing::IsEmpty()) << "the rewind has dropped the entry that had the cancellation";
}

TEST_F(StartedRunTest, ARewindMovesTheFunctionsTimeToThePresent) {
  Replay(Call(0) + "commands { make { entry: 1 kind: SLEEP until_ms: 1 } }");
  Answer(0, "1");
  for (const uint32_t from_entry : {1U, 0U}) {
    Replay("commands { fail { error { code: 9 } } }");
    ASSERT_EQ(machine().Retry(from_entry, /*now_ms=*/5000), absl::OkStatus());
    const RunMachine& run = machine();
    const actor::v1::RunHistory history = WholeHistory(run.stored(), run.log());
    EXPECT_EQ(from_entry == 1 ? history.entries(0).rewound_ms() : history.beginning().time_ms(), 5000);
  }
}

TEST_F(StartedRunTest, ACompensationThatHasFailedCanBeRetried) {
  Replay(Call(0, "argument_hash: 1 compensates: true"));
  Answer(0, "");
  Replay("commands { fail { error { code: 9 } unhandled: 0 } }");
  EXPECT_EQ(Retry(), "");
}

TEST_F(StartedRunTest, NoRewindDropsAChildThatOwesACompensation) {
  const std::string child =
      Replay("commands { make { kind: CHILD name: 'leg' argument_hash: 1 } }" + Call(1)).at(0).target;
  Answer(0, "");
  Answer(1, "1");
  const std::string fail = "commands { fail { error { code: 9 } } }";
  Replay(fail);
  machine().OnChildOwes("leg:another", true);
  EXPECT_FALSE(machine().OwesCompensation());
  machine().OnChildOwes(child, true);
  EXPECT_TRUE(machine().OwesCompensation()) << "its own parent must not drop it either";
  EXPECT_EQ(Describe().entries(0).error().code(), 9);
  ASSERT_EQ(Retry(/*from_entry=*/1), "");
  Replay(fail);
  EXPECT_THAT(Retry(/*from_entry=*/0), HasSubstr(child + ", in which a compensation has failed"));
  machine().OnChildOwes(child, false);
  EXPECT_EQ(Retry(/*from_entry=*/0), "");
}

TEST_F(StartedRunTest, AFullRunRefusesDataButCanStillCompensate) {
  const std::string large = '"' + std::string(400'000, 'x') + '"';
  Replay(Call(0) + Call(1) + Call(2) + "commands { make { entry: 3 kind: SIGNAL name: 'go' } }");
  Answer(0, large);
  Answer(1, large);
  const size_t space = kMaxRunDataBytes - machine().log().bytes();
  ASSERT_TRUE(machine().Signal("fill", std::string(space - 4, '1'), kNow).ok());
  Answer(2, "1");
  EXPECT_TRUE(absl::IsOutOfRange(machine().Signal("other", "1", kNow).status()));
  EXPECT_TRUE(machine().Signal("go", "1", kNow).ok());
  EXPECT_TRUE(absl::IsOutOfRange(machine().Signal("go", "1", kNow).status()));
  const actor::v1::Run run = Describe();
  EXPECT_THAT(run.entries(1).error().message(), HasSubstr(R"(the result of the step "shop.pay" would make)"));
  EXPECT_TRUE(run.entries(1).error().may_have_run());
  EXPECT_EQ(run.entries(2).result_json(), "1");
  EXPECT_GT(stored_.pages(), 1U);
  Replay("commands { restart { input_json: '" + std::string(500'000, '1') + "' } }");
  EXPECT_EQ(Describe().epoch(), 0U) << "the unread signal and the input do not fit together";
}

TEST_F(StartedRunTest, CommandsThatDoNotFitTheHistoryAreRefused) {
  for (const std::string& text : {Call(1), Call(0) + Call(0), "commands { return_json: '1' }" + Call(0),
                                  std::string("commands { make { kind: SIGNAL name: 'go' replaces: 0 } }")}) {
    EXPECT_FALSE(machine().CheckCommands(CommandsOf(text)).ok()) << text;
  }
}

TEST_F(StartedRunTest, AnOutcomeFromBeforeARestartIsIgnored) {
  const std::string context = Replay(Call(0) + "commands { restart { input_json: '2' } }").at(0).context_json;
  Replay(Call(0));
  ApplyStepDone(machine(), R"({"context":)" + context + R"(,"reply":1})", kNow);
  EXPECT_THAT(machine().log().open_calls(), ElementsAre(0));
}

TEST(JsonHashTest, TellsValuesApartAndNotTheirSpelling) {
  const std::vector<std::vector<std::string>> groups = {{"2", "2.0", "2e0"},
                                                        {"0", "-0.0"},
                                                        {"\"2\"", "\"\\u0032\""},
                                                        {"true"},
                                                        {"1"},
                                                        {"[1,2]"},
                                                        {"[2,1]"},
                                                        {"[[1],2]"},
                                                        {"[1,[2]]"},
                                                        {"[]"},
                                                        {"{}"},
                                                        {R"({"a":1,"b":2})", R"({ "b": 2, "a": 1 })"},
                                                        {R"({"a":2,"b":1})"},
                                                        {"123456789012345678901234567890"},
                                                        {"123456789012345678901234567891"}};
  std::set<uint64_t> hashes;
  for (const std::vector<std::string>& group : groups) {
    for (const std::string& json : group) EXPECT_EQ(HashOfJsonValue(json), HashOfJsonValue(group[0])) << json;
    EXPECT_TRUE(hashes.insert(HashOfJsonValue(group[0])).second) << group[0];
  }
}

}  // namespace
}  // namespace troupe::durable
