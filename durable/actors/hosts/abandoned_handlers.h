// The handlers that one worker is still running although nobody wants their results: those of this stream's abandoned
// invocations, and those that earlier streams have left over. Each holds a place, and blocks its message.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_ABANDONED_HANDLERS_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_ABANDONED_HANDLERS_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "durable/actors/hosts/abandoned_runs.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::durable {

class AbandonedHandlers {
 public:
  explicit AbandonedHandlers(AbandonedRuns& runs) : runs_(runs) {}

  // Without `turn`, any of the batch's turns may be running, until a partial result says which.
  void Add(HostProcess worker, uint64_t invocation, const pb::TurnBatch& batch, std::optional<int> turn);
  // Returns whether the result frees a place.
  bool OnResult(const actor::v1::InvocationResult& result);
  void UpdateLeftover(HostProcess worker, const actor::v1::HostRequest& request);

  size_t size() const { return invocations_.size() + leftover_; }
  bool contains(uint64_t invocation) const { return invocations_.contains(invocation); }

 private:
  AbandonedRuns& runs_;
  std::map<uint64_t, std::vector<AbandonedRuns::Run>> invocations_;
  size_t leftover_ = 0;
  std::multimap<std::string, AbandonedRuns::Run> leftover_messages_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_ABANDONED_HANDLERS_H_
