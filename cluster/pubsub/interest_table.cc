#include "cluster/pubsub/interest_table.h"

#include <algorithm>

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

std::vector<const TopicInterest*> InterestTable::Choose(const TopicMessage& message,
                                                        absl::FunctionRef<bool(const TopicInterest&)> preferred) {
  std::vector<const TopicInterest*> chosen;
  std::map<std::string, std::vector<const TopicInterest*>> candidates;
  for (const uint64_t entry : trie_.Match(message.topic())) {
    const TopicInterest& interest = interests_.at(entry);
    if (!message.to().empty() && message.to() != interest.filter.client()) continue;
    (interest.filter.group().empty() ? chosen : candidates[interest.filter.group()]).push_back(&interest);
  }
  const auto avoided = [&](const TopicInterest* interest) { return !preferred(*interest); };
  for (auto& [group, members] : candidates) {
    if (!std::ranges::all_of(members, avoided)) std::erase_if(members, avoided);
    chosen.push_back(members[groups_.at(group).turn++ % members.size()]);
  }
  return chosen;
}

}  // namespace troupe::pubsub
