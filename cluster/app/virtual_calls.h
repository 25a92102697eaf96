// What this layer knows of virtual actors. They live with the store's shards, so durable/actors implements them.
#ifndef TROUPE_CLUSTER_APP_VIRTUAL_CALLS_H_
#define TROUPE_CLUSTER_APP_VIRTUAL_CALLS_H_

#include <cstddef>
#include <cstdint>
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

// What happens to a message in a durable actor's inbox whose turn fails. It becomes a dead letter when either limit is
// reached. With neither, it has five attempts.
struct RetryPolicy {
  uint32_t max_attempts = 0;   // including the first
  Duration max_duration = {};  // since the first failure
  // The first pause, its growth with each further failure, and its limit. A pause is at most an hour.
  Duration initial_backoff = absl::Milliseconds(100);
  double backoff_multiplier = 4;
  Duration max_backoff = {};  // zero means a minute, or `initial_backoff` if that is longer
  // Varies each pause by up to 20%, so that messages that have failed together do not return together.
  bool jitter = true;
};

struct VirtualOptions {
  // An actor that has had no message for this long is passivated.
  Duration idle_timeout = absl::Minutes(2);
  // By default, handlers cannot occupy the threads that run Raft. Dispatch() shares those threads, which is faster for
  // handlers that take microseconds.
  Dispatch dispatch = Dispatch::Named(kVirtualDispatcher);
  // For one running handler; at most an hour. A late turn fails with kDeadlineExceeded.
  Duration turn_timeout = absl::Seconds(30);
  RetryPolicy retry = {};
  // For a durable type: an actor with this many unfinished messages refuses clients' tells. 0 means kMaxInboxCapacity.
  uint32_t inbox_capacity = 0;
};

inline constexpr uint32_t kMaxInboxCapacity = 1024;

// For a turn, and for the pause before a retry.
inline constexpr Duration kMaxTurnTimeout = absl::Hours(1);
inline constexpr Duration kMaxRetryPause = absl::Hours(1);

// kInvalidArgument names the option.
absl::Status CheckVirtualOptions(const std::string& type, const VirtualOptions& options, bool durable = true);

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
