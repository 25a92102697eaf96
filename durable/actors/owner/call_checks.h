// What a call to a virtual actor must satisfy before it is routed. Errors are those of cluster/app/call_error.h.
#ifndef TROUPE_DURABLE_ACTORS_OWNER_CALL_CHECKS_H_
#define TROUPE_DURABLE_ACTORS_OWNER_CALL_CHECKS_H_

#include <string>

#include "absl/status/status.h"
#include "durable/actors/wire_messages.h"

namespace troupe {
class Router;
}  // namespace troupe

namespace troupe::durable {

class HostDirectory;

inline bool IsUserMessage(const pb::OwnerCall& call) {
  return call.kind() == pb::OwnerCall::ASK || call.kind() == pb::OwnerCall::TELL;
}

// Checks an ask or a tell, and fills in what its owner needs to know, such as whether the type is durable.
absl::Status PrepareUserMessage(const HostDirectory& hosts, pb::OwnerCall& call);
absl::Status CheckDurableCall(const pb::OwnerCall& owner_call);
// For a client's tell that no host has checked. A declaration lists the methods of a type's last worker.
absl::Status CheckDeclaredMethod(const HostDirectory& hosts, const pb::OwnerCall& tell);
// Whether clients may send this method to the actors of a durable type, by its declaration. The error has no CallError.
absl::Status CheckPublicMethod(const HostDirectory& hosts, const std::string& type, const std::string& method);
// The size limit for a message that an inbox must store.
absl::Status CheckQueuedPayload(const actor::v1::Call& call);
// UNAVAILABLE, without a CallError, until this node can tell which shard has an actor.
absl::Status CheckShardsKnown(const Router& router);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_OWNER_CALL_CHECKS_H_
