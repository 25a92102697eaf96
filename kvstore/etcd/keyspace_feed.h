// Follows the events of one keyspace for all its watches on this node, with one long poll.
//
// A watch is a cursor, and nothing queues for it. The feed keeps the recent events, and tells a cursor up to which
// revision there is something for it. Its stream reads that as fast as the client does: from here, or else from the
// leader, at the places that a shared scan has found. The feed has previous values only for keys whose watches wanted
// them when it polled. All of this runs in the WatchStrand.
//
// Read next: watch_multiplexer.h, history_scan.h.
#ifndef TROUPE_KVSTORE_ETCD_KEYSPACE_FEED_H_
#define TROUPE_KVSTORE_ETCD_KEYSPACE_FEED_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "kvstore/etcd/event_window.h"
#include "kvstore/etcd/history_scan.h"
#include "kvstore/etcd/key_cover.h"
#include "kvstore/etcd/reply_memory.h"
#include "kvstore/etcd/serving_node.h"
#include "kvstore/etcd/watch_memory.h"
#include "kvstore/etcd/watch_strand.h"

namespace troupe::etcd {

class KeyspaceFeed;

inline constexpr size_t kRecentEventBytes = 4 << 20;

// What all watches of a node share.
struct WatchContext {
  const ServingNode& node;
  const std::shared_ptr<WatchStrand> strand = std::make_shared<WatchStrand>();
  // For the rounds of WatchOutput. Nobody waits for it, since stalled clients may hold all of it.
  const std::shared_ptr<ReplyPool> rounds = std::make_shared<ReplyPool>(node.max_reply_bytes() / 4);
  // For events that are being fetched, or are in a WatchDelivery.
  const std::shared_ptr<ReplyPool> fetches = std::make_shared<ReplyPool>(node.max_reply_bytes() / 2);
  // For the streams and watches themselves, and for unanswered requests.
  const std::shared_ptr<WatchMemory> registrations = std::make_shared<WatchMemory>(2 * node.max_reply_bytes());
  const ReadBudget requests{node.max_reply_bytes()};
  const ReadBudget backlogs{node.max_reply_bytes() / 4};
  std::map<std::string, std::shared_ptr<KeyspaceFeed>> feeds = {};

  std::atomic<uint64_t> last_stream_id = 0;
  std::atomic<uint64_t> streams = 0;
  std::atomic<uint64_t> watches = 0;
  std::atomic<uint64_t> events_sent = 0;
  std::atomic<uint64_t> events_scanned = 0;
};

class KeyspaceFeed : public std::enable_shared_from_this<KeyspaceFeed> {
 public:
  KeyspaceFeed(WatchContext& context, std::string keyspace) : context_(context), keyspace_(std::move(keyspace)) {}

  // Starts the feed if there is none. It stops soon after its last stream has left.
  static KeyspaceFeed& Join(WatchContext& context, const std::string& keyspace,
                            const std::shared_ptr<WatchMultiplexer>& stream);
  void Leave(const WatchMultiplexer& stream);
  // Memory for a stream or a watch. Null if this keyspace has half of the node's already, or none is left.
  ReadReservation Register(size_t bytes) const;
  // Pumps the stream once, when the feed has advanced.
  void Notify(WatchMultiplexer& stream);

  // Between these two calls, the cursor is offered each new event of its keys.
  void Add(EventCursor& cursor);
  void Remove(const EventCursor& cursor);
  // Whether recent() has all that the cursor is to read.
  bool HasEventsOf(const EventCursor& cursor) const;
  // Extends the cursor's backlog, and schedules the cursor each time.
  void Locate(const std::shared_ptr<EventCursor>& cursor);

  // The ticket is confirmed once the feed has reached the revision of a linearizable read that began after this call.
  uint64_t Synchronize();
  bool IsConfirmed(uint64_t ticket) const { return ticket <= confirmed_; }

  const std::string& keyspace() const { return keyspace_; }
  // These count once a ticket is confirmed.
  const EventWindow& recent() const { return recent_; }
  int64_t revision() const { return recent_.last(); }
  int64_t compacted() const { return compacted_; }
  uint64_t incarnation() const { return incarnation_; }
  const etcdserverpb::ResponseHeader& header() const { return header_; }

 private:
  bool is_following() const { return revision() > 0; }
  // Starts the reads that are needed and not running. A failed one waits for the next tick.
  void Read();
  void OnHead(const absl::StatusOr<EtcdRangePage>& page);
  void OnEvents(const absl::StatusOr<EtcdEventPage>& page);
  void AdmitToScan();
  void OnLocated(const absl::StatusOr<EtcdEventPage>& page);
  void Observe(const EtcdHead& head, uint64_t term);
  // The keyspace was deleted or restored, so no watch can go on.
  void Restart();
  void Advance();
  void Tick();
  void RebuildPrevKvKeys();

  WatchContext& context_;
  const std::string keyspace_;
  std::map<uint64_t, std::shared_ptr<WatchMultiplexer>> streams_;
  std::map<uint64_t, WatchMultiplexer*> to_notify_;
  RangeIndex<EventCursor*> cursors_;
  KeyCover prev_kv_keys_;
  bool prev_kv_keys_stale_ = false;  // it may have keys of canceled watches
  HistoryScan scan_{context_.backlogs};
  bool admission_due_ = false;

  EventWindow recent_{1};
  uint64_t incarnation_ = 0;
  int64_t compacted_ = 0;
  etcdserverpb::ResponseHeader header_;
  int silent_seconds_ = 0;

  // Each exists while its read runs. Dropping it discards the result.
  std::shared_ptr<void> poll_;
  std::shared_ptr<void> head_read_;
  // Tickets number the reads of the head.
  uint64_t wanted_ = 1;
  uint64_t started_ = 0;
  uint64_t confirmed_ = 0;
  std::optional<int64_t> confirms_at_;  // the revision that the last read returned
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_KEYSPACE_FEED_H_
