// Tells the readers on one node when a topic or pool may have changed.
//
// All who wait for a name share its probes. A probe is a linearizable read, so it is repeated only when the ChangeLog
// of the shard's leader reports a commit. While no poll of that log works, as during an election, each name is probed
// ten times a second.
#ifndef TROUPE_DURABLE_MESSAGING_CHANGE_NOTIFIER_H_
#define TROUPE_DURABLE_MESSAGING_CHANGE_NOTIFIER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actor/actor.h"
#include "durable/messaging/change_log.h"
#include "kvstore/store/routes.h"
#include "troupe/internal/v1/messaging_actors.pb.h"

namespace troupe {

class VirtualRuntime;

// Answered when the version exceeds `seen`, the cursor is another or a probe fails, and sometimes earlier.
struct AwaitNewVersion {
  using Result = void;
  std::string name;
  uint64_t seen = 0;
  std::string consumer;
  std::optional<uint64_t> cursor;  // the one that `consumer` has
  // If set, it is called every 2 s, and must not block. If it returns false, the wait fails.
  std::function<bool()> keep_waiting;
};

// The result is the name's latest probe if no commit was reported since, or else null. A report may be on its way, so
// this can only justify a wait.
struct RecallProbe {
  using Result = std::shared_ptr<const internal::v1::ProbedVersion>;
  std::string name;
};

// A write through this node has succeeded, so its readers need not wait for a probe.
struct NoteLocalWrite {
  std::string name;
};

struct NotifierTick {};

class ChangeNotifier : public Actor<ChangeNotifier> {
 public:
  // Also the capacity that its mailbox needs.
  static constexpr size_t kMaxNames = 65536;
  // Twice ChangeLog::kLongestPoll. A leader that is cut off or hangs is noticed within this time.
  static constexpr Duration kPollTimeout = absl::Seconds(4);

  using Probe = std::function<Future<internal::v1::ProbedVersion>(const std::string& name)>;

  ChangeNotifier(VirtualRuntime* runtime, const Routes* routes, std::string type, Probe probe)
      : runtime_(*runtime), routes_(*routes), type_(std::move(type)), probe_(std::move(probe)) {}

  void Handle(AwaitNewVersion await, Reply<void> reply, Context& context);
  RecallProbe::Result Handle(const RecallProbe& recall, Context& context);
  void Handle(const NoteLocalWrite& write, Context& context);
  void Handle(NotifierTick, Context& context);

 private:
  struct WaitingReader {
    AwaitNewVersion await;
    Reply<void> reply;
  };
  // It outlasts its readers for a moment, since a consumer's next fetch will need it.
  struct WatchedName {
    std::vector<WaitingReader> readers;
    RecallProbe::Result probed;
    bool stale = true;  // it may have changed since its latest probe began
    bool probing = false;
    bool used = true;  // since the last sweep
  };
  struct WatchedShard {
    std::map<std::string, WatchedName> names;
    Routes::Leader leader;  // the one that is polled
    uint64_t poll = 0;      // the number of the poll in flight, if any
    bool followed = false;  // whether the leader's log will report each commit
  };

  ShardId ShardOf(const std::string& name) const;
  WatchedName* Find(ShardId shard, const std::string& name);

  void FollowLeader(ShardId shard, Context& context);
  void Poll(ShardId shard, const Address<ChangeLog>& log, uint64_t after, Context& context);
  void Invalidate(ShardId shard, const std::string& name, WatchedName& watched, Context& context);
  // Does nothing unless a reader needs it.
  void StartProbe(ShardId shard, const std::string& name, WatchedName& watched, Context& context);
  // For a shard that has split. It wakes the readers, who then wait in its children.
  void Retire(WatchedShard& shard);
  // Drops the readers that have left, and the names that nobody uses.
  void Sweep(WatchedShard& shard);

  VirtualRuntime& runtime_;
  const Routes& routes_;
  const std::string type_;
  const Probe probe_;
  std::map<ShardId, WatchedShard> shards_;  // a tick is due unless it is empty
  size_t names_ = 0;
  uint64_t polls_ = 0;
  uint64_t ticks_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_CHANGE_NOTIFIER_H_
