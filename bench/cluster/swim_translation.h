// Translates between the messages of cluster/swim and those of the model.
#ifndef TROUPE_BENCH_CLUSTER_SWIM_TRANSLATION_H_
#define TROUPE_BENCH_CLUSTER_SWIM_TRANSLATION_H_

#include <string>

#include "bench/cluster/swim_model.h"
#include "cluster/swim/message.h"

namespace troupe {

inline constexpr char kSimulatedClusterId[] = "0123456789abcdef0123456789abcdef";

// A member's name, ID and address have realistic sizes, which are the same in clusters of any size.
swim::Node SimulatedNode(MemberId member);
// The inverse, for a name or an address.
MemberId SimulatedMemberId(const std::string& name_or_address);

swim::Message FromModel(const ModelMessage& message);
ModelMessage ToModel(const swim::Message& message, MemberId to);

}  // namespace troupe

#endif  // TROUPE_BENCH_CLUSTER_SWIM_TRANSLATION_H_
