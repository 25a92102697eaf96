#include "kvstore/etcd/history_scan.h"

#include <algorithm>
#include <iterator>
#include <string_view>

namespace troupe::etcd {

void HistoryScan::Join(const Cursor& cursor, int64_t through) {
  if (std::exchange(cursor->in_scan, true)) return;
  joined_.emplace(cursor->backlog.end(), Member{cursor, Position::After(through)});
}

bool HistoryScan::Admit() {
  if (joined_.empty()) return false;
  waiting_.merge(joined_);
  return true;
}

std::optional<EtcdEventQuery> HistoryScan::NextQuery() {
  while (asked_.empty() && !waiting_.empty()) {
    EtcdEventQuery query = Ask(ChooseFirst());
    if (!asked_.empty()) return query;
  }
  return std::nullopt;
}

HistoryScan::Members::iterator HistoryScan::ChooseFirst() {
  if (pages_++ % 2 == 0) return waiting_.begin();
  const auto previous = waiting_.lower_bound(turn_);
  turn_ = std::prev(previous == waiting_.begin() ? waiting_.end() : previous)->first;
  return waiting_.lower_bound(turn_);
}

EtcdEventQuery HistoryScan::Ask(Members::iterator next) {
  EtcdEventQuery query;
  std::map<std::pair<std::string_view, std::string_view>, int> ranges;
  size_t key_bytes = 0;
  Position to;
  while (next != waiting_.end() && asked_.size() < kMaxCursorsPerPage && key_bytes < kMaxKeyBytesPerPage) {
    const auto member = waiting_.extract(next++);
    const Cursor cursor = member.mapped().cursor.lock();
    if (cursor == nullptr || cursor->ended()) continue;
    if (asked_.empty()) *query.mutable_from() = member.key().ToProto();
    to = std::max(to, member.mapped().goal);
    const KeyBounds& keys = cursor->filter.keys;
    const auto [range, is_new] = ranges.try_emplace({keys.begin, keys.end}, query.locate_size());
    asked_.push_back({cursor, member.mapped().goal, range->second});
    if (!is_new) continue;
    *query.add_locate() = BoundsToProto(keys);
    key_bytes += keys.begin.size() + keys.end.size();
  }
  *query.mutable_to() = to.ToProto();
  query.set_resumes(true);
  return query;
}

std::vector<HistoryScan::Cursor> HistoryScan::OnPage(const absl::StatusOr<EtcdEventPage>& page) {
  std::vector<Cursor> changed;
  for (Member& member : std::exchange(asked_, {})) {
    const Cursor cursor = member.cursor.lock();
    if (cursor == nullptr || cursor->ended()) continue;
    EventBacklog& backlog = cursor->backlog;
    const Position before = backlog.end();
    if (page.ok()) Extend(backlog, member, *page);
    const bool moved = backlog.end() != before;
    cursor->in_scan = backlog.end() < member.goal && !(moved && backlog.full());
    if (cursor->in_scan) waiting_.emplace(backlog.end(), std::move(member));
    if (moved || !cursor->in_scan) changed.push_back(cursor);
  }
  return changed;
}

void HistoryScan::Extend(EventBacklog& backlog, const Member& member, const EtcdEventPage& page) const {
  if (member.range < page.located_size()) {
    for (const EtcdSpan& span : page.located(member.range).spans()) backlog.Add(EventSpan::Of(span), backlogs_);
    backlog.SkipTo(Position::Of(page.next()));
  } else if (!page.compacted() || backlog.end().revision < page.head().purge_floor()) {
    // The leader cannot tell, so the watch reads everything itself, or learns that it is purged.
    backlog.Add({backlog.end(), member.goal}, backlogs_);
  }
}

}  // namespace troupe::etcd
