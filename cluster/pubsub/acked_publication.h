// The attempts of one acknowledged publish. Pure.
#ifndef TROUPE_CLUSTER_PUBSUB_ACKED_PUBLICATION_H_
#define TROUPE_CLUSTER_PUBSUB_ACKED_PUBLICATION_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/time.h"
#include "cluster/pubsub/interest_table.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

class AckedPublication {
 public:
  explicit AckedPublication(messaging::v1::PublishAckedRequest request);

  // Begins an attempt, and returns those of `recipients` that need the message.
  std::vector<const TopicInterest*> BeginAttempt(std::vector<const TopicInterest*> recipients);
  // `error` is empty for an acknowledgement. Both return true if this ends the attempt.
  bool Settle(const SubscriptionKey& key, const std::string& error);
  bool FailNode(const std::string& node);

  // After an attempt: the result of the call, or nothing if another attempt follows after Backoff.
  std::optional<absl::StatusOr<messaging::v1::PublishAckedResponse>> Result() const;
  Duration Backoff() const;

  const TopicMessage& message() const { return request_.message(); }
  // A queue group's next attempt should go to another member.
  bool Failed(const SubscriptionKey& key) const { return failed_.contains(key); }

 private:
  messaging::v1::PublishAckedRequest request_;
  uint32_t attempts_ = 0;
  // A subscriber that disconnects is still owed the message, and comes back as another subscription.
  size_t required_ = 0;
  // A party owes one acknowledgement. It is a queue group, or a subscriber with its old and new subscriptions.
  std::map<SubscriptionKey, std::string> pending_;  // with their parties
  std::map<std::string, size_t> awaited_;           // parties, with the number of their pending subscriptions
  std::set<std::string> acknowledged_;
  std::set<SubscriptionKey> failed_;
  std::string last_error_;
};

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_ACKED_PUBLICATION_H_
