// The messages that an actor has sent and their targets have not accepted yet. Each target has one delivery in flight,
// of its oldest messages, and targets take turns, so those that fail cannot starve the others. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_OUTBOX_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_OUTBOX_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "durable/actors/activation/actor_record.h"
#include "durable/actors/activation/direct_attempts.h"
#include "durable/actors/activation/message_queue.h"
#include "durable/actors/activation/timed_requests.h"
#include "durable/actors/json_messages.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class Outbox {
 public:
  explicit Outbox(ActorRecord& record) : record_(record), queue_(record, MessageQueue::Side::kOutbox) {}

  void Load(std::vector<pb::QueuedMessage> messages);
  void Send(pb::QueuedMessage message, const ActorTime& now);
  // Sends the request of a run's step, whose first attempt may be direct.
  void SendStep(pb::QueuedMessage request, const ActorTime& now);
  // Sends the result of a request to its sender.
  void Respond(const pb::QueuedMessage& request, const CallResult& result, const ActorTime& now,
               const RequestFailure& failure = {});

  void OnCommitted() { may_deliver_ = true; }
  void OnDelivered(std::string target, absl::Status status) {
    finished_.emplace_back(std::move(target), std::move(status));
  }
  void OnAttempted(const std::string& target, absl::StatusOr<pb::TurnResults> results);
  // Removes a request whose direct attempt has succeeded, and gives the outcome that its target would have sent.
  std::optional<pb::QueuedMessage> TakeDirectOutcome();
  // Deletes accepted messages while the open batch has space, and begins deliveries and direct attempts.
  void Advance(const ActorTime& now, std::vector<pb::OwnerCall>& deliveries, std::vector<pb::TurnBatch>& attempts);

  // The actor whose inbox overflows with what this one sends, if any; see owner/congestion.h.
  const std::string& congested() const { return congested_; }
  void set_congested(std::string_view actor) { congested_ = actor; }
  // The error for a client whose call would add to that.
  absl::Status CheckCongestion() const;
  // The error for a turn that would send while the outbox is full.
  absl::Status CheckSpace() const;

  TimedRequests& requests() { return requests_; }
  const TimedRequests& requests() const { return requests_; }
  const MessageQueue& queue() const { return queue_; }
  // Whether it has a message that is not waiting for a retry.
  bool active() const;
  // The same without the steps that are being attempted, which may take long.
  bool has_deliveries() const;
  bool delivering() const { return !in_flight_.empty(); }
  // 0 if no target has failed.
  int64_t retry_ms() const { return retry_ms_; }

 private:
  void Finish(const std::string& target, const absl::Status& status, const ActorTime& now);
  std::set<std::string> SelectTargets();
  void BeginDeliveries(std::vector<pb::OwnerCall>& deliveries);

  ActorRecord& record_;
  MessageQueue queue_;
  TimedRequests requests_{record_};
  DirectAttempts direct_{record_, queue_};
  std::map<std::string, std::vector<uint64_t>> in_flight_;  // the sequence numbers, by target
  std::vector<std::pair<std::string, absl::Status>> finished_;
  std::set<std::string> failed_;  // until retry_ms_
  std::string congested_;
  int64_t retry_ms_ = 0;
  uint64_t last_selected_ = 0;  // the sequence number after which the search for targets continues
  bool may_deliver_ = true;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_OUTBOX_H_
