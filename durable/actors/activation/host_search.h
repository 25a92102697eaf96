// An owner's search for a host that can run an actor's next turn. While two versions of a program run, some hosts lack
// a handler or cannot read a state. Others are busy. Each refusal rules one out. Pure.
#ifndef TROUPE_DURABLE_ACTORS_ACTIVATION_HOST_SEARCH_H_
#define TROUPE_DURABLE_ACTORS_ACTIVATION_HOST_SEARCH_H_

#include <set>
#include <string>

#include "absl/status/status.h"
#include "durable/actors/wire_messages.h"

namespace troupe::durable {

class HostSearch {
 public:
  explicit HostSearch(bool durable) : durable_(durable) {}

  // Tells the batch which hosts to avoid. `message` is that of the next turn.
  void Constrain(const std::string& message, pb::TurnBatch& batch);
  void OnRefused(pb::HostId host, absl::Status refusal);
  void OnAccepted();
  // Gives the turn's error, or OK if the search goes on.
  absl::Status OnNoHostLeft();
  void Reset();

  // Whether the actor's instance is on another host than a new search would find.
  bool pinned() const { return !pins_.empty(); }

 private:
  const bool durable_;
  std::string message_;
  google::protobuf::RepeatedPtrField<pb::HostId> refused_by_;
  absl::Status refusal_;
  // An actor that is not durable has its state in its instance. So once a message has made it move, its later turns go
  // to a host that has this message too, for as long as there is one.
  std::set<std::string> pins_;
  bool ignoring_pins_ = false;
  bool all_are_busy_ = false;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_ACTIVATION_HOST_SEARCH_H_
