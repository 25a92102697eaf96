// What durable topics and state pools share: each is a durable actor of a reserved type, whose ID is its name.
//
// durable/actors/rows/actor_rows.h has the keys of their rows, which hold:
//
//   troupe.topic  state      TopicInfo, with the consumers' cursors
//                 journal    a StoredMessage for each message, and a DeleteTopicRequest for each deletion. Up to 50 of
//                            one append share a row, `0x00 EventList` (durable/actors/rows/journal_rows.h).
//                 data rows  numbered from 0, each about 512 bytes of TopicInfo.Index
//   troupe.state  state      StoredPool; without data rows, its `document` has the JSON
//                 data rows  numbered by a PoolNode's ID times 2^24 plus an index: a bucket of an object as a PoolNode,
//                            or 32 KiB of the JSON of a string, an array or a long key (pool_layout.h)
#ifndef TROUPE_DURABLE_MESSAGING_BACKING_ACTORS_H_
#define TROUPE_DURABLE_MESSAGING_BACKING_ACTORS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "cluster/operators/done.h"
#include "durable/actors/turn_context.h"
#include "durable/messaging/backing_messages.h"
#include "durable/messaging/change_notifier.h"
#include "kvstore/store/task_runner.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

class Router;
class VirtualRuntime;

// The parts of a node that these services use. Its App must have their actor types.
struct BackingNode {
  ActorSystem& system;
  Router& router;
  VirtualRuntime& runtime;
};

struct BackingPage {
  // The name and the serialized state of each actor, sorted by name within the page.
  std::vector<std::pair<std::string, std::string>> states;
  std::string next_token;
};

// The error for a request that is rejected before it reaches an actor.
absl::Status MalformedRequest(const std::string& text);

// Calls the actors of one type. Thread-safe. Tasks and callbacks hold copies, so the original need not outlive them.
class BackingActors {
 public:
  BackingActors(const BackingNode& node, std::string type);

  Executor& executor() const { return node_.system.executor(); }
  Router& router() const { return node_.router; }
  VirtualRuntime& runtime() const { return node_.runtime; }

  // Sends a request. Its `request_id`, if it has one, becomes that of the call.
  template <typename M>
  Future<ResultOf<M>> Ask(const std::string& name, M request, Duration timeout) const {
    return AskThrough(node_, type_, name, std::move(request), timeout);
  }

  // The same for a request that readers may be waiting for. `call` may have a request ID and an idempotency key.
  template <typename M>
  void Write(const std::string& name, const M& request, Duration timeout, Done<ResultOf<M>> done,
             actor::v1::Call call = {}) const {
    AskThrough(node_, type_, name, request, timeout, std::move(call))
        .Then([notifier = notifier_, name, done = std::move(done)](absl::StatusOr<ResultOf<M>> response) mutable {
          if (response.ok()) notifier.Tell(NoteLocalWrite{name});
          done(std::move(response));
        });
  }

  // Runs a task that only reads. The functions below are for such tasks.
  template <typename R>
  void Run(Task<R> task, Instant deadline, Done<R> done) const {
    runner_.Answer<R>(std::move(task), deadline, [done = std::move(done)](absl::StatusOr<R> response) mutable {
      if (!response.ok()) return done(ReadFailure(response.status()));
      done(std::move(response));
    });
  }

  // kDeadlineExceeded if no change was noticed in time. Success does not promise that there is one.
  Future<void> AwaitChange(AwaitNewVersion await, Instant until) const;
  Future<RecallProbe::Result> Recall(const std::string& name) const { return notifier_.Ask(RecallProbe{name}); }
  // These two activate no actor.
  // The caller must have learned from the actor, during the same request, that its journal keeps `from`. The page has
  // only `events` and `first`.
  Task<EventPage> ReadJournal(std::string name, uint64_t from, size_t limit, Instant deadline) const;
  // A deleted topic or pool has a tombstone for some minutes, which `is_deleted` recognizes. It is in no page.
  // The shards skip it, because it lacks the field with the number `live_field`.
  using StatePredicate = bool (*)(const std::string& state);
  Task<BackingPage> List(std::string token, StatePredicate is_deleted, uint32_t live_field, Instant deadline) const;

 private:
  template <typename M>
  static Future<ResultOf<M>> AskThrough(const BackingNode& node, const std::string& type, const std::string& name,
                                        M request, Duration timeout, actor::v1::Call call = {}) {
    if constexpr (requires { request.request_id(); }) {
      if (request.has_request_id()) *call.mutable_request_id() = request.request_id();
      // A retry must have the same payload, but may acknowledge more.
      request.clear_request_id();
    }
    call.set_message(request.GetTypeName());
    call.set_protobuf(request.SerializeAsString());
    auto [future, resolve] = MakeFuture<ResultOf<M>>();
    Route(node, type, name, std::move(call), timeout,
          [resolve = std::move(resolve)](const absl::StatusOr<actor::v1::Reply>& reply) mutable {
            if (!reply.ok()) return resolve(reply.status());
            ResultOf<M> response;
            if (!response.ParseFromString(reply->protobuf())) return resolve(absl::InternalError("malformed reply"));
            resolve(std::move(response));
          });
    return std::move(future);
  }

  static void Route(const BackingNode& node, const std::string& type, const std::string& name, actor::v1::Call call,
                    Duration timeout, Done<actor::v1::Reply> done);
  // Adds a CallError to an error that has none.
  static absl::Status ReadFailure(const absl::Status& error);

  const BackingNode node_;
  const std::string type_;
  const TaskRunner runner_;
  const Address<ChangeNotifier> notifier_;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_BACKING_ACTORS_H_
