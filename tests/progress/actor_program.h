// A finite, random program for actors. All its messages are drawn in advance, so a handler does the same each time it
// runs, and the expected effects are known. A message's argument is its number.
//
// Sends and requests go between any durable actors, so they form cycles. A nested ask goes to an actor of higher rank,
// so it must succeed, although the workers wait for each other in cycles.
#ifndef TROUPE_TESTS_PROGRESS_ACTOR_PROGRAM_H_
#define TROUPE_TESTS_PROGRESS_ACTOR_PROGRAM_H_

#include <cstddef>
#include <deque>
#include <string>
#include <vector>

#include "actor/base/random.h"
#include "actor/base/time.h"
#include "tests/progress/actor_environment.h"

namespace troupe::sim {

struct PlannedMessage {
  enum class Kind { kTell, kJob, kAsk, kRead, kSend, kRequest, kOutcome };
  static constexpr Duration kLongTimeout = absl::Hours(24);  // no run reaches it

  char type() const { return actor[0]; }
  bool durable() const { return type() != ActorEnvironment::kVolatileType; }
  bool writes() const { return durable() && kind != Kind::kRead; }
  bool is_tell() const { return kind == Kind::kTell || kind == Kind::kJob; }
  bool is_ask() const { return kind == Kind::kAsk || kind == Kind::kRead; }
  bool may_time_out() const { return timeout != absl::ZeroDuration() && timeout < kLongTimeout; }
  std::string ToString() const;

  size_t number = 0;
  Kind kind = Kind::kTell;
  std::string actor;
  int rank = 0;
  const PlannedMessage* cause = nullptr;    // whose turn sends it; null for a client's
  const PlannedMessage* outcome = nullptr;  // for a request
  Duration timeout;                         // likewise; zero for none
  bool deletes_actor = false;
  // The handler works for half of `time`, makes its asks one by one, and works for the other half.
  Duration time;
  std::vector<const PlannedMessage*> asks;
  std::vector<const PlannedMessage*> sends;
};

class ActorProgram {
 public:
  ActorProgram(const ActorEnvironment& environment, Random random) : env_(environment), random_(random) {}

  // These return the messages that clients send.
  std::vector<const PlannedMessage*> AddGraph();
  std::vector<const PlannedMessage*> AddBacklog();
  // An ask that takes no time, for one of the graph's actors.
  const PlannedMessage& AddProbe();

  const std::deque<PlannedMessage>& messages() const { return messages_; }

 private:
  using Kind = PlannedMessage::Kind;

  PlannedMessage& Add(Kind kind, int rank, const PlannedMessage* cause);
  PlannedMessage& AddWithWork(Kind kind, int rank, const PlannedMessage* cause);
  void DrawOptions(PlannedMessage& message);
  char TypeOf(int rank) const { return env_.types[rank % env_.types.size()]; }
  int Below(int bound) { return static_cast<int>(random_.Below(bound)); }
  // Such an actor makes no request, because its outcome could be dropped. job_trial.h covers that.
  bool MayDeleteItself(int rank) const { return env_.deletions_per_mille > 0 && rank % 3 == 2; }
  int DrawDurableRank();
  Kind DrawAskKind() { return random_.PerMille(500) ? Kind::kAsk : Kind::kRead; }

  const ActorEnvironment& env_;
  Random random_;
  Random options_random_ = random_.Split("options");
  std::deque<PlannedMessage> messages_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ACTOR_PROGRAM_H_
