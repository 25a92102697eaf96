// The cluster, workers and load of one simulated run of actors, drawn from its seed.
#ifndef TROUPE_TESTS_PROGRESS_ACTOR_ENVIRONMENT_H_
#define TROUPE_TESTS_PROGRESS_ACTOR_ENVIRONMENT_H_

#include <algorithm>
#include <initializer_list>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "actor/base/random.h"
#include "actor/base/time.h"

namespace troupe::sim {

inline int OneOf(Random& random, std::initializer_list<int> all) { return all.begin()[random.Below(all.size())]; }

struct WorkerShape {
  // Each letter of `all_types` names a type.
  static WorkerShape Draw(Random& random, const std::string& all_types) {
    WorkerShape drawn{.types = "", .concurrency = OneOf(random, {1, 1, 2, 4, 8}), .interrupts = random.PerMille(500)};
    while (drawn.types.empty()) {
      for (const char type : all_types) {
        if (random.PerMille(650)) drawn.types += type;
      }
    }
    return drawn;
  }

  bool Hosts(char type) const { return types.find(type) != std::string::npos; }

  std::string types = "ab";
  int concurrency = 1;
  bool interrupts = true;  // a cancelled handler returns at once, as a coroutine does and a thread does not
  int inbox_capacity = 0;
};

struct ActorEnvironment {
  static constexpr char kVolatileType = 'v';  // the others are durable

  static ActorEnvironment Draw(Random random) {
    constexpr const char* kTypeSets[] = {"ab", "av", "abc", "abv"};
    ActorEnvironment drawn{.round_trip_ms = OneOf(random, {0, 2, 2, 40, 150}),
                           .sync_ms = OneOf(random, {0, 2, 12}),
                           .shards = OneOf(random, {2, 4, 8}),
                           .queue_limit = OneOf(random, {2, 4, 16, 1024}),
                           .types = kTypeSets[random.Below(4)],
                           .actors = OneOf(random, {3, 6, 12}),
                           .messages = OneOf(random, {30, 60, 100, 240}),
                           .fan_out = OneOf(random, {2, 4, 16}),
                           .asks_per_mille = OneOf(random, {0, 100, 400}),
                           .handler_ms = OneOf(random, {0, 5, 100, 600}),
                           .faults = OneOf(random, {0, 1, 2, 3}),
                           .jobs = OneOf(random, {0, 60, 100, 300}),
                           .job_ms = OneOf(random, {100, 500, 2000})};
    int places = 0;
    drawn.workers.resize(1 + random.Below(4));
    for (WorkerShape& worker : drawn.workers) {
      worker = WorkerShape::Draw(random, drawn.types);
      places += worker.concurrency;
    }
    for (const char type : drawn.types) {
      WorkerShape& worker = drawn.workers[random.Below(drawn.workers.size())];
      if (!worker.Hosts(type)) worker.types += type;
    }
    // As with the real limits, one turn's messages fit into an empty queue.
    drawn.fan_out = std::min(drawn.fan_out, drawn.queue_limit);
    // This keeps a run short.
    drawn.jobs = std::min(drawn.jobs, 25'000 * places / drawn.job_ms);
    drawn.timeouts_per_mille = OneOf(random, {0, 300, 900});
    drawn.deletions_per_mille = OneOf(random, {0, 0, 100, 400});
    drawn.inbox_capacity = OneOf(random, {0, 0, 1, 4});
    return drawn;
  }

  // The longest that one uncontended request to a shard takes, as in environment.h.
  Duration Step() const { return absl::Milliseconds(2 * (round_trip_ms + 1) + 4 * sync_ms); }
  Duration JobTime() const { return absl::Milliseconds(job_ms); }

  std::string ToString() const {
    std::string text = absl::StrFormat(
        "round trip %d ms, sync %d ms, %d shards, queue limit %d, %d actors, %d messages of up to %d ms, fan-out %d, "
        "%d%% ask, %d faults, %d jobs of %d ms, %d%% timeouts, %d%% deletions, inbox capacity %d, workers",
        round_trip_ms, sync_ms, shards, queue_limit, actors, messages, handler_ms, fan_out, asks_per_mille / 10, faults,
        jobs, job_ms, timeouts_per_mille / 10, deletions_per_mille / 10, inbox_capacity);
    for (const WorkerShape& worker : workers) absl::StrAppendFormat(&text, " %s*%d", worker.types, worker.concurrency);
    return text;
  }

  int round_trip_ms = 0;
  int sync_ms = 0;
  int shards = 4;
  int queue_limit = 1024;
  int inbox_capacity = 0;  // every other worker declares twice as much
  std::string types = "ab";
  std::vector<WorkerShape> workers = {};

  // Each graph.
  int actors = 3;  // at most kMaxCallDepth
  int messages = 0;
  int fan_out = 2;
  int asks_per_mille = 0;       // the chance that a handler makes a nested ask, and then another
  int timeouts_per_mille = 0;   // of the requests
  int deletions_per_mille = 0;  // of the asks and requests that are sure to get their reply
  int handler_ms = 0;           // the longest
  int faults = 0;               // fewer than kMaxTurnAttempts, so that none makes a dead letter

  // The backlog. A job is one tell to an actor of its own.
  int jobs = 0;
  int job_ms = 100;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_ACTOR_ENVIRONMENT_H_
