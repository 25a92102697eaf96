// What a TurnContext needs from the node.
#ifndef TROUPE_DURABLE_ACTORS_TURN_SERVICES_H_
#define TROUPE_DURABLE_ACTORS_TURN_SERVICES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "durable/actors/turn_context.h"
#include "durable/actors/wire_messages.h"

namespace troupe {

// The unfinished messages of a durable type's actors, and the disk space that is left for more.
struct TypeBacklog {
  uint64_t messages = 0;  // UINT64_MAX if a shard has too many to count
  uint64_t bytes = 0;
  // The parts of these two that are in inboxes whose first message no worker could take now.
  uint64_t stuck_messages = 0;
  uint64_t stuck_bytes = 0;
  // As in durable::ClusterCounts.
  uint64_t spare_disk_bytes = 0;
  uint64_t quorum_spare_disk_bytes = 0;
};

// Thread-safe, and no call blocks.
class TurnServices {
 public:
  virtual ~TurnServices() = default;

  // Whether an outbox could deliver this, as far as this node can tell. The errors are those of a call.
  virtual absl::Status CheckSend(const actor::v1::Call& call) = 0;
  // The same for a tell, whose target may have any type, even an unknown one.
  virtual absl::Status CheckTell(const actor::v1::Call& call) = 0;
  // Fails for a protobuf message to a worker's actor.
  virtual absl::Status CheckEncoding(const actor::v1::Call& call) = 0;
  virtual Future<actor::v1::Reply> Ask(internal::v1::OwnerCall call, Duration timeout) = 0;
  virtual Future<EventPage> ReadEvents(std::string actor, uint64_t from, size_t limit) = 0;
  virtual Future<ActorNamePage> ListActors(std::string type, std::string token) = 0;

  // The rest is for feeds.
  virtual uint32_t ClusterVersion() = 0;
  // Succeeds if the type is a workflow.
  virtual absl::Status CheckWorkflow(const std::string& type) = 0;
  // Whether a durable type has this method, and offers it to clients.
  virtual absl::Status CheckPublicMethod(const std::string& type, const std::string& method) = 0;
  // It fails while a shard has no leader, and for a moment after it has got a new one.
  virtual Future<TypeBacklog> CountBacklog(std::string type) = 0;
};

namespace durable {

// What only the reserved actor types may do in a turn.
class PrivilegedTurn {
 public:
  explicit PrivilegedTurn(TurnContext& context) : context_(context) {}

  TurnServices& services() const { return context_.services_; }
  // Empty unless the turn is an ask of a topic or a state pool.
  static const pb::MapExcerpt& MapOf(const TurnContext& context) { return context.batch_.turns(context.turn_).map(); }
  // Like TurnContext::Send, but the caller has checked the target and the payload.
  void Send(pb::QueuedMessage message) const { *context_.effects_.add_sends() = std::move(message); }

 private:
  TurnContext& context_;
};

// For hosts of both kinds. The errors are those of a call.
absl::Status SetRequestTimeout(pb::QueuedMessage& request, Duration timeout);

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_TURN_SERVICES_H_
