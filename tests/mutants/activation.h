// The bugs that activation.patch plants in durable actors. Tests enable one at a time, and must find it.
#ifndef TROUPE_TESTS_MUTANTS_ACTIVATION_H_
#define TROUPE_TESTS_MUTANTS_ACTIVATION_H_

#include <cstdint>

namespace troupe::durable {

enum class ActorMutant : uint8_t {
  kNone,
  kNoFence,      // a commit does not compare the head's version
  kEarlyReply,   // a reply does not wait for its commit
  kLostReceipt,  // receipts are not stored
  kNoReadCheck,  // a read-only reply does not wait for a check of the head
  kLostMark,     // the marks of senders are not stored
  kLateReply,    // a reply is accepted after its request has timed out
  kKeptTicks,    // the ticks in an overflow outlive a self-deletion
};

inline ActorMutant planted_actor_mutant = ActorMutant::kNone;
inline bool Planted(ActorMutant mutant) { return planted_actor_mutant == mutant; }

}  // namespace troupe::durable

#endif  // TROUPE_TESTS_MUTANTS_ACTIVATION_H_
