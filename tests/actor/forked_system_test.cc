// The child of a fork has none of its parent's threads, and must not wait for them.
#include <sys/wait.h>
#include <unistd.h>

#include <memory>
#include <utility>

#include "absl/strings/match.h"
#include "actor/actor.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

struct AnswerNow {
  using Result = int;
};
struct AnswerNever {
  using Result = int;
};

class ForkProbe : public Actor<ForkProbe> {
 public:
  int Handle(AnswerNow, Context&) { return 1; }
  void Handle(AnswerNever, Reply<int> reply, Context&) { kept_ = std::move(reply); }

 private:
  Reply<int> kept_;
};

TEST(ForkedSystemTest, AsksAndShutdownFailAtOnceAndTheDestructorReturns) {
  auto system = std::make_unique<ActorSystem>();
  const Address<ForkProbe> probe = system->Spawn<ForkProbe>();
  Future<int> earlier = probe.Ask(AnswerNever{}, absl::Hours(1));
  ASSERT_EQ(probe.Ask(AnswerNow{}).Wait().value(), 1);
  const pid_t child = fork();
  if (child == 0) {
    alarm(60);
    const auto names_fork = [](const absl::Status& status) { return absl::StrContains(status.message(), "forked"); };
    if (!names_fork(std::move(earlier).Wait().status())) _exit(1);
    if (!names_fork(probe.Ask(AnswerNow{}, absl::Hours(1)).Wait().status())) _exit(2);
    if (!names_fork(system->Shutdown(absl::Hours(1)))) _exit(3);
    system.reset();
    _exit(ActorSystem().Spawn<ForkProbe>().Ask(AnswerNow{}).Wait().ok() ? 0 : 4);
  }
  int status = -1;
  ASSERT_EQ(waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0) << "the exit code is " << WEXITSTATUS(status);
  EXPECT_EQ(probe.Ask(AnswerNow{}).Wait().value(), 1);
}

}  // namespace
}  // namespace troupe
