// The subscriptions of a topic bus, and the snapshots of them by which publishers go.
#ifndef TROUPE_ACTOR_PATTERNS_SUBSCRIPTIONS_H_
#define TROUPE_ACTOR_PATTERNS_SUBSCRIPTIONS_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/mutex.h"
#include "actor/message/actor_id.h"
#include "actor/patterns/topic_pattern.h"

namespace troupe {

struct TopicBusStats {
  size_t subscribers = 0;
  size_t subscriptions = 0;  // pairs of a subscriber and a pattern
  uint64_t published = 0;
  uint64_t unheard = 0;    // publications that had no subscriber
  uint64_t malformed = 0;  // publications with an invalid topic; not counted in `published`
  // Each publication counts once for each subscriber: as delivered if the subscriber's mailbox had room, as dropped if
  // it was full or closed. In the second case a message is lost: this one or an older one, as the mailbox's policy
  // says. The mailbox of an actor on another node cannot be seen from here, so what is sent there counts as delivered.
  uint64_t delivered = 0;
  uint64_t dropped = 0;
};

namespace internal {

// What one publisher has done. Only the publisher changes the counts, so it needs no atomic additions.
struct PublisherCounts {
  std::atomic<uint64_t> published{0}, unheard{0}, malformed{0}, delivered{0}, dropped{0};

  static void Add(std::atomic<uint64_t>& count, uint64_t more) {
    count.store(count.load(std::memory_order_relaxed) + more, std::memory_order_relaxed);
  }
  void AddTo(TopicBusStats& stats) const {
    stats.published += published.load(std::memory_order_relaxed);
    stats.unheard += unheard.load(std::memory_order_relaxed);
    stats.malformed += malformed.load(std::memory_order_relaxed);
    stats.delivered += delivered.load(std::memory_order_relaxed);
    stats.dropped += dropped.load(std::memory_order_relaxed);
  }
};

//   Threads: any thread may call any function.
template <typename Subscriber>
class Subscriptions {
 public:
  absl::Status Add(std::string_view pattern, const Subscriber& subscriber) {
    if (absl::Status valid = ValidatePattern(pattern); !valid.ok()) return valid;
    MutexLock lock(mutex_);
    auto entry = entries_.try_emplace(subscriber.id(), Entry{subscriber, {}}).first;
    if (entry->second.subscriber != subscriber) {
      entry->second.subscriber = subscriber;
      Change(0);
    }
    if (entry->second.patterns.emplace(pattern).second) {
      trie_.Insert(pattern, subscriber.id().value);
      Change(+1);
    }
    return absl::OkStatus();
  }
  absl::Status Remove(std::string_view pattern, ActorId subscriber) {
    MutexLock lock(mutex_);
    auto entry = entries_.find(subscriber);
    if (entry == entries_.end() || entry->second.patterns.erase(std::string(pattern)) == 0) {
      return absl::NotFoundError("no such subscription");
    }
    trie_.Remove(pattern, subscriber.value);
    Change(-1);
    if (entry->second.patterns.empty()) entries_.erase(entry);
    return absl::OkStatus();
  }
  bool Has(ActorId subscriber) const {
    MutexLock lock(mutex_);
    return entries_.contains(subscriber);
  }
  void RemoveAll(ActorId subscriber) {
    MutexLock lock(mutex_);
    auto entry = entries_.find(subscriber);
    if (entry == entries_.end()) return;
    for (const std::string& pattern : entry->second.patterns) {
      trie_.Remove(pattern, subscriber.value);
      Change(-1);
    }
    entries_.erase(entry);
  }

  // Grows with each change.
  uint64_t version() const { return version_.load(std::memory_order_acquire); }
  // The subscribers of a topic, each once. The topic must be valid (checked).
  std::vector<Subscriber> AudienceOf(std::string_view topic) const {
    MutexLock lock(mutex_);
    const std::vector<uint64_t> ids = trie_.Match(topic);
    std::vector<Subscriber> audience;
    audience.reserve(ids.size());
    for (uint64_t id : ids) audience.push_back(entries_.at(ActorId{id}).subscriber);
    return audience;
  }

