// What this layer knows of virtual actors. They live with the store's shards, so kvstore/actors implements them.
#ifndef TROUPE_CLUSTER_APP_VIRTUAL_CALLS_H_
#define TROUPE_CLUSTER_APP_VIRTUAL_CALLS_H_

#include <cstddef>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "actor/base/time.h"
#include "actor/executor/dispatch.h"
#include "cluster/operators/done.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

// A node has this dispatcher if one of its types uses it.
inline constexpr std::string_view kVirtualDispatcher = "virtual";

struct VirtualOptions {
  // An actor that has had no message for this long is passivated.
  Duration idle_timeout = absl::Minutes(2);
  // By default, handlers cannot occupy the threads that run Raft. Dispatch() shares those threads, which is faster for
  // handlers that take microseconds.
  Dispatch dispatch = Dispatch::Named(kVirtualDispatcher);
};

inline constexpr size_t kMaxVirtualIdBytes = 256;

// A virtual actor's name is TYPE:ID. The type follows the rules for a named actor, so it has no colon.
inline bool IsVirtualName(std::string_view name) { return name.find(':') != std::string_view::npos; }
inline std::string_view TypeOfActor(std::string_view name) { return name.substr(0, name.find(':')); }
inline std::string_view IdOfActor(std::string_view name) { return name.substr(name.find(':') + 1); }
// An ID has 1 to kMaxVirtualIdBytes of UTF-8 without control characters. The error is that of a MALFORMED call.
absl::Status CheckVirtualName(const std::string& name);

// Thread-safe, and no call blocks. Errors are those of call_error.h.
class VirtualCalls {
 public:
  virtual ~VirtualCalls() = default;

  virtual void Lookup(std::string name, Duration timeout, Done<actor::v1::LookupResponse> done) = 0;
  virtual void Ask(actor::v1::Call call, Duration timeout, Done<actor::v1::Reply> done) = 0;
  virtual void Tell(actor::v1::Call call, Duration timeout, Done<actor::v1::Accepted> done) = 0;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_VIRTUAL_CALLS_H_
