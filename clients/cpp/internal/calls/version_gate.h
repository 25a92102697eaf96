// Holds back calls that need a cluster version until the cluster is known to have it. A node ignores the fields that it
// does not know, so such a call would otherwise succeed with a different meaning.
//
// The version never falls, so one sufficient answer is enough. Until then, a thread of the gate asks for it, because
// callers must not block. The class is thread-safe.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_VERSION_GATE_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_VERSION_GATE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe {

class VersionGate {
 public:
  // Blocks to ask a node for the cluster version.
  using Fetch = std::function<absl::StatusOr<uint32_t>(absl::Duration timeout)>;
  using Done = absl::AnyInvocable<void(absl::Status)>;

  explicit VersionGate(Fetch fetch) : fetch_(std::move(fetch)) {}
  ~VersionGate() { Close(); }

  // Calls `done` with OK if the cluster has at least `version`, and with FAILED_PRECONDITION if it has not. A call that
  // joins a running fetch can miss its deadline by the length of that fetch.
  void Require(uint32_t version, absl::Time deadline, Done done);

  // Waits until no call is held back. Returns false after the timeout.
  bool AwaitNone(absl::Duration timeout);
  // Fails the calls that are held back with CANCELLED.
  void CancelCalls();
  // Also fails all later calls, and waits for a running fetch.
  void Close();

 private:
  struct Waiter {
    uint32_t version;
    absl::Time deadline;
    Done done;
  };

  void Run();
  // Completes the waiters that `fetched` decides.
  void Release(const absl::StatusOr<uint32_t>& fetched);

  const Fetch fetch_;
  Mutex mutex_;
  CondVar changed_;
  uint32_t known_version_ TROUPE_GUARDED_BY(mutex_) = 0;
  std::vector<Waiter> waiters_ TROUPE_GUARDED_BY(mutex_);
  size_t incomplete_ TROUPE_GUARDED_BY(mutex_) = 0;  // includes waiters whose callback is running
  bool closed_ TROUPE_GUARDED_BY(mutex_) = false;
  std::thread thread_;  // starts with the first waiter
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_VERSION_GATE_H_
