// Sends the responses of one watch stream, and holds memory for them until the client has read them. It sends in
// rounds, and a round that needed memory blocks the next one. A few bytes need none, so small events flow whatever
// others hold.
#ifndef TROUPE_KVSTORE_ETCD_WATCH_OUTPUT_H_
#define TROUPE_KVSTORE_ETCD_WATCH_OUTPUT_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cluster/streams/client_stream.h"
#include "kvstore/etcd/event_window.h"
#include "kvstore/etcd/reply_memory.h"

namespace troupe::etcd {

// Appends the serialized response to `messages`, in fragments if it is large and that is allowed.
void SerializeWatchResponse(etcdserverpb::WatchResponse response, const EventWindow::Selection& selection,
                            bool may_fragment, std::vector<std::string>& messages);

class WatchOutput {
 public:
  static constexpr size_t kUnreservedBytes = 2 << 10;
  static constexpr size_t kRoundBytes = 256 << 10;

  WatchOutput(std::shared_ptr<ClientSink> sink, std::shared_ptr<ReplyPool> pool)
      : sink_(std::move(sink)), memory_(std::move(pool)) {}

  void BeginRound() { unread_ = sink_->unread_bytes(); }
  bool has_unread() const { return unread_ > 0; }
  // Whether this round has room for a response with so many bytes of events.
  bool Reserve(size_t event_bytes);
  void Send(etcdserverpb::WatchResponse response, const EventWindow::Selection& selection = {},
            bool may_fragment = false);
  // Returns whether the client must read all of it before the next round.
  bool EndRound();
  void OnRead() { memory_.TryResize(0); }

  ClientSink& sink() { return *sink_; }

 private:
  const std::shared_ptr<ClientSink> sink_;
  ReplyMemory memory_;
  size_t unread_ = 0;  // at least the sink's
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_OUTPUT_H_
