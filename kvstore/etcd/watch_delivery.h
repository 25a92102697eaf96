// Responses of one watch for which it had to wait for memory.
//
// A stalled client cannot be told from a healthy one until something is sent to it. So the memory is only lent for a
// time slice: if others wait for it then, the unread bytes are dropped, even in the middle of a response. Once the
// client reads again, the same responses are rebuilt, and continue at that byte.
#ifndef TROUPE_KVSTORE_ETCD_WATCH_DELIVERY_H_
#define TROUPE_KVSTORE_ETCD_WATCH_DELIVERY_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "cluster/streams/client_stream.h"
#include "kvstore/etcd/keyspace_feed.h"

namespace troupe::etcd {

// Used only in the WatchStrand. Until it is complete, nothing else may be sent to the sink.
class WatchDelivery {
 public:
  enum class Outcome { kSent, kNeedsLoad, kComplete };

  WatchDelivery(WatchContext& context, ClientSink& sink) : context_(context), sink_(sink) {}
  WatchDelivery(const WatchDelivery&) = delete;

  // Begins a time slice. Returns false if the responses differ from those of the first call.
  bool Load(std::vector<std::string> responses, std::unique_ptr<ReplyMemory> memory);
  // Call it when the client has read all that was sent.
  Outcome SendNext();

 private:
  // The slice doubles with each preemption, so that a slow link does not need a rebuild for each round trip.
  static constexpr Duration kFirstSlice = absl::Milliseconds(10);
  static constexpr Duration kLongestSlice = absl::Milliseconds(320);

  void PreemptAfter(Duration delay);

  WatchContext& context_;
  ClientSink& sink_;
  std::shared_ptr<ReplyMemory> memory_;  // null while preempted
  std::vector<std::string> responses_;
  std::optional<size_t> checksum_;
  size_t next_ = 0;
  bool in_flight_ = false;  // the sink has responses_[next_]
  Duration slice_ = kFirstSlice;
};

}  // namespace troupe::etcd

#endif  // TROUPE_KVSTORE_ETCD_WATCH_DELIVERY_H_