  // The counts must stay until Leave.
  void Enter(const PublisherCounts& publisher) {
    MutexLock lock(mutex_);
    publishers_.insert(&publisher);
  }
  void Leave(const PublisherCounts& publisher) {
    MutexLock lock(mutex_);
    publishers_.erase(&publisher);
    publisher.AddTo(left_);
  }
  // For a publication that may outlast its publisher.
  void CountDeliveries(uint64_t delivered, uint64_t dropped) {
    MutexLock lock(mutex_);
    left_.delivered += delivered;
    left_.dropped += dropped;
  }
  TopicBusStats Stats() const {
    MutexLock lock(mutex_);
    TopicBusStats stats = left_;
    stats.subscribers = entries_.size();
    stats.subscriptions = subscriptions_;
    for (const PublisherCounts* publisher : publishers_) publisher->AddTo(stats);
    return stats;
  }

 private:
  struct Entry {
    Subscriber subscriber;
    std::set<std::string> patterns;
  };

  void Change(int more) TROUPE_REQUIRES(mutex_) {
    subscriptions_ += static_cast<size_t>(more);
    version_.store(version_.load(std::memory_order_relaxed) + 1, std::memory_order_release);
  }

  mutable Mutex mutex_;
  std::map<ActorId, Entry> entries_ TROUPE_GUARDED_BY(mutex_);
  TopicTrie trie_ TROUPE_GUARDED_BY(mutex_);  // holds subscribers' ids
  size_t subscriptions_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::atomic<uint64_t> version_{1};  // changed under the lock
  std::set<const PublisherCounts*> publishers_ TROUPE_GUARDED_BY(mutex_);
  TopicBusStats left_ TROUPE_GUARDED_BY(mutex_);  // the sums of the publishers that have left
};

// One publisher's snapshot of the subscriptions: the audiences of the topics that it has named since the last change.
// An audience never changes, so the publisher reads it without a lock.
//   Threads: one at a time.
template <typename Subscriber>
class Snapshot {
 public:
  // A snapshot begins anew when it holds this many topics and subscribers together.
  static constexpr size_t kMostKept = 1 << 16;

  struct Listeners {
    std::shared_ptr<const std::string> long_topic;  // null if the topic fits into a std::string itself
    std::vector<Subscriber> subscribers;
  };

  explicit Snapshot(const Subscriptions<Subscriber>& subscriptions) : subscriptions_(subscriptions) {}

  // The topic's subscribers as they are now, valid until the next call. Null if the topic is invalid.
  const Listeners* AudienceOf(std::string_view topic) {
    if (version_ == subscriptions_.version() && last_ != nullptr && last_->first == topic) return &last_->second;
    return Find(topic);
  }

 private:
  using Audiences = std::unordered_map<std::string, Listeners, TopicHash, std::equal_to<>>;

  [[gnu::noinline]] const Listeners* Find(std::string_view topic) {
    if (version_ != subscriptions_.version()) BeginAnew();
    auto found = audiences_.find(topic);
    if (found == audiences_.end()) {
      if (!ValidateTopic(topic).ok()) return nullptr;
      if (kept_ >= kMostKept) BeginAnew();
      Listeners listeners{nullptr, subscriptions_.AudienceOf(topic)};
      if (topic.size() > std::string().capacity()) listeners.long_topic = std::make_shared<const std::string>(topic);
      found = audiences_.emplace(topic, std::move(listeners)).first;
      kept_ += 1 + found->second.subscribers.size();
    }
    last_ = &*found;
    return &last_->second;
  }
  void BeginAnew() {
    version_ = subscriptions_.version();
    audiences_ = Audiences();  // clear() would keep all buckets, and wipe them at each change
    kept_ = 0;
    last_ = nullptr;
  }

  const Subscriptions<Subscriber>& subscriptions_;
  uint64_t version_ = 0;  // no audience is older
  Audiences audiences_;
  size_t kept_ = 0;
  const typename Audiences::value_type* last_ = nullptr;  // the audience that was asked for last
};

}  // namespace internal
}  // namespace troupe

#endif  // TROUPE_ACTOR_PATTERNS_SUBSCRIPTIONS_H_
