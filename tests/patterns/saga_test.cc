#include <algorithm>
#include <cstdint>
#include <map>
#include <ostream>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "tests/patterns/test_actors.h"

namespace troupe::patterns_test {
namespace {

constexpr uint32_t kSteps = 3;

// What the actors share with the test. It survives their crashes.
struct Stage {
  std::set<std::string> refuses_undo;
  std::map<std::string, absl::Time> first_tries;
  // By saga, without the reruns of handlers: "+1 +2 -1" are two actions and a compensation.
  std::map<std::string, std::vector<std::string>> handled;
  int refusals = 0;
  Duration retention = absl::InfiniteDuration();
};

std::string ParticipantOf(const std::string& saga, uint32_t step) { return absl::StrCat("part:", saga, "/", step); }

class JobSaga : public Saga<Job> {
 public:
  explicit JobSaga(Stage* stage) : stage_(*stage) {}

 private:
  absl::StatusOr<SagaPlan> Plan(const Job& job, const Context& context) const override {
    SagaPlan plan;
    for (uint32_t step = 1; step <= kSteps; ++step) {
      Act act;
      act.set_fail(step == job.failing_step());
      act.set_slow(step == job.slow_step());
      const bool replaced = step == 2 && !job.second().empty();
      const std::string participant = replaced ? job.second() : ParticipantOf(context.self(), step);
      if (step == job.final_step()) {
        plan.Step(participant, act);
      } else {
        plan.Step(participant, act, Undo(), act.slow() ? absl::Seconds(1) : absl::Minutes(1));
      }
    }
    return plan;
  }
  void OnEnded(const Job&, const SagaStatus&, Context& context) override {
    context.Send("tally:" + context.id(), RecordOf(1));
  }
  Duration Retention() const override { return stage_.retention; }

  Stage& stage_;
};

class Participant : public DurableActor<Effects> {
 public:
  explicit Participant(Stage* stage) : stage_(*stage) {}

  absl::Status Handle(const Act& act, Context& context) {
    Trace("+", context);
    mutable_state().set_acts(state().acts() + 1);
    // The inbox's fourth attempt succeeds, after 2.1 s.
    const absl::Time first_try = stage_.first_tries.try_emplace(context.self(), context.Now()).first->second;
    if (act.slow() && context.Now() < first_try + absl::Seconds(2)) return absl::UnavailableError("not yet");
    return act.fail() ? absl::FailedPreconditionError("refused, caused by hunter2") : absl::OkStatus();
  }
  absl::Status Handle(const Undo&, Context& context) {
    Trace("-", context);
    mutable_state().set_undos(state().undos() + 1);
    if (!stage_.refuses_undo.contains(context.self())) return absl::OkStatus();
    ++stage_.refusals;
    return absl::FailedPreconditionError("cannot undo, caused by hunter2");
  }
  Effects Handle(const GetEffects&, Context&) const { return state(); }

 private:
  void Trace(const std::string& sign, const Context& context) {
    std::vector<std::string>& handled = stage_.handled[context.sender()];
    const std::string entry = sign + context.self().back();
    if (std::ranges::count(handled, entry) == 0) handled.push_back(entry);
  }

  Stage& stage_;
};

Job JobOf(uint32_t failing_step, uint32_t slow_step = 0) {
  Job job;
  job.set_failing_step(failing_step);
  job.set_slow_step(slow_step);
  return job;
}

class SagaRun {
 public:
  explicit SagaRun(uint64_t seed = 1) : cluster(AppWith<Internal<Act>, Internal<Undo>>(), seed) {}

  // Its type `part` accepts these messages.
  template <typename... Ms>
  App AppWith() {
    App app = TallyApp().Virtual<JobSaga>("job", &stage);
    return app.Virtual<Participant, GetEffects, Ms...>("part", &stage);
  }

  SagaStatus Status(const std::string& saga = "job:1") { return cluster.Ask(saga, GetSagaStatus()).value(); }

  // Runs until the saga has ended, or is suspended.
  SagaStatus Await(const std::string& saga = "job:1") {
    SagaStatus status;
    EXPECT_TRUE(cluster.RunUntil([&] {
      cluster.RunFor(absl::Milliseconds(200));
      status = Status(saga);
      return status.phase() != SagaStatus::RUNNING && status.phase() != SagaStatus::COMPENSATING;
    })) << status.DebugString();
    return status;
  }

