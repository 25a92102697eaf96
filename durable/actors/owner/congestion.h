// Which actors of a shard feed an inbox that overflows, directly or through others. Once one has added as much as its
// outbox would have held, its clients are refused until that inbox has drained. So light senders are not affected.
//
// Each entry names the overflowing actor itself, so congestion cannot sustain itself in a cycle. Pure.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_CONGESTION_H_
#define TROUPE_DURABLE_ACTORS_OWNER_CONGESTION_H_

#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actor/base/time.h"
#include "kvstore/keyspace/limit_scale.h"

namespace troupe::durable {

class Congestion {
 public:
  explicit Congestion(LimitScale scale = {}) : max_senders_(kMaxSenders * scale.memory) {}

  // `load` is a fraction of an outbox's limit.
  void OnDelivered(const std::string& sender, const std::string& congested, double load, Instant now) {
    if (sender == congested || (inboxes_.size() >= kMaxInboxes && !inboxes_.contains(congested))) return;
    Overflow& inbox = inboxes_[congested];
    if (inbox.loads.size() >= max_senders_)
      std::erase_if(inbox.loads, [](const auto& each) { return each.second < 1; });
    if (inbox.loads.size() < max_senders_) inbox.loads[sender] += load;
    inbox.used = now;
  }

  // Empty unless the sender's clients must be refused.
  std::string_view CongestedBy(const std::string& sender, Instant now) {
    for (auto& [actor, inbox] : inboxes_) {
      const auto load = inbox.loads.find(sender);
      if (load == inbox.loads.end() || load->second < 1) continue;
      inbox.used = now;
      return actor;
    }
    return {};
  }

  // The actors to ask whether they have drained. OnChecked takes each answer.
  std::vector<std::string> BeginChecks() {
    std::vector<std::string> actors;
    for (auto& [actor, inbox] : inboxes_) {
      if (!std::exchange(inbox.checking, true)) actors.push_back(actor);
    }
    return actors;
  }
  void OnChecked(const std::string& actor, bool drained, Instant now) {
    inboxes_[actor].checking = false;
    if (drained || now - inboxes_[actor].used >= kLifetime) inboxes_.erase(actor);
  }

  bool empty() const { return inboxes_.empty(); }

 private:
  static constexpr size_t kMaxInboxes = 32;
  static constexpr size_t kMaxSenders = 256;
  // Without deliveries and calls, the checks end.
  static constexpr Duration kLifetime = absl::Minutes(1);

  struct Overflow {
    std::map<std::string, double> loads;  // by sender
    Instant used;
    bool checking = false;
  };
  const size_t max_senders_;
  std::map<std::string, Overflow> inboxes_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_CONGESTION_H_
