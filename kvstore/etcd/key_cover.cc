#include "kvstore/etcd/key_cover.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace troupe::etcd {

void KeyCover::Add(const KeyBounds& keys) {
  KeyBounds added{keys.begin.substr(0, kMaxBoundBytes),
                  keys.end.size() <= kMaxBoundBytes ? keys.end : EndOfPrefix(keys.end.substr(0, kMaxBoundBytes))};
  const auto first =
      std::ranges::partition_point(ranges_, [&](const KeyBounds& range) { return !range.EndsAfter(added.begin); });
  auto last = first;
  for (; last != ranges_.end() && added.EndsAfter(last->begin); ++last) {
    if (last->begin < added.begin) added.begin = last->begin;
    if (!added.end.empty() && last->EndsAfter(added.end)) added.end = last->end;
  }
  ranges_.insert(ranges_.erase(first, last), std::move(added));
  if (ranges_.size() > kMaxRanges) CloseSmallestGap();
}

void KeyCover::CloseSmallestGap() {
  auto best = ranges_.begin();
  std::ptrdiff_t longest = 0;
  for (auto range = ranges_.begin(); std::next(range) != ranges_.end(); ++range) {
    const std::ptrdiff_t common = std::ranges::mismatch(range->end, std::next(range)->begin).in1 - range->end.begin();
    if (common <= longest) continue;
    longest = common;
    best = range;
  }
  best->end = std::move(std::next(best)->end);
  ranges_.erase(std::next(best));
}

}  // namespace troupe::etcd
