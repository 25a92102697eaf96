// LockApi over the network. Waits are repeated long polls.
#ifndef TROUPE_KVSTORE_CLIENT_CLIENT_LOCKS_H_
#define TROUPE_KVSTORE_CLIENT_CLIENT_LOCKS_H_

#include <cstdint>
#include <stop_token>
#include <string_view>

#include "kvstore/client/failover_calls.h"
#include "kvstore/client/lock_api.h"

namespace troupe {

class ClientLocks final : public LockApi {
 public:
  explicit ClientLocks(FailoverCalls& calls) : calls_(calls) {}

  absl::StatusOr<Entry> Lock(std::string_view name, uint64_t lease, const LockOptions& options) override;
  absl::StatusOr<Attempt> TryLock(std::string_view name, uint64_t lease, std::string_view value,
                                  absl::Duration timeout) override;
  absl::StatusOr<bool> Unlock(const Entry& entry, absl::Duration timeout) override;
  absl::StatusOr<State> Observe(std::string_view name, uint64_t known_token, absl::Duration wait,
                                absl::Duration timeout, const std::stop_token& cancel) override;

 private:
  FailoverCalls& calls_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_CLIENT_CLIENT_LOCKS_H_
