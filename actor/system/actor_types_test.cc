#include "actor/system/actor_types.h"

#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "actor/testing/test_actors.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::RunSeeds;
using testing::TestSystem;

struct History {
  std::vector<int> entries;
  int urgent = 0;
  int starts = 0;
  int objects = 0;
};

struct Entry {
  int number = 0;
  bool then_stop = false;
};
struct Urgent {
  static constexpr bool kControl = true;
};
struct WhoAreYou {
  using Result = std::string;
};
struct Nap {};
struct Later {};
struct Open {};

class Helper : public Actor<Helper> {};

class Diary : public Actor<Diary> {
 public:
  Diary(std::string id, History* history) : id_(std::move(id)), history_(*history) { ++history_.objects; }
  ~Diary() override { --history_.objects; }

  void Started(Context& context) {
    ++history_.starts;
    if (id_ == "only") {
      EXPECT_EQ(history_.objects, 1);
    }
    if (id_ == "throws") throw std::runtime_error("cannot start");
    if (id_ == "quits") context.Stop();
    context.Spawn<Helper>();  // so that stopping takes several turns
  }
  void Handle(Entry entry, Context& context) {
    history_.entries.push_back(entry.number);
    if (entry.then_stop) context.Stop();
  }
  void Handle(Urgent, Context&) { ++history_.urgent; }
  std::string Handle(WhoAreYou, Context&) { return id_; }
  Task<> Handle(Nap, Context& context) { co_await context.Sleep(absl::Minutes(10)); }
  void Handle(Later later, Context& context) {
    if (!open_) context.Stash(later).IgnoreError();
  }
  void Handle(Open, Context& context) {
    open_ = true;
    context.UnstashAll();
  }

 private:
  const std::string id_;
  History& history_;
  bool open_ = false;
};

Address<Diary> OnlyDiary(ActorSystem& system, History& history, const LocalTypeOptions& options = {}) {
  EXPECT_TRUE(system.RegisterType<Diary>("diary", options, &history).ok());
  return system.ActorFor<Diary>("diary:only").value();
}

class LocalTypesTest : public ::testing::Test {
 protected:
  absl::StatusOr<std::string> AskId(std::string_view name) {
    const auto diary = test_.system.ActorFor<Diary>(name);
    if (!diary.ok()) return diary.status();
    return test_.Await(diary->Ask(WhoAreYou{}));
  }

  History history_;
  TestSystem test_;
  const Address<Diary> diary_ = OnlyDiary(test_.system, history_, {.spawn = {.mailbox_capacity = 2}});
};

TEST_F(LocalTypesTest, TheFirstMessageCreatesAnActorAndIdlenessStopsIt) {
  test_.Settle();
  EXPECT_EQ(history_.starts, 0);
  EXPECT_EQ(AskId("diary:ada").value(), "ada");
  EXPECT_EQ(AskId("diary:a:b").value(), "a:b");
  test_.RunFor(absl::Minutes(1));
  EXPECT_EQ(AskId("diary:ada").value(), "ada");
  test_.RunFor(absl::Seconds(119));
  EXPECT_EQ(history_.starts, 2);
  EXPECT_EQ(history_.objects, 1);
  test_.RunFor(absl::Seconds(2));
  EXPECT_EQ(test_.system.stats().alive, 0);
  EXPECT_EQ(AskId("diary:ada").value(), "ada");
}

