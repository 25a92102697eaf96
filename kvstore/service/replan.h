// The one loop that plans a call again after a shard has split.
//
// A call is written as a pass: a function that gets a ShardMap, uses only that map to choose its shards, and hands on
// the SplitError of any of them. The loop then runs it again with the newer map. A pass that writes must send the same
// request ID each time (Router::AssignId), since the children of a shard remember what it has done.
//
//   return Replan<ScanResult>(router, deadline, [&router, key, scan](const ShardMap& map, Duration left) {
//     return router.Scan(map.ShardOf(key), scan, left);
//   });
//
// A pass is repeated only if the map has grown meanwhile, so the loop always ends, and loops may be nested.
#ifndef TROUPE_KVSTORE_SERVICE_REPLAN_H_
#define TROUPE_KVSTORE_SERVICE_REPLAN_H_

#include <functional>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "actor/message/future.h"
#include "actor/message/task.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/keyspace/split_error.h"

namespace troupe {

class Router;

// A SplitError for a write of which an earlier attempt may have had an effect. Its code is kUnknown.
absl::Status SplitAfterUnknownOutcome();
// Stands for the refusal of a request ID that is in use, if an earlier attempt may have had an effect. The refusal
// would make the client send the write under a new ID. Its code is kUnknown.
absl::Status IdInUseAfterUnknownOutcome();
// Returns `error`, unless that would deny an effect which the `earlier` pass may have had.
absl::Status KeepUnknownOutcome(const absl::Status& earlier, absl::Status error);

// The state of the loop. Use it through Replan or ReplanTask.
class CallPasses {
 public:
  // `earlier` is the SplitError of a first pass that ran outside the loop.
  CallPasses(const Router& router, Instant deadline, absl::Status earlier = absl::OkStatus());

  const ShardMap& map() const { return map_; }
  Duration left() const;

  // Returns whether another pass is due. If not, `outcome` has become that of the whole call.
  bool Repeat(absl::Status& outcome);
  template <typename R>
  bool Repeat(absl::StatusOr<R>& outcome) {
    if (outcome.ok()) return false;
    absl::Status error = outcome.status();
    const bool repeat = Repeat(error);
    outcome = std::move(error);
    return repeat;
  }

 private:
  const Router& router_;
  Instant deadline_;
  ShardMap map_;
  absl::Status earlier_;
};

// Its future must end within `left`.
template <typename R>
using CallPass = std::function<Future<R>(const ShardMap& map, Duration left)>;

template <typename R>
void RunPasses(CallPasses passes, CallPass<R> pass, Reply<R> reply) {
  Future<R> running = pass(passes.map(), passes.left());
  std::move(running).Then(
      [passes = std::move(passes), pass = std::move(pass), reply = std::move(reply)](Outcome<R> outcome) mutable {
        if (passes.Repeat(outcome)) return RunPasses<R>(std::move(passes), std::move(pass), std::move(reply));
        reply(std::move(outcome));
      });
}

// Later passes run on the thread that brings the SplitError.
template <typename R>
Future<R> Replan(const Router& router, Instant deadline, CallPass<R> pass) {
  auto [result, reply] = MakeFuture<R>();
  RunPasses<R>(CallPasses(router, deadline), std::move(pass), std::move(reply));
  return std::move(result);
}

// The same for coroutines. For GCC 12, make the task in a statement of its own, and then await it.
template <typename R>
Task<R> ReplanTask(const Router& router, std::function<Task<R>(ShardMap map)> pass) {
  CallPasses passes(router, Instant::Never());
  while (true) {
    Task<R> running = pass(passes.map());
    auto outcome = co_await std::move(running);
    if (!passes.Repeat(outcome)) co_return std::move(outcome);
  }
}

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_REPLAN_H_
