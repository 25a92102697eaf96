// Makes a troupe-node whose leaders answer reads without asking whether they still lead.
#include "tests/mutants/replica.h"

namespace troupe {

const bool planted = (planted_replica_mutant = ReplicaMutant::kReadsWithoutRound, true);

}  // namespace troupe
