// Finds the types of virtual actors in a cluster. The registry cannot be listed, so each node has an actor that
// reports its own, under the name `types/NODE`.
#ifndef TROUPE_DURABLE_ACTORS_INSPECT_TYPE_REPORTER_H_
#define TROUPE_DURABLE_ACTORS_INSPECT_TYPE_REPORTER_H_

#include <string>
#include <utility>

#include "actor/actor.h"
#include "cluster/cluster.h"
#include "durable/actors/wire_messages.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe {

class VirtualRuntime;

namespace durable {

struct ListTypesHere {
  using Result = actor::v1::ListTypesResponse;
};

class TypeReporter : public Actor<TypeReporter> {
 public:
  // Call the first before the cluster starts, and the second after the runtime has.
  static void Expose(Cluster& cluster);
  static void Start(Cluster& cluster, VirtualRuntime& runtime);
  // Asks all nodes at once, and merges the reports that arrive in time.
  static Task<actor::v1::ListTypesResponse> AskAll(Cluster& cluster, Duration timeout);

  TypeReporter(std::string node, VirtualRuntime* runtime) : node_(std::move(node)), runtime_(*runtime) {}

  actor::v1::ListTypesResponse Handle(ListTypesHere, Context&);

 private:
  const std::string node_;
  VirtualRuntime& runtime_;
};

}  // namespace durable

}  // namespace troupe

#endif  // TROUPE_DURABLE_ACTORS_INSPECT_TYPE_REPORTER_H_