  // The committed actions and compensations of each participant: "11 10 00".
  std::string Committed(const std::string& saga = "job:1") {
    std::vector<std::string> all;
    for (uint32_t step = 1; step <= kSteps; ++step) {
      const Effects effects = cluster.Ask(ParticipantOf(saga, step), GetEffects()).value();
      all.push_back(absl::StrCat(effects.acts(), effects.undos()));
    }
    return absl::StrJoin(all, " ");
  }
  std::string Handled(const std::string& saga = "job:1") { return absl::StrJoin(stage.handled[saga], " "); }

  // Kills the owner of the actor that makes the saga's nth commit. Returns false if the saga ended with fewer.
  bool RunInterrupted(const std::string& saga, const Job& job, int nth, Duration delay) {
    std::vector<std::string> actors = {saga};
    for (uint32_t step = 1; step <= kSteps; ++step) actors.push_back(ParticipantOf(saga, step));
    const auto stop_watching = [&] {
      for (const std::string& actor : actors) cluster.OnCommit(actor, nullptr);
    };
    int commits = 0;
    for (const std::string& actor : actors) {
      cluster.OnCommit(actor, [&, actor] {
        if (++commits != nth) return;
        stop_watching();
        const auto kill = [this, actor] { cluster.Kill(cluster.OwnerOf(actor)); };
        delay == absl::ZeroDuration() ? kill() : cluster.After(delay, kill);
      });
    }
    EXPECT_THAT(cluster.Ask(saga, job), Succeeds());
    Await(saga);
    stop_watching();
    cluster.RunFor(delay);
    cluster.Heal();
    cluster.RunFor(absl::Milliseconds(500));
    return commits >= nth;
  }

