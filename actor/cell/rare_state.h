// The parts of an actor that most actors never use, kept behind one pointer.
#ifndef TROUPE_ACTOR_CELL_RARE_STATE_H_
#define TROUPE_ACTOR_CELL_RARE_STATE_H_

#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "actor/cell/children.h"
#include "actor/cell/coroutines.h"
#include "actor/cell/failures.h"
#include "actor/cell/followed_names.h"
#include "actor/cell/idle_timer.h"
#include "actor/cell/replay.h"
#include "actor/cell/room_waiters.h"
#include "actor/cell/siblings.h"
#include "actor/cell/stash.h"
#include "actor/cell/stop_tokens.h"
#include "actor/cell/streams.h"
#include "actor/cell/timers.h"
#include "actor/cell/watches.h"

namespace troupe::internal {

//   Threads:  the actor's turn only.
//   Lifetime: from the first use to the end of the cell, since signals on their way refer to it.
class RareState {
 public:
  explicit RareState(LocalCell& cell)
      : cell_(cell), watches_(cell), timers_(cell), coroutines_(cell), replay_(cell), sibling_(cell) {}

  Children& children() { return children_; }
  Watches& watches() { return watches_; }
  Watchers& watchers() { return watchers_; }
  Timers& timers() { return timers_; }
  Coroutines& coroutines() { return coroutines_; }
  RoomWaiters& room_waiters() { return room_waiters_; }
  Replay& replay() { return replay_; }
  StopTokens& stop_tokens() { return stop_tokens_; }
  Failures& failures() { return failures_; }
  Sibling& sibling() { return sibling_; }
  // These are made when they are first asked for.
  IdleTimer& idle_timer() { return MadeOnFirstUse(idle_timer_); }
  Streams& streams() { return MadeOnFirstUse(streams_); }
  FollowedNames& followed_names() { return MadeOnFirstUse(followed_names_); }
  Siblings& siblings() { return MadeOnFirstUse(siblings_); }

  // The reason for the incarnation's end, while the actor restarts or stops.
  const absl::Status& end_reason() const { return end_reason_; }
  void set_end_reason(absl::Status reason) { end_reason_ = std::move(reason); }

  // Puts a message aside. If `limit` messages are put aside already, makes a dead letter of this one and returns
  // kResourceExhausted.
  absl::Status Stash(std::unique_ptr<Envelope> envelope, size_t limit);
  // Has all messages that were put aside handled next.
  void UnstashAll() { replay_.UnstashAll(stash_); }
  // Keeps a control message that came while the actor did not run.
  void Defer(std::unique_ptr<Envelope> envelope) { deferred_.push_back(std::move(envelope)); }
  std::vector<std::unique_ptr<Envelope>> TakeDeferred() { return std::exchange(deferred_, {}); }
  size_t stashed() const { return stash_.size(); }
  // Whether a message waits outside the mailbox.
  bool holds_mail() const { return stashed() > 0 || !replay_.empty() || !deferred_.empty(); }
  bool has_streams() const { return streams_ != nullptr && !streams_->empty(); }

  // Removes a child that has terminated.
  void RemoveChild(ActorId child);
  // Goes on with a common restart of children, if there is one.
  void ContinueSiblings();

  // Called when the incarnation begins to end: stops the idle timeout, and tells the incarnation's work on other
  // threads to stop.
  void BeginEnd();
  // Called when the incarnation has ended: takes back its streams, timers, watches and followed names.
  void EndIncarnation();
  // Called when there will be no further incarnation: makes dead letters of the messages that wait aside.
  void BuryMail();
  // Called when the actor has terminated: tells its watchers, and the senders that wait for room.
  void TellOfEnd(const absl::Status& reason);

 private:
  template <typename Part>
  Part& MadeOnFirstUse(std::unique_ptr<Part>& part) {
    if (part == nullptr) [[unlikely]] {
      Make(part);
    }
    return *part;
  }
  // This is a function of its own to keep MadeOnFirstUse small, which some turns call.
  template <typename Part>
  [[gnu::noinline]] void Make(std::unique_ptr<Part>& part) {
    part = std::make_unique<Part>(cell_);
  }

  LocalCell& cell_;
  Children children_;
  Watches watches_;
  Watchers watchers_;
  Timers timers_;
  Coroutines coroutines_;
  RoomWaiters room_waiters_;
  internal::Stash stash_;
  Replay replay_;
  StopTokens stop_tokens_;
  Failures failures_;
  Sibling sibling_;
  std::vector<std::unique_ptr<Envelope>> deferred_;
  std::unique_ptr<IdleTimer> idle_timer_;
  std::unique_ptr<Streams> streams_;
  std::unique_ptr<FollowedNames> followed_names_;
  std::unique_ptr<Siblings> siblings_;
  absl::Status end_reason_;
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_CELL_RARE_STATE_H_
