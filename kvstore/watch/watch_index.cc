#include "kvstore/watch/watch_index.h"

#include <algorithm>
#include <string_view>
#include <unordered_map>

namespace troupe {

KeyFilter UnionOfFilters(const KeyFilter& a, const KeyFilter& b) {
  if (a == b) return a;
  return {.key = std::string(a.key.begin(), std::ranges::mismatch(a.key, b.key).in1), .is_prefix = true};
}

void WatchIndex::Add(const KeyFilter& filter, WatcherId id, WatchSubscriber* subscriber) {
  (filter.is_prefix ? prefixes_ : keys_)[filter.key].emplace(id, subscriber);
  if (filter.is_prefix) ++prefix_lengths_[filter.key.size()];
}

void WatchIndex::Remove(const KeyFilter& filter, WatcherId id) {
  Groups& groups = filter.is_prefix ? prefixes_ : keys_;
  const auto group = groups.find(filter.key);
  group->second.erase(id);
  if (group->second.empty()) groups.erase(group);
  if (filter.is_prefix && --prefix_lengths_[filter.key.size()] == 0) prefix_lengths_.erase(filter.key.size());
}

std::vector<WatchIndex::Match> WatchIndex::Find(const std::vector<KeyChange>& changes) const {
  std::vector<Match> matches;
  std::unordered_map<const Group*, size_t> places;
  const auto look_up = [&](const Groups& groups, std::string_view key, const KeyChange& change) {
    const auto found = groups.find(key);
    if (found == groups.end()) return;
    const auto [place, is_new] = places.try_emplace(&found->second, matches.size());
    if (is_new) matches.push_back({&found->second, {}});
    matches[place->second].changes.push_back(&change);
  };
  for (const KeyChange& change : changes) {
    const std::string_view key = change.key;
    look_up(keys_, key, change);
    for (const auto& [length, watchers] : prefix_lengths_) {
      if (length > key.size()) break;
      look_up(prefixes_, key.substr(0, length), change);
    }
  }
  return matches;
}

void WatchIndex::Widen(std::optional<KeyFilter>& filter) const {
  for (const Groups* groups : {&keys_, &prefixes_}) {
    if (groups->empty()) continue;
    // What the first and the last key have in common, all have.
    for (const std::string* key : {&groups->begin()->first, &groups->rbegin()->first}) {
      const KeyFilter one{.key = *key, .is_prefix = groups == &prefixes_};
      filter = filter.has_value() ? UnionOfFilters(*filter, one) : one;
    }
  }
}

}  // namespace troupe
