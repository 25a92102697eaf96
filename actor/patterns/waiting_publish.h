// One publication that waits for space in its subscribers' mailboxes, for TopicBus::PublishWithin.
//
// Each full mailbox calls back once it is half empty, so nothing polls and no subscriber waits for another. The
// callbacks share this object, and the publisher gets its result when the last reference is gone.
#ifndef TROUPE_ACTOR_PATTERNS_WAITING_PUBLISH_H_
#define TROUPE_ACTOR_PATTERNS_WAITING_PUBLISH_H_

#include <atomic>
#include <cstddef>
#include <functional>
#include <memory>
#include <utility>

#include "actor/base/time.h"
#include "actor/message/cell.h"
#include "actor/message/future.h"

namespace troupe::internal {

class WaitingPublish : public std::enable_shared_from_this<WaitingPublish> {
 public:
  // `count` is called once, before `reply`.
  WaitingPublish(Reply<size_t> reply, std::function<void(size_t delivered, size_t dropped)> count)
      : reply_(std::move(reply)), count_(std::move(count)) {}
  ~WaitingPublish();

  void Send(const std::shared_ptr<Cell>& to, std::unique_ptr<Envelope> envelope, Instant deadline);

 private:
  // Returns false if the mailbox is full.
  bool Offer(Cell& to, std::unique_ptr<Envelope>& envelope);

  Reply<size_t> reply_;
  const std::function<void(size_t, size_t)> count_;
  std::atomic<size_t> delivered_{0}, refused_{0}, timed_out_{0};
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_PATTERNS_WAITING_PUBLISH_H_
