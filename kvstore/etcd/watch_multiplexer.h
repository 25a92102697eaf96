// One client's stream of watches. It answers requests in order, and moves its cursors in turn.
//
// A watch is a cursor into the keyspace's history. When the feed has something for a cursor, the cursor joins `ready_`.
// Pump serves those cursors round-robin, and each gets its events in one of two ways:
//
//   Directly    The feed has the events, and the output has room for them. They are sent in the same round.
//   By a fetch  Otherwise the cursor waits for memory, and reads the events from the leader unless the feed has them.
//               A WatchDelivery then sends them, and nothing else is sent until it is complete. A stream has at most
//               one fetch and one delivery at a time.
//
// Read next: keyspace_feed.h, event_cursor.h, watch_output.h, watch_delivery.h.
#ifndef TROUPE_KVSTORE_ETCD_WATCH_MULTIPLEXER_H_
#define TROUPE_KVSTORE_ETCD_WATCH_MULTIPLEXER_H_

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/keyspace_feed.h"
#include "kvstore/etcd/watch_delivery.h"
#include "kvstore/etcd/watch_output.h"

namespace troupe::etcd {

// Except for Open, it is used only in the WatchStrand.
class WatchMultiplexer : public std::enable_shared_from_this<WatchMultiplexer> {
 public:
  static std::unique_ptr<WatchSession> Open(WatchContext& context, const std::string& keyspace, bool require_leader,
                                            std::shared_ptr<ClientSink> sink, WatchPermission may_watch);
  WatchMultiplexer(WatchContext& context, bool require_leader, std::shared_ptr<ClientSink> sink,
                   WatchPermission may_watch);

  uint64_t id() const { return id_; }

  // The feed calls the next four functions, and then Pump if they have asked for it with KeyspaceFeed::Notify.
  // Notes that the cursor must read the event's revision, if the watch wants the event.
  void Offer(EventCursor& cursor, const etcdserverpb::Event& event);
  // Gives the cursor a turn, unless it is queued already.
  void Schedule(EventCursor& cursor);
  // Cancels, as compacted, each watch whose next revision is below `revision`.
  void CancelBelow(int64_t revision, int64_t compact_revision);
  // Called once a second.
  void Tick(bool leaderless);

  // Sends what is due and fits.
  void Pump();
  // What the client has not read stays reserved until the session is destroyed.
  void Finish(const absl::Status& status);

 private:
  class Session;
  using Cursor = std::shared_ptr<EventCursor>;
  struct Request {
    etcdserverpb::WatchRequest message;
    ReadReservation memory;
    // The answer waits until the feed confirms this ticket, so that it reflects all writes before the request.
    uint64_t ticket;
  };
  // Gets a cursor the memory for its next revision, and the events too unless the feed has them.
  struct Fetch {
    Cursor cursor;
    std::unique_ptr<ReplyMemory> memory;  // null after a failure
    EventWindow events;
  };
  // What a delivery holds: the events from the cursor's next revision on. The cursor moves when it is complete.
  struct FetchedRun {
    Cursor cursor;
    etcdserverpb::WatchResponse response;  // without events; kept so that a rebuild has the same header
    int64_t through = 0;                   // the last revision that the run covers
    size_t events = 0;
  };

  void SetPermission(WatchPermission may_watch);
  bool MayWatch(const KeyBounds& keys) const { return may_watch_ == nullptr || may_watch_(keys); }
  void Answer(Request& request);
  void Create(etcdserverpb::WatchCreateRequest request);
  // Empty if the watch can be created. `registration` is null if there is no memory for it.
  std::string ReasonToRefuse(const etcdserverpb::WatchCreateRequest& request, const KeyBounds& keys,
                             const ReadReservation& registration) const;
  int64_t AssignWatchId();
  void StartCursor(EventCursor& cursor);
  void Cancel(int64_t id);
  // Detaches the cursor from the feed. It may stay in a list or a fetch, and is skipped when its turn comes.
  void Retire(EventCursor& cursor);
  void Stop();

  void RetryFailedFetch();
  void ScheduleProgressNotifications();

  // Sends nothing more until the client has read all, and then calls Pump.
  void PumpWhenRead();
  // Sends about one response. Returns false if there is none, or no room for it.
  bool Step();
  // Whether every watch has been sent all its events up to the feed's revision.
  bool AllCaughtUp() const;
  // Gives the first cursor of `ready_` its turn. Returns false if it must stay there until the client has read more.
  bool Serve(const Cursor& cursor);
  void CancelAsCompacted(EventCursor& cursor);
  void ReportDenied(const Cursor& cursor);
  void SendProgressIfDue(EventCursor& cursor);
  // For a cursor whose events only the leader has.
  void CatchUp(const Cursor& cursor);
  // Returns false if the cursor's next revision does not fit.
  bool SendRecent(EventCursor& cursor);
  void MoveCursor(EventCursor& cursor, int64_t next, size_t events_sent);
  void SendProgress();
  etcdserverpb::WatchResponse Response(int64_t watch_id, int64_t revision) const;

  // The steps of a fetch, in order. ReserveForFetch, FetchPage and OnFetched repeat for each page.
  void FetchNext();
  void BeginFetch(const Cursor& cursor);
  void ReserveForFetch();
  void FetchPage();
  void OnFetched(const absl::StatusOr<EtcdEventPage>& page);
  void EndFetch();
  std::vector<std::string> SerializeRun(const EventWindow& events);
  // Returns true once the delivery is complete.
  bool Deliver();

  WatchContext& context_;
  const uint64_t id_;
  const bool require_leader_;
  WatchPermission may_watch_;
  // Set by the session's first work in the strand. The feed lives until the session's last work has left it.
  KeyspaceFeed* feed_ = nullptr;
  ReadReservation registration_;  // the memory of the stream itself
  WatchOutput output_;
  bool blocked_ = false;  // from PumpWhenRead until the client has read all
  bool stopped_ = false;  // set for good when the stream is finished or its session is destroyed
  uint64_t seconds_ = 0;  // counts the calls of Tick

  std::list<Request> requests_;     // not yet answered, in the order of arrival
  uint64_t progress_requests_ = 0;  // have left `requests_`, and wait until all watches have caught up
  // By watch ID, until the client cancels the watch or the stream stops.
  std::map<int64_t, Cursor> cursors_;
  int64_t next_watch_id_ = 0;  // where the search for a free ID begins, if the client chooses none

  // Retired because the caller has lost their keys. Each stays in `cursors_` until the client has been told.
  std::list<Cursor> denied_;

  // A cursor that is `queued` and not canceled is in one of these three lists, or in the fetch or the delivery.
  std::list<Cursor> ready_;   // they wait for their turn in Pump
  std::list<Cursor> ahead_;   // the feed has only a part of their next revision; each round makes them ready again
  std::list<Cursor> behind_;  // they wait for a fetch
  // The IDs of the cursors that wait for the feed's scan, which schedules them again.
  std::set<int64_t> unlocated_;

  // Set from BeginFetch to EndFetch, or after a failure until Tick retries. Dropping it discards its callbacks.
  std::shared_ptr<Fetch> fetch_;
  // Both are set by EndFetch, and last until Deliver has completed the run. If the delivery is preempted meanwhile,
  // another fetch rebuilds the same run.
  FetchedRun run_;
  std::optional<WatchDelivery> delivery_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_MULTIPLEXER_H_
