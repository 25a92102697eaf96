// Sends the tells of finished turns. They are stored nowhere, so one that cannot be delivered is logged and dropped.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_TELL_SENDER_H_
#define TROUPE_DURABLE_ACTORS_OWNER_TELL_SENDER_H_

#include <atomic>
#include <cstddef>
#include <string>

#include "durable/actors/type_stats.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class VirtualRouter;

// Thread-safe. It must outlive the router's calls.
class TellSender {
 public:
  explicit TellSender(VirtualRouter& router) : router_(router) {}

  // `stats` are those of the sender's type.
  void Send(const std::string& sender, actor::v1::Call call, TypeStats& stats);

 private:
  VirtualRouter& router_;
  std::atomic<size_t> bytes_in_flight_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_TELL_SENDER_H_
