// Bugs that tests plant, one at a time, to see whether their checks find them. Only a build that defines
// TROUPE_ACTOR_MUTANTS has them.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_MUTANTS_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_MUTANTS_H_

#include <cstdint>

namespace troupe::durable {

enum class ActorMutant : uint8_t {
  kNone,
  kNoFence,      // a commit does not compare the head's version
  kEarlyReply,   // a reply does not wait for its commit
  kLostReceipt,  // receipts are not stored
  kNoReadCheck,  // a read-only reply does not wait for a check of the head
  kLostMark,     // the marks of senders are not stored
};

#ifdef TROUPE_ACTOR_MUTANTS
inline ActorMutant planted_actor_mutant = ActorMutant::kNone;
inline bool Planted(ActorMutant mutant) { return planted_actor_mutant == mutant; }
#else
constexpr bool Planted(ActorMutant) { return false; }
#endif

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_MUTANTS_H_
