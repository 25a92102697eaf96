// The first attempts of a run's steps, which the run's owner sends straight to a host. Pure.
//
// A delivery and its answer would cost four commits besides those of the step's turn. A direct attempt that succeeds
// costs none: its request just leaves the outbox. In any other case the request is delivered after all, and carries
// what has become of the attempt. The request is committed first, so that a new owner delivers it.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_DIRECT_ATTEMPTS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_DIRECT_ATTEMPTS_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/message_queue.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class DirectAttempts {
 public:
  struct Success {
    uint64_t request = 0;  // its sequence number in the outbox
    actor::v1::Reply reply;
  };

  DirectAttempts(ActorRecord& record, const MessageQueue& outbox) : record_(record), outbox_(outbox) {}

  // An earlier activation may have attempted the requests that are in the outbox now.
  void OnLoaded() { loaded_through_ = outbox_.status().last(); }
  // The outbox's last message is a new step for this actor.
  void Allow(const std::string& target);
  // The outbox has a later message for this actor, so an attempt that has not begun must not overtake that.
  void Forbid(const std::string& target);
  // Begins the attempts whose requests are committed. Those that cannot begin now are left to deliveries.
  void Begin(const ActorTime& now, const std::function<bool(const std::string&)>& is_delivering_to,
             std::vector<pb::TurnBatch>& batches);
  void OnResults(const std::string& target, absl::StatusOr<pb::TurnResults> results);
  // The caller must remove the request from the outbox.
  std::optional<Success> TakeSuccess();

  // Whether nothing may be delivered to this actor, because its attempt is under way.
  bool Blocks(const std::string& target) const;
  bool has_successes() const { return !succeeded_.empty(); }
  // Adds what the step's owner must know of earlier attempts.
  void Annotate(pb::OwnerCall& delivery) const;
  void OnDelivered(const std::string& target) { attempts_.erase(target); }

 private:
  enum class Phase : uint8_t { kAllowed, kAtHost, kSucceeded, kToDeliver };
  struct Attempt {
    uint64_t request = 0;
    Phase phase = Phase::kAllowed;
    std::unique_ptr<pb::TurnResult> result = nullptr;
    std::string crash = {};
    bool may_have_run = false;
  };

  pb::TurnBatch BatchOf(const pb::QueuedMessage& request, const ActorTime& now);

  ActorRecord& record_;
  const MessageQueue& outbox_;
  std::map<std::string, Attempt> attempts_;  // by the step's actor
  std::vector<std::string> succeeded_;
  size_t at_hosts_ = 0;
  uint64_t loaded_through_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_DIRECT_ATTEMPTS_H_
