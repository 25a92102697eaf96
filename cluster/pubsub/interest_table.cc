#include "cluster/pubsub/interest_table.h"

#include <algorithm>
#include <utility>

namespace troupe::pubsub {

void InterestTable::Add(const SubscriptionKey& key, const TopicFilter& filter) {
  const uint64_t entry = ++next_entry_;
  if (!entries_.emplace(key, entry).second) return;
  interests_.emplace(entry, TopicInterest{key, filter});
  trie_.Insert(filter.pattern(), entry);
  if (!filter.group().empty()) ++groups_[filter.group()].members;
}

void InterestTable::Remove(const SubscriptionKey& key) {
  const auto entry = entries_.extract(key);
  if (entry.empty()) return;
  const auto interest = interests_.extract(entry.mapped());
  const TopicFilter& filter = interest.mapped().filter;
  trie_.Remove(filter.pattern(), entry.mapped());
  if (!filter.group().empty() && --groups_.at(filter.group()).members == 0) groups_.erase(filter.group());
}

void InterestTable::RemoveNode(const std::string& node) {
  auto next = entries_.lower_bound({node, 0});
  while (next != entries_.end() && next->first.node == node) Remove((next++)->first);
}

TopicAudience InterestTable::Match(const std::string& topic, const std::string& to,
                                   absl::FunctionRef<bool(const TopicInterest&)> preferred) {
  TopicAudience audience;
  std::map<std::string, std::vector<const TopicInterest*>> candidates;
  for (const uint64_t entry : trie_.Match(topic)) {
    const TopicInterest& interest = interests_.at(entry);
    if (!to.empty() && to != interest.filter.client()) continue;
    (interest.filter.group().empty() ? audience.chosen_ : candidates[interest.filter.group()]).push_back(&interest);
  }
  const auto avoided = [&](const TopicInterest* interest) { return !preferred(*interest); };
  audience.groups_.reserve(candidates.size());
  for (auto& [group, members] : candidates) {
    if (!std::ranges::all_of(members, avoided)) std::erase_if(members, avoided);
    audience.groups_.push_back({std::move(members), &groups_.at(group).turn});
  }
  audience.chosen_.resize(audience.chosen_.size() + candidates.size());
  return audience;
}

const std::vector<const TopicInterest*>& TopicAudience::Choose() {
  size_t place = chosen_.size() - groups_.size();
  for (const GroupTurns& group : groups_) chosen_[place++] = group.members[(*group.turn)++ % group.members.size()];
  return chosen_;
}

}  // namespace troupe::pubsub
