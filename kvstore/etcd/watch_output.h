// Sends the responses of one watch stream, and holds memory for them until the client has read them. It sends in
// rounds, and a round that needed memory blocks the next one. A few bytes need none, so small events flow whatever
// others hold.
#ifndef TROUPE_KVSTORE_ETCD_WATCH_OUTPUT_H_
#define TROUPE_KVSTORE_ETCD_WATCH_OUTPUT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include "cluster/streams/client_stream.h"
#include "kvstore/etcd/event_window.h"
#include "kvstore/etcd/reply_memory.h"

namespace troupe::etcd {

class WatchOutput {
 public:
  static constexpr size_t kUnreservedBytes = 2 << 10;
  static constexpr size_t kRoundBytes = 256 << 10;

  WatchOutput(std::shared_ptr<ClientSink> sink, std::shared_ptr<ReplyPool> pool)
      : sink_(std::move(sink)), memory_(std::make_unique<ReplyMemory>(std::move(pool))) {}

  // `reserved` may be null.
  void BeginRound(std::unique_ptr<ReplyMemory> reserved);
  bool has_unread() const { return unread_ > 0; }
  // Whether this round has room for a response with so many bytes of events.
  bool Reserve(size_t event_bytes);
  void Send(etcdserverpb::WatchResponse response, const EventWindow::Selection& selection = {},
            bool may_fragment = false);
  // Returns whether the client must read all of it before the next round.
  bool EndRound();

  // Call it every second between rounds. Returns whether the client has stopped reading, or reads very slowly.
  bool TickAndCheckStalled();
  bool holds_memory() const { return memory_->bytes() > 0; }
  ClientSink& sink() { return *sink_; }

 private:
  const std::shared_ptr<ClientSink> sink_;
  std::unique_ptr<ReplyMemory> memory_;
  size_t unread_ = 0;  // at least the sink's
  size_t round_seconds_ = 0;
  size_t stalled_seconds_ = 0;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_OUTPUT_H_
