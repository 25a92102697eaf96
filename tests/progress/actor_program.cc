#include "tests/progress/actor_program.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"

namespace troupe::sim {

std::string PlannedMessage::ToString() const {
  constexpr const char* kKinds[] = {"tell", "job", "ask", "read-only ask", "send", "request", "outcome"};
  return absl::StrCat(kKinds[static_cast<int>(kind)], " ", number, " from ",
                      cause == nullptr ? "a client" : cause->actor, " to ", actor);
}

std::vector<const PlannedMessage*> ActorProgram::AddGraph() {
  const size_t first = messages_.size();
  const auto added = [&] { return static_cast<int>(messages_.size() - first); };
  std::vector<const PlannedMessage*> calls;
  // No nested ask is among these: it could be refused until its own caller's inbox has drained.
  std::vector<PlannedMessage*> senders;
  const int hot = DrawDurableRank();
  while (added() < std::min(env_.messages / 4, 100) || senders.empty()) {
    PlannedMessage& call = random_.PerMille(600)
                               ? AddWithWork(Kind::kTell, random_.PerMille(500) ? hot : DrawDurableRank(), nullptr)
                               : AddWithWork(Kind::kAsk, Below(env_.actors), nullptr);
    calls.push_back(&call);
    if (call.writes()) senders.push_back(&call);
  }
  while (added() < env_.messages) {
    const auto chosen = senders.begin() + Below(static_cast<int>(senders.size()));
    PlannedMessage& cause = **chosen;
    senders.erase(chosen);
    int target = DrawDurableRank();
    const bool scatters = random_.PerMille(400);
    // The outcome of a request counts too.
    for (int left = 1 + Below(env_.fan_out - (cause.outcome != nullptr)); left > 0; --left) {
      const Kind kind = random_.PerMille(500) || MayDeleteItself(cause.rank) ? Kind::kSend : Kind::kRequest;
      PlannedMessage& sent = AddWithWork(kind, target, &cause);
      cause.sends.push_back(senders.emplace_back(&sent));
      if (sent.kind == Kind::kRequest)
        sent.outcome = senders.emplace_back(&AddWithWork(Kind::kOutcome, cause.rank, &sent));
      if (scatters) target = DrawDurableRank();
    }
  }
  return calls;
}

std::vector<const PlannedMessage*> ActorProgram::AddBacklog() {
  std::vector<const PlannedMessage*> jobs;
  const bool one_type = random_.PerMille(500);
  for (int i = 0; i < env_.jobs; ++i) {
    PlannedMessage& job = Add(Kind::kJob, one_type ? 0 : DrawDurableRank(), nullptr);
    job.actor = absl::StrFormat("%c:job%d", job.type(), job.number);
    job.time = env_.JobTime();
    jobs.push_back(&job);
  }
  return jobs;
}

const PlannedMessage& ActorProgram::AddProbe() {
  const Kind kind = DrawAskKind();
  return Add(kind, Below(env_.actors), nullptr);
}

PlannedMessage& ActorProgram::Add(Kind kind, int rank, const PlannedMessage* cause) {
  PlannedMessage& message = messages_.emplace_back();
  message.number = messages_.size() - 1;
  message.kind = kind;
  message.actor = absl::StrFormat("%c:%d", TypeOf(rank), rank);
  message.rank = rank;
  message.cause = cause;
  return message;
}

PlannedMessage& ActorProgram::AddWithWork(Kind kind, int rank, const PlannedMessage* cause) {
  PlannedMessage& message = Add(kind, rank, cause);
  message.time = absl::Milliseconds(env_.handler_ms) / OneOf(random_, {1, 4, 20, 20, 100, 100});
  DrawOptions(message);
  const int higher = env_.actors - rank - 1;
  while (higher > 0 && message.asks.size() < 2 && random_.PerMille(env_.asks_per_mille)) {
    const int target = rank + 1 + Below(higher);
    message.asks.push_back(&AddWithWork(DrawAskKind(), target, &message));
  }
  return message;
}

void ActorProgram::DrawOptions(PlannedMessage& message) {
  Random& random = options_random_;
  if (message.kind == Kind::kRequest && random.PerMille(env_.timeouts_per_mille)) {
    // Many of these race with their reply.
    const Duration usual = message.time + 2 * env_.Step();
    message.timeout =
        random.PerMille(200) ? PlannedMessage::kLongTimeout : usual * OneOf(random, {1, 4, 8, 16, 64}) / 4;
  }
  // Only its reply can tell the history which turn has deleted the state.
  const bool replies = message.kind == Kind::kAsk || (message.kind == Kind::kRequest && !message.may_time_out());
  message.deletes_actor =
      replies && message.durable() && random.PerMille(env_.deletions_per_mille) && MayDeleteItself(message.rank);
}

int ActorProgram::DrawDurableRank() {
  int rank = Below(env_.actors);
  while (TypeOf(rank) == ActorEnvironment::kVolatileType) rank = Below(env_.actors);
  return rank;
}

}  // namespace troupe::sim
