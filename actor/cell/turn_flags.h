// What is unusual about an actor, in one word of the cell, so that an ordinary turn looks at nothing else beside the
// mailbox.
#ifndef TROUPE_ACTOR_CELL_TURN_FLAGS_H_
#define TROUPE_ACTOR_CELL_TURN_FLAGS_H_

#include <bit>
#include <cstdint>

namespace troupe::internal {

// Touched only in the actor's turn. Each flag is kept up to date by the part that it stands for.
struct TurnFlags {
  uint16_t not_running : 1 = true;       // the actor is in any state but kRunning
  uint16_t stop_requested : 1 = false;   // a callback of the actor's own has asked for its end
  uint16_t user_queue_shut : 1 = false;  // a coroutine waits that lets no other message in
  uint16_t notes_activity : 1 = false;   // an idle timeout is set
  uint16_t streams_ready : 1 = false;    // something may wait in a stream
  uint16_t turn_ends : 1 = false;        // the turn is to end after the current callback
  uint16_t draining : 1 = false;         // the actor ends when it has handled what it has to replay
  uint16_t backing_off : 1 = false;      // the restart has to wait
  uint16_t escalates : 1 = false;        // the parent is to fail with the actor's last failure
  uint16_t drops_oldest : 1 = false;     // the mailbox has a user queue that senders remove from
  uint16_t traced : 1 = false;           // an observer is told of each message
  uint16_t unused : 5 = 0;

  bool none() const { return std::bit_cast<uint16_t>(*this) == 0; }
};

}  // namespace troupe::internal

#endif  // TROUPE_ACTOR_CELL_TURN_FLAGS_H_
