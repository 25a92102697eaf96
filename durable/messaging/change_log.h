// Tells other nodes, and this one, which topics or pools were written in the shards that this node leads.
//
// A node with waiting readers keeps one long poll for each shard. The log is in memory and only saves reads: when it
// may have missed a commit, it answers `reset`, and the poller reads everything again. It never touches a replica, so
// a polled shard can be quiescent. Read next: change_notifier.h.
#ifndef TROUPE_DURABLE_MESSAGING_CHANGE_LOG_H_
#define TROUPE_DURABLE_MESSAGING_CHANGE_LOG_H_

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/actor.h"
#include "durable/messaging/backing_messages.h"

namespace troupe {

class Cluster;
namespace durable {
class OwnerTable;
}  // namespace durable

struct HeadCommitted {
  uint32_t shard = 0;
  std::string key;
};
struct ReleasePolls {};

// A node has one for each actor type.
class ChangeLog : public Actor<ChangeLog> {
 public:
  // A poll is answered within this time, also if nothing has changed.
  static constexpr Duration kLongestPoll = absl::Seconds(2);

  // Call it before the cluster starts.
  static void Expose(Cluster& cluster);
  static void Start(Cluster& cluster, durable::OwnerTable& owners, const std::string& type);
  static absl::StatusOr<Address<ChangeLog>> Find(Cluster& cluster, const std::string& type, const std::string& node);

  // `overflowed` is set when a HeadCommitted did not fit into the mailbox.
  ChangeLog(const durable::OwnerTable* owners, std::shared_ptr<std::atomic<bool>> overflowed)
      : owners_(*owners), overflowed_(std::move(overflowed)) {}

  void Started(Context& context);
  // kUnavailable unless this node leads the shard.
  void Handle(const internal::v1::PollChanges& poll, Reply<internal::v1::PolledChanges> reply, Context& context);
  void Handle(const HeadCommitted& commit, Context& context);
  void Handle(ReleasePolls, Context& context);

 private:
  struct ShardLog {
    ActorId owner;       // each term as leader has another
    uint64_t start = 0;  // it has all changes after this position
    std::deque<std::pair<uint64_t, std::string>> changes;
    std::vector<Reply<internal::v1::PolledChanges>> polls;  // they have seen all changes
  };

  void AnswerPolls(ShardLog& log, internal::v1::PolledChanges response) const;

  const durable::OwnerTable& owners_;
  const std::shared_ptr<std::atomic<bool>> overflowed_;
  std::map<uint32_t, ShardLog> logs_;  // only for the shards that were polled
  uint64_t position_ = 0;              // counts for all shards
};

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_CHANGE_LOG_H_
