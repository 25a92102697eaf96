// The file PROBATION in a data directory, which exists until the node is established (server/node/probation.h). Its
// three lines are the cluster's ID, the minutes left, and the address of the node that has claimed this one, if any.
// A fourth line says "elected" if --bootstrap-expect has created the cluster.
#ifndef TROUPE_SERVER_RUNTIME_PROBATION_FILE_H_
#define TROUPE_SERVER_RUNTIME_PROBATION_FILE_H_

#include <string>

#include "absl/status/statusor.h"
#include "kvstore/directory/data_dir.h"
#include "server/node/probation.h"

namespace troupe {

// Ends the probation if `keep_cluster` is the directory's cluster ID, or if a recovery has changed that ID.
absl::StatusOr<Probation> OpenProbation(const DataDir& directory, const std::string& keep_cluster);
absl::Status WriteProbation(const DataDir& directory, const Probation& probation);

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_PROBATION_FILE_H_