  Stage stage;
  TestCluster cluster;
};

struct SagaCase {
  std::string name;
  Job job;
  SagaStatus::Phase phase;
  std::string handled;
  std::string committed;
  std::string error;
};

void PrintTo(const SagaCase& test, std::ostream* out) { *out << test.name; }

class SagaCaseTest : public ::testing::TestWithParam<SagaCase> {};

INSTANTIATE_TEST_SUITE_P(
    All, SagaCaseTest,
    ::testing::Values(
        SagaCase{"Success", JobOf(0), SagaStatus::COMPLETED, "+1 +2 +3", "10 10 10", ""},
        SagaCase{"Failure1", JobOf(1), SagaStatus::COMPENSATED, "+1", "00 00 00",
                 "/1) failed with FAILED_PRECONDITION"},
        SagaCase{"Failure2", JobOf(2), SagaStatus::COMPENSATED, "+1 +2 -1", "11 00 00", "step 2 (part:job:"},
        SagaCase{"Failure3", JobOf(3), SagaStatus::COMPENSATED, "+1 +2 +3 -2 -1", "11 11 00", ": refused"},
        SagaCase{"Timeout1", JobOf(0, 1), SagaStatus::COMPENSATED, "+1 -1", "11 00 00", "/1) timed out"},
        SagaCase{"Timeout2", JobOf(0, 2), SagaStatus::COMPENSATED, "+1 +2 -2 -1", "11 11 00", "/2) timed out"},
        SagaCase{"Timeout3", JobOf(0, 3), SagaStatus::COMPENSATED, "+1 +2 +3 -3 -2 -1", "11 11 11", "/3) timed out"},
        SagaCase{"LateFailure", JobOf(2, 2), SagaStatus::COMPENSATED, "+1 +2 -2 -1", "11 01 00", "/2) timed out"}),
    [](const auto& info) { return info.param.name; });

TEST_P(SagaCaseTest, InterruptedAtEveryCommitItEndsCompletedOrFullyCompensated) {
  const SagaCase& expected = GetParam();
  RunSeeds(expected.job.slow_step() == 0 ? 2 : 1, [&](uint64_t seed) {
    SagaRun run(seed);
    // A moment after a commit, the next handler has run, and its commit is in flight.
    const Duration delay = absl::Microseconds(700) * ((seed - 1) % 4);
    std::vector<std::string> sagas;
    do {
      sagas.push_back(absl::StrCat("job:", sagas.size()));
    } while (run.RunInterrupted(sagas.back(), expected.job, static_cast<int>(sagas.size()), delay));
    EXPECT_GT(sagas.size(), 5);
    ASSERT_TRUE(run.cluster.RunUntilIdle());

    size_t in_time = 0;
    for (const std::string& saga : sagas) {
      SCOPED_TRACE(saga);
      EXPECT_EQ(run.cluster.Events("tally:" + std::string(IdOfActor(saga))).size(), 1);
      const SagaStatus status = run.Status(saga);
      // After a long failover, the slow step's response can reach the saga before its timeout does.
      if (expected.job.slow_step() != 0 && !status.error().ends_with("timed out")) {
        ++in_time;
        EXPECT_EQ(run.Committed(saga), status.phase() == SagaStatus::COMPLETED ? "10 10 10" : "11 00 00");
        continue;
      }
      EXPECT_EQ(status.phase(), expected.phase);
      EXPECT_THAT(status.error(), ::testing::HasSubstr(expected.error));
      EXPECT_EQ(run.Handled(saga), expected.handled);
      EXPECT_EQ(run.Committed(saga), expected.committed);
    }
    EXPECT_LT(in_time, sagas.size() / 4);
  });
}

TEST(SagaTest, AResponseToADeletedSagaIsNotTakenForOneToItsSuccessor) {
  SagaRun run;
  ASSERT_THAT(run.cluster.Ask("job:1", JobOf(/*failing_step=*/1, /*slow_step=*/1)), Succeeds());
  ASSERT_THAT(run.cluster.DeleteActor("job:1"), Succeeds());
  ASSERT_THAT(run.cluster.Ask("job:1", JobOf(0)), Succeeds());
  EXPECT_EQ(run.Await().phase(), SagaStatus::COMPLETED);
}

TEST(SagaTest, StartingTwiceHasNoEffect) {
  SagaRun run;
  EXPECT_EQ(run.Status().phase(), SagaStatus::NOT_STARTED);
  const SagaStatus started = run.cluster.Ask("job:1", JobOf(0)).value();
  EXPECT_EQ(std::tuple(started.phase(), started.step(), started.participant()),
            std::tuple(SagaStatus::RUNNING, 1U, "part:job:1/1"));
  EXPECT_THAT(run.cluster.Ask("job:1", JobOf(0)), Succeeds());
  run.Await();
  EXPECT_EQ(run.cluster.Ask("job:1", JobOf(0)).value().phase(), SagaStatus::COMPLETED);
  EXPECT_THAT(run.cluster.Ask("job:1", JobOf(2)), FailsWith(absl::StatusCode::kAlreadyExists, "another input"));
  EXPECT_EQ(run.cluster.Ask("job:1", ResumeSaga()).value().phase(), SagaStatus::COMPLETED);
  // The timeouts of the steps pass.
  run.cluster.RunFor(absl::Seconds(70));
  EXPECT_EQ(run.Status().phase(), SagaStatus::COMPLETED);
  EXPECT_EQ(run.Committed(), "10 10 10");
}

TEST(SagaTest, AFailingCompensationSuspendsItUntilItIsResumedOrSkipped) {
  SagaRun run;
  run.stage.refuses_undo = {"part:job:1/1", "part:job:1/2"};
  ASSERT_THAT(run.cluster.Ask("job:1", JobOf(3)), Succeeds());
  SagaStatus status = run.Await();
  EXPECT_EQ(std::tuple(status.phase(), status.step()), std::tuple(SagaStatus::SUSPENDED, 2U));
  // The causes of the participants' errors are not for the saga's callers.
  EXPECT_EQ(status.compensation_error(), "FAILED_PRECONDITION: cannot undo");
  EXPECT_THAT(status.error(), ::testing::EndsWith("FAILED_PRECONDITION: refused"));
  run.cluster.RestartAll();
  run.cluster.RunFor(absl::Seconds(20));
  EXPECT_EQ(run.stage.refusals, kMaxCompensationAttempts);
  EXPECT_EQ(run.Committed(), "10 10 00");

  run.stage.refuses_undo.erase("part:job:1/2");
  EXPECT_EQ(run.cluster.Ask("job:1", ResumeSaga()).value().phase(), SagaStatus::COMPENSATING);
  status = run.Await();
  EXPECT_EQ(std::tuple(status.phase(), status.step()), std::tuple(SagaStatus::SUSPENDED, 1U));
  EXPECT_EQ(run.stage.refusals, 2 * kMaxCompensationAttempts);

  ResumeSaga skip;
  skip.set_skip(true);
  EXPECT_EQ(run.cluster.Ask("job:1", skip).value().phase(), SagaStatus::COMPENSATED);
  EXPECT_EQ(run.Committed(), "10 11 00");
}

TEST(SagaTest, AStepWithoutCompensationIsAwaitedAndNeverUndone) {
  SagaRun run;
  Job job = JobOf(/*failing_step=*/3, /*slow_step=*/2);
  job.set_final_step(2);
  ASSERT_THAT(run.cluster.Ask("job:1", job), Succeeds());
  EXPECT_EQ(run.Await().phase(), SagaStatus::COMPENSATED);
  EXPECT_EQ(run.Handled(), "+1 +2 +3 -1");
}

TEST(SagaTest, AnInvalidPlanIsRejectedBeforeItsFirstStep) {
  SagaRun run;
  Job job;
  // The first is no valid name, and the second does not accept Act.
  for (const char* second : {"part", "tally:a"}) {
    job.set_second(second);
    EXPECT_THAT(run.cluster.Ask("job:1", job), FailsWith(absl::StatusCode::kInvalidArgument, "step 2"));
  }
  job.set_second("typo:a");
  EXPECT_THAT(run.cluster.Ask("job:1", job), FailsWith(absl::StatusCode::kNotFound, "typo"));
  Job large;
  large.set_padding(std::string(kMaxSagaBytes, 'x'));
  EXPECT_THAT(run.cluster.Ask("job:1", large), FailsWith(absl::StatusCode::kOutOfRange, "the limit is 524288"));
  ASSERT_TRUE(run.cluster.RunUntilIdle());
  EXPECT_EQ(run.Status().phase(), SagaStatus::NOT_STARTED);
  EXPECT_EQ(run.Handled(), "");
}

TEST(SagaTest, AStartInTheInboxWaitsForAParticipantsType) {
  SagaRun run;
  Job job;
  job.set_second("late:2");
  ASSERT_THAT(run.cluster.Tell("job:1", job), Succeeds());
  run.cluster.RunFor(absl::Seconds(30));
  EXPECT_EQ(run.Handled(), "");
  run.cluster.Deploy(run.AppWith<Act, Undo>().Virtual<Participant, Act, Undo>("late", &run.stage));
  ASSERT_TRUE(run.cluster.RunUntilIdle());
  EXPECT_EQ(run.Status().phase(), SagaStatus::COMPLETED);
}

TEST(SagaTest, AnActionThatAnUpgradeHasRemovedFailsItsStep) {
  SagaRun run;
  run.cluster.Deploy(run.AppWith<Act, Undo>().Virtual<Participant, Act, Undo>("other", &run.stage));
  Job job = JobOf(/*failing_step=*/0, /*slow_step=*/1);
  job.set_final_step(1);
  job.set_second("other:2");
  ASSERT_THAT(run.cluster.Ask("job:1", job), Succeeds());
  run.cluster.Deploy(run.AppWith<Act, Undo>().Virtual<Participant, Undo>("other", &run.stage));
  const SagaStatus status = run.Await();
  EXPECT_EQ(status.phase(), SagaStatus::COMPENSATED);
  EXPECT_THAT(status.error(), ::testing::StartsWith("step 2 (other:2) failed with UNIMPLEMENTED"));
}

TEST(SagaTest, ACompensationThatAnUpgradeHasRemovedSuspendsIt) {
  SagaRun run;
  ASSERT_THAT(run.cluster.Ask("job:1", JobOf(3)), Succeeds());
  run.cluster.Deploy(run.AppWith<Act>());
  const SagaStatus status = run.Await();
  EXPECT_EQ(status.phase(), SagaStatus::SUSPENDED);
  EXPECT_THAT(status.compensation_error(), ::testing::HasSubstr("Undo"));

  run.cluster.Deploy(run.AppWith<Act, Undo>());
  ASSERT_THAT(run.cluster.Ask("job:1", ResumeSaga()), Succeeds());
  EXPECT_EQ(run.Await().phase(), SagaStatus::COMPENSATED);
  EXPECT_EQ(run.Committed(), "11 11 00");
}

TEST(SagaTest, ItIsDeletedAfterItsRetention) {
  SagaRun run;
  run.stage.retention = absl::Seconds(10);
  ASSERT_THAT(run.cluster.Ask("job:1", JobOf(0)), Succeeds());
  run.cluster.RunFor(absl::Seconds(9));
  EXPECT_EQ(run.Status().phase(), SagaStatus::COMPLETED);
  run.cluster.RunFor(absl::Seconds(3));
  EXPECT_EQ(run.Status().phase(), SagaStatus::NOT_STARTED);
}

}  // namespace
}  // namespace troupe::patterns_test