TEST_F(LocalTypesTest, UnknownTypesAndMalformedNamesAreErrors) {
  EXPECT_TRUE(absl::IsNotFound(AskId("dairy:ada").status()));
  EXPECT_TRUE(absl::IsFailedPrecondition(test_.system.ActorFor<Helper>("diary:ada").status()));
  for (const char* name : {"", "diary", "diary:", ":ada"}) EXPECT_TRUE(absl::IsInvalidArgument(AskId(name).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(AskId("diary:" + std::string(250, 'x')).status()));
  EXPECT_TRUE(absl::IsAlreadyExists(test_.system.RegisterType<Diary>("diary", {}, &history_)));
  EXPECT_TRUE(absl::IsInvalidArgument(test_.system.RegisterType<Diary>("a:b", {}, &history_)));
  EXPECT_TRUE(absl::IsInvalidArgument(test_.system.RegisterType<Diary>("a", {absl::ZeroDuration()}, &history_)));
}

TEST_F(LocalTypesTest, ACoroutineOrAStashKeepsAnActorRunning) {
  EXPECT_TRUE(test_.Await(diary_.Ask(Nap{}, absl::Hours(1))).ok());
  auto stashed = diary_.Ask(Later{}, absl::Hours(1));
  test_.RunFor(absl::Minutes(10));
  EXPECT_EQ(history_.starts, 1);
  diary_.Stop();
  test_.Settle();
  diary_.Tell(Open{});
  EXPECT_TRUE(test_.Await(std::move(stashed)).ok());
}

TEST_F(LocalTypesTest, AnActorThatCannotStartFailsItsAsksInsteadOfLooping) {
  for (const char* name : {"diary:quits", "diary:quits", "diary:throws"}) {
    EXPECT_TRUE(absl::IsUnavailable(AskId(name).status()));
  }
  EXPECT_EQ(history_.starts, 1 + 1 + 11);
}

TEST_F(LocalTypesTest, TheMailboxIsBoundedAndShutdownIsFinal) {
  EXPECT_TRUE(diary_.Tell(Entry{}) && diary_.Tell(Entry{}));
  EXPECT_FALSE(diary_.Tell(Entry{}));
  test_.system.BeginShutdown();
  test_.Settle();
  EXPECT_TRUE(absl::IsUnavailable(AskId("diary:only").status()));
  EXPECT_TRUE(test_.system.terminated());
}

TEST(LocalTypesRaceTest, NoMessageIsLostToAStoppingActor) {
  RunSeeds(200, [](uint64_t seed) {
    History history;
    TestSystem test(seed);
    const Address<Diary> diary = OnlyDiary(test.system, history);
    Random random(seed);
    std::vector<int> sent;
    int urgent = 0;
    for (int i = 0; i < 40; ++i) {
      if (random.PerMille(300)) {
        ASSERT_TRUE(diary.Tell(Urgent{}));
        ++urgent;
      } else {
        ASSERT_TRUE(diary.Tell(Entry{i, random.PerMille(200)}));
        sent.push_back(i);
      }
      if (random.PerMille(100)) diary.Stop();
      // The next message comes after any number of steps, which include those of an idle timeout.
      const uint64_t steps = random.Below(16);
      uint64_t taken = 0;
      test.RunUntil([&] { return ++taken >= steps; }, absl::Minutes(5));
    }
    test.RunFor(absl::Minutes(5));
    EXPECT_EQ(history.entries, sent);
    EXPECT_EQ(history.urgent, urgent);
    EXPECT_GT(history.starts, 1);
    EXPECT_EQ(test.system.stats().dead_letters, 0);
    EXPECT_EQ(test.system.stats().alive, 0);
  });
}

TEST(LocalTypesRaceTest, NoMessageIsLostOnThreads) {
  History history;
  ActorSystem system;
  const Address<Diary> diary = OnlyDiary(system, history, {.idle_timeout = absl::Milliseconds(1)});
  const auto ask = [&] {
    for (int i = 0; i < 100; ++i) {
      EXPECT_TRUE(diary.Ask(Entry{i, true}, absl::Minutes(1)).Wait().ok());
      EXPECT_TRUE(diary.Ask(Urgent{}, absl::Minutes(1)).Wait().ok());
    }
  };
  std::thread other(ask);
  ask();
  other.join();
  EXPECT_EQ(history.entries.size(), 200);
}

}  // namespace
}  // namespace troupe
