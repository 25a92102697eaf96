// One pass over a keyspace's history for all lagging watches of this node.
//
// For each page, the leader gets many watches' key ranges, and answers where each has events. That goes into their
// backlogs, and each watch then fetches only those places. The scan holds no events, so it never waits for a client: a
// watch whose backlog is full leaves, and joins again when it has read that.
//
// Every other page begins at the watch that is furthest behind, which so catches up with the others and shares their
// pages. The pages between go to all positions in turn, so that none waits for ever.
#ifndef TROUPE_KVSTORE_ETCD_HISTORY_SCAN_H_
#define TROUPE_KVSTORE_ETCD_HISTORY_SCAN_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "kvstore/etcd/event_cursor.h"

namespace troupe::etcd {

// It only decides. The KeyspaceFeed sends its queries.
class HistoryScan {
 public:
  using Cursor = std::shared_ptr<EventCursor>;

  explicit HistoryScan(ReadBudget backlogs) : backlogs_(std::move(backlogs)) {}

  // From the next Admit on, the cursor's backlog is extended through this revision.
  void Join(const Cursor& cursor, int64_t through);
  // Returns false if no cursor has joined since the last call.
  bool Admit();

  // None if there is nothing to scan, or the last query is unanswered.
  std::optional<EtcdEventQuery> NextQuery();
  // Returns the cursors that have got further, or have left. After a failure, they are asked for again.
  std::vector<Cursor> OnPage(const absl::StatusOr<EtcdEventPage>& page);

 private:
  struct Member {
    std::weak_ptr<EventCursor> cursor;
    Position goal;
    int range = 0;  // its place in the query's `locate`
  };
  // By the end of their backlogs.
  using Members = std::multimap<Position, Member>;

  static constexpr size_t kMaxCursorsPerPage = 1024;
  static constexpr size_t kMaxKeyBytesPerPage = 256 << 10;

  Members::iterator ChooseFirst();
  // Moves members from `next` on to `asked_`.
  EtcdEventQuery Ask(Members::iterator next);
  void Extend(EventBacklog& backlog, const Member& member, const EtcdEventPage& page) const;

  const ReadBudget backlogs_;
  Members joined_;
  Members waiting_;
  std::vector<Member> asked_;
  uint64_t pages_ = 0;
  Position turn_;  // it moves down, and wraps around
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_HISTORY_SCAN_H_
