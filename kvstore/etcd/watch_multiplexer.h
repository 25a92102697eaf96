// One client's stream of watches. It answers requests in order, and moves its cursors in turn.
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
  static std::unique_ptr<ClientSession<etcdserverpb::WatchRequest>> Open(WatchContext& context,
                                                                         const std::string& keyspace,
                                                                         bool require_leader,
                                                                         std::shared_ptr<ClientSink> sink,
                                                                         WatchPermission may_watch);
  WatchMultiplexer(WatchContext& context, bool require_leader, std::shared_ptr<ClientSink> sink);

  uint64_t id() const { return id_; }
  // The feed calls these four, and then Pump if they have asked for it.
  void Offer(EventCursor& cursor, const etcdserverpb::Event& event);
  void Schedule(EventCursor& cursor);
  void CancelBelow(int64_t revision, int64_t compact_revision);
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
    uint64_t ticket;
    // A denied watch waits for its turn too, because clients match the responses to their requests by order.
    bool denied;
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
    etcdserverpb::WatchResponse response;
    int64_t through = 0;
    size_t events = 0;
  };

  void Answer(Request& request);
  void Create(etcdserverpb::WatchCreateRequest request, bool denied);
  void Cancel(int64_t id);
  void Retire(EventCursor& cursor);
  void Stop();

  void PumpWhenRead();
  // Sends about one response. Returns false if there is none, or no room for it.
  bool Step();
  bool Serve(const Cursor& cursor);
  // For a cursor whose events only the leader has.
  void CatchUp(const Cursor& cursor);
  // Returns false if the cursor's next revision does not fit.
  bool SendRecent(EventCursor& cursor);
  void MoveCursor(EventCursor& cursor, int64_t next, size_t events_sent);
  void SendProgress();
  etcdserverpb::WatchResponse Response(int64_t watch_id, int64_t revision) const;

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
  KeyspaceFeed* feed_ = nullptr;
  ReadReservation registration_;
  WatchOutput output_;
  bool blocked_ = false;  // until the client has read all
  bool stopped_ = false;
  uint64_t seconds_ = 0;

  std::list<Request> requests_;
  uint64_t progress_requests_ = 0;
  std::map<int64_t, Cursor> cursors_;
  int64_t next_watch_id_ = 0;
  std::list<Cursor> ready_;
  std::list<Cursor> ahead_;      // the feed has only a part of their next revision
  std::list<Cursor> behind_;     // they wait for a fetch
  std::set<int64_t> unlocated_;  // the IDs of those that wait for the feed's scan
  std::shared_ptr<Fetch> fetch_;
  FetchedRun run_;
  std::optional<WatchDelivery> delivery_;  // of run_
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_MULTIPLEXER_H_
