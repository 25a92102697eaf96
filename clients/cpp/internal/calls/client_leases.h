// LeaseApi over the network.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LEASES_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LEASES_H_

#include <cstdint>
#include <stop_token>
#include <string>

#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/calls/write_ids.h"
#include "clients/cpp/lease_api.h"

namespace troupe {

class ClientLeases final : public LeaseApi {
 public:
  ClientLeases(RetryingCalls& calls, WriteIds& ids) : calls_(calls), ids_(ids) {}

  absl::StatusOr<Lease> Grant(absl::Duration ttl, absl::Duration timeout) override;
  absl::StatusOr<Lease> KeepAlive(uint64_t lease, absl::Duration timeout, const std::stop_token& cancel) override;
  absl::StatusOr<bool> Revoke(uint64_t lease, absl::Duration timeout) override;
  absl::StatusOr<Info> Describe(uint64_t lease, bool with_keys, absl::Duration timeout) override;
  absl::StatusOr<Page> List(const std::string& page_token, absl::Duration timeout) override;

 private:
  RetryingCalls& calls_;
  WriteIds& ids_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LEASES_H_
