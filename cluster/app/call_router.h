// Routes clients' calls to the node that hosts the actor: the logic of ActorService's Lookup, Ask and Tell. Payloads
// pass through unparsed, so this node need not know their types.
#ifndef TROUPE_CLUSTER_APP_CALL_ROUTER_H_
#define TROUPE_CLUSTER_APP_CALL_ROUTER_H_

#include <atomic>
#include <cstddef>
#include <string>

#include "cluster/app/actor_registry.h"
#include "cluster/cluster.h"
#include "cluster/operators/done.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// Thread-safe, and no call blocks. `done` is called shortly before the timeout at the latest, so that the error reaches
// the client before its own deadline. Errors are those of call_error.h. Calls to virtual actors go on to VirtualCalls;
// no other is retried.
class CallRouter {
 public:
  // The limits for all clients of this node together.
  static constexpr size_t kMaxCalls = 16384;
  static constexpr size_t kMaxBytes = 128 << 20;

  // Both must outlive this object, which must outlive its calls.
  CallRouter(Cluster& cluster, const ActorRegistry& registry) : cluster_(cluster), registry_(registry) {}

  // Replaces kMaxBytes.
  void SetMaxBytes(size_t bytes) { max_bytes_ = bytes; }

  void Lookup(actor::v1::LookupRequest request, Duration timeout, Done<actor::v1::LookupResponse> done);
  void Ask(actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done);
  void Tell(actor::v1::Call call, Duration timeout, Done<actor::v1::Accepted> done);

  Tracer& tracer() const { return cluster_.tracer(); }

 private:
  template <typename M>
  void Route(M message, size_t bytes, Duration timeout, Done<ResultOf<M>> done);
  template <typename Response, typename Send>
  void RouteVirtual(const std::string& node, size_t bytes, Duration timeout, Done<Response> done, Send send);
  bool IsVirtual(const std::string& name) const { return registry_.virtual_calls() != nullptr && IsVirtualName(name); }
  bool Admit(size_t bytes);
  void Release(size_t bytes);

  Cluster& cluster_;
  const ActorRegistry& registry_;
  std::atomic<size_t> calls_{0};
  std::atomic<size_t> bytes_{0};
  std::atomic<size_t> max_bytes_{kMaxBytes};
};

// The size limits, which hold for every kind of actor.
absl::Status CheckCall(const actor::v1::Call& call);

inline size_t PayloadBytes(const actor::v1::Call& call) { return call.protobuf().size() + call.json().size(); }

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_CALL_ROUTER_H_
