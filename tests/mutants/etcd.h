// The bugs that etcd.patch plants in the owner of a keyspace. Tests enable one at a time, and must find it.
#ifndef TROUPE_TESTS_MUTANTS_ETCD_H_
#define TROUPE_TESTS_MUTANTS_ETCD_H_

#include <cstdint>

namespace troupe::etcd {

enum class OwnerMutant : uint8_t {
  kNone,
  kNoHeadCheck,     // a batch without changes is answered without a quorum
  kRetriesUnknown,  // an interrupted commit is reported as not done
  kRestartsStages,  // a new owner numbers a staged deletion's events from 0 again
};

inline OwnerMutant planted_owner_mutant = OwnerMutant::kNone;
inline bool Planted(OwnerMutant mutant) { return planted_owner_mutant == mutant; }

}  // namespace troupe::etcd

#endif  // TROUPE_TESTS_MUTANTS_ETCD_H_
