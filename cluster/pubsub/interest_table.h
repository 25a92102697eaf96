// The subscriptions of all nodes, as one broker knows them, and the choice of a message's recipients. Pure.
#ifndef TROUPE_CLUSTER_PUBSUB_INTEREST_TABLE_H_
#define TROUPE_CLUSTER_PUBSUB_INTEREST_TABLE_H_

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "actor/patterns/topic_pattern.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

using messaging::v1::TopicMessage;
using TopicFilter = messaging::v1::SubscribeRequest::Open;

struct SubscriptionKey {
  std::string node;
  uint64_t id = 0;

  auto operator<=>(const SubscriptionKey&) const = default;
};

struct TopicInterest {
  SubscriptionKey key;
  TopicFilter filter;
};

// The subscriptions that match a topic and a recipient's name. Valid until their table changes.
class TopicAudience {
 public:
  // Returns the recipients of the next message: each subscription outside a queue group, and one of each group.
  const std::vector<const TopicInterest*>& Choose();
  // Whether the recipients change from message to message.
  bool has_groups() const { return !groups_.empty(); }

 private:
  friend class InterestTable;

  struct GroupTurns {
    std::vector<const TopicInterest*> members;
    uint64_t* turn;
  };

  std::vector<const TopicInterest*> chosen_;  // ends with a place for each group
  std::vector<GroupTurns> groups_;
};

class InterestTable {
 public:
  // The pattern must be valid. Does nothing if the subscription is known.
  void Add(const SubscriptionKey& key, const TopicFilter& filter);
  void Remove(const SubscriptionKey& key);
  void RemoveNode(const std::string& node);

  // A queue group's members take turns, but only the preferred ones if there are any.
  TopicAudience Match(const std::string& topic, const std::string& to,
                      absl::FunctionRef<bool(const TopicInterest&)> preferred);

 private:
  struct QueueGroup {
    size_t members = 0;
    uint64_t turn = 0;
  };

  TopicTrie trie_;
  uint64_t next_entry_ = 0;
  std::map<uint64_t, TopicInterest> interests_;  // by the number under which the trie has them
  std::map<SubscriptionKey, uint64_t> entries_;
  std::map<std::string, QueueGroup> groups_;
};

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_INTEREST_TABLE_H_
