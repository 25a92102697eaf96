// LeaseApi over the network.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LEASES_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LEASES_H_

#include <cstdint>
#include <functional>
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

  // Sends one attempt of a write that grants a lease, under this request ID, and sets the ID and TTL of `granted`.
  using GrantingRpc =
      std::function<grpc::Status(const Connection&, grpc::ClientContext*, const WriteIds::Id&, Lease& granted)>;
  // Gets the error of a grant whose lease may exist although the caller will not learn its ID, while the request ID is
  // still in use. Returns the error for the caller.
  using AbandonGrant = std::function<absl::Status(absl::Status error)>;
  // Grant, by any such write.
  absl::StatusOr<Lease> GrantBy(const GrantingRpc& rpc, absl::Duration timeout,
                                const AbandonGrant& abandon = std::identity());

 private:
  RetryingCalls& calls_;
  WriteIds& ids_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CLIENT_LEASES_H_
