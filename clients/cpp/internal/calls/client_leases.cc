#include "clients/cpp/internal/calls/client_leases.h"

#include <algorithm>
#include <memory>
#include <optional>

#include "absl/time/clock.h"
#include "clients/cpp/boot_clock.h"
#include "clients/cpp/internal/calls/request_wire.h"
#include "kvstore/keyspace/limits.h"
#include "troupe/kv/v1/coordination.grpc.pb.h"

namespace troupe {
namespace {

using LeaseStub = kv::v1::LeaseService::Stub;

LeaseApi::Lease LeaseSentAt(absl::Duration sent, uint64_t id, uint64_t ttl_ms) {
  const absl::Duration ttl = absl::Milliseconds(ttl_ms);
  return {.id = id, .ttl = ttl, .deadline = sent + ttl};
}

LeaseApi::Info LeaseInfoFromWire(const kv::v1::LeaseInfo& wire) {
  return {wire.lease(), absl::Milliseconds(wire.ttl_ms()), absl::Milliseconds(wire.remaining_ms()), wire.owner()};
}

}  // namespace

absl::StatusOr<LeaseApi::Lease> ClientLeases::Grant(absl::Duration ttl, absl::Duration timeout) {
  kv::v1::GrantLeaseRequest request;
  request.set_ttl_ms(ToMillis(ttl));
  const auto grant = [&](const Connection& connection, grpc::ClientContext* context, const WriteIds::Id& id,
                         Lease& granted) {
    id.Fill(*request.mutable_request_id());
    kv::v1::GrantLeaseResponse response;
    grpc::Status status = LeaseStub(connection.channel).Grant(context, request, &response);
    granted.id = response.lease();
    granted.ttl = absl::Milliseconds(response.ttl_ms());
    return status;
  };
  return GrantBy(grant, timeout);
}

absl::StatusOr<LeaseApi::Lease> ClientLeases::GrantBy(const GrantingRpc& rpc, absl::Duration timeout,
                                                      const AbandonGrant& abandon) {
  const std::stop_token cancel = calls_.CancelToken();
  const absl::Time deadline = absl::Now() + timeout;
  // A retry may only get the stored answer to the first attempt, so the TTL counts from that one.
  std::optional<absl::Duration> first_sent;
  const auto grant = [&](const WriteIds::Id& id, absl::Duration left) -> absl::StatusOr<Lease> {
    Lease lease;
    const auto attempt = [&](const Connection& connection, grpc::ClientContext* context) {
      first_sent = first_sent.value_or(TimeSinceBoot());
      return rpc(connection, context, id, lease);
    };
    absl::Status status = calls_.Run(attempt, {.timeout = left, .writes = true}, cancel);
    if (status.ok()) return Lease{lease.id, lease.ttl, *first_sent + lease.ttl};
    // A node can also fail with UNAVAILABLE after the write.
    return first_sent.has_value() && (OutcomeUnknown(status) || IsRetryable(status)) ? abandon(status) : status;
  };
  const absl::StatusOr<Lease> granted = ids_.SendOnce(std::min(timeout, kWritesComeAgain), grant);
  if (!granted.ok()) return granted.status();
  const Lease& lease = *granted;
  if (TimeSinceBoot() - *first_sent < lease.ttl / 3) return lease;
  // Otherwise a failover would leave the caller with a lease that counts as lost from the start.
  const absl::StatusOr<Lease> renewed = KeepAlive(lease.id, deadline - absl::Now(), cancel);
  const bool still_valid = !absl::IsNotFound(renewed.status()) && TimeSinceBoot() < lease.deadline;
  return !renewed.ok() && still_valid ? lease : renewed;
}

absl::StatusOr<LeaseApi::Lease> ClientLeases::KeepAlive(uint64_t lease, absl::Duration timeout,
                                                        const std::stop_token& cancel) {
  const CancelScope scope(calls_, cancel);
  kv::v1::KeepLeaseAliveRequest request;
  request.set_lease(lease);
  kv::v1::KeepLeaseAliveResponse response;
  absl::Duration sent;
  const auto renew = [&](const Connection& connection, grpc::ClientContext* context) {
    sent = TimeSinceBoot();
    return LeaseStub(connection.channel).KeepAlive(context, request, &response);
  };
  absl::Status status = calls_.Run(renew, {.timeout = timeout, .first_share = 0.25, .urgent = true}, scope.token());
  if (!status.ok()) return status;
  return LeaseSentAt(sent, lease, response.ttl_ms());
}

absl::StatusOr<bool> ClientLeases::Revoke(uint64_t lease, absl::Duration timeout) {
  kv::v1::RevokeLeaseRequest request;
  request.set_lease(lease);
  const auto response =
      calls_.Call(&LeaseStub::Revoke, request, {.timeout = timeout, .first_share = 0.5, .writes = true});
  if (!response.ok()) return response.status();
  return response->revoked();
}

absl::StatusOr<LeaseApi::Info> ClientLeases::Describe(uint64_t lease, bool with_keys, absl::Duration timeout) {
  kv::v1::DescribeLeaseRequest request;
  request.set_lease(lease);
  request.set_keys(with_keys);
  const auto response = calls_.Call(&LeaseStub::Describe, request, {.timeout = timeout, .large_reply = with_keys});
  if (!response.ok()) return response.status();
  Info info = LeaseInfoFromWire(response->info());
  info.keys.assign(response->keys().begin(), response->keys().end());
  info.more_keys = response->more_keys();
  return info;
}

absl::StatusOr<LeaseApi::Page> ClientLeases::List(const std::string& page_token, absl::Duration timeout) {
  kv::v1::ListLeasesRequest request;
  request.set_page_token(page_token);
  const auto response = calls_.Call(&LeaseStub::List, request, {timeout});
  if (!response.ok()) return response.status();
  Page page{.leases = {}, .next_page_token = response->next_page_token()};
  for (const kv::v1::LeaseInfo& wire : response->leases()) page.leases.push_back(LeaseInfoFromWire(wire));
  return page;
}

}  // namespace troupe
