// Tracing of local messages, for ActorSystem::OnMessage.
//
// A message gets its number when its handler starts, and each envelope that the handler makes records that number as
// its cause. A traced actor has a flag that takes it off the fast path of turns, so the others never test for tracing.
#ifndef TROUPE_ACTOR_CELL_MESSAGE_TRACE_H_
#define TROUPE_ACTOR_CELL_MESSAGE_TRACE_H_

#include <cstdint>
#include <string>

#include "actor/base/time.h"
#include "actor/message/actor_id.h"

namespace troupe {

struct MessageTrace {
  // Unique in the process, and greater than `cause`. A stashed message gets a new one when it is handled again.
  uint64_t number = 0;
  // The message whose handler sent or stashed this one, also after a co_await or in a callback of Context::Then or
  // RunBlocking. It is 0 for timers and notices, and for messages from other threads, nodes or untraced actors. It is
  // wrong if 2^32 other messages were traced between the two.
  uint64_t cause = 0;
  ActorId actor_id;
  // The actor's label, and the message's C++ type.
  std::string actor;
  std::string message_type;
  // Until the handler returned, failed or first suspended. The first message of a Batch has the time of all.
  Duration handling_time;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_CELL_MESSAGE_TRACE_H_
