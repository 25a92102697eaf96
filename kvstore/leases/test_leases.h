// The lease service over a store of 8 shards in memory, under a simulator.
#ifndef TROUPE_KVSTORE_LEASES_TEST_LEASES_H_
#define TROUPE_KVSTORE_LEASES_TEST_LEASES_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kvstore/keyspace/cluster_version.h"
#include "kvstore/leases/lease_service.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/service/test_service.h"

namespace troupe {

class LeaseFixture : public LoneStoreFixture {
 protected:
  static constexpr ShardId kShards = 8;
  static constexpr Duration kTimeout = absl::Seconds(5);

  // Empty until the call has been answered.
  template <typename Response>
  using Pending = std::shared_ptr<std::optional<absl::StatusOr<Response>>>;

  LeaseFixture() : LoneStoreFixture(kShards) {
    GiveRoutesAMap();
    kv_.txn_writer().UseLeases(leases_.guards());
    StartStore(leases_.listener());
    simulator_.RunFor(absl::Seconds(5));  // past the grace period
  }
  void TearDown() override { system_.reset(); }

  template <typename Response, typename Request, typename S>
  Pending<Response> Begin(S& service, void (S::*method)(const Request&, Duration, Done<Response>),
                          const Request& request) {
    auto answer = std::make_shared<std::optional<absl::StatusOr<Response>>>();
    (service.*method)(request, kTimeout, [answer](absl::StatusOr<Response> response) { *answer = response; });
    return answer;
  }
  template <typename Response>
  absl::StatusOr<Response> Await(const Pending<Response>& answer, Duration limit = 2 * kTimeout) {
    simulator_.RunUntil([&] { return answer->has_value(); }, limit);
    return answer->value_or(absl::InternalError("no answer"));
  }
  template <typename Result>
  absl::StatusOr<Result> Await(Future<Result> future) {
    auto answer = std::make_shared<std::optional<absl::StatusOr<Result>>>();
    std::move(future).Then([answer](absl::StatusOr<Result> result) { *answer = result; });
    return Await(answer);
  }
  template <typename Response, typename Request, typename S>
  absl::StatusOr<Response> Call(S& service, void (S::*method)(const Request&, Duration, Done<Response>),
                                const Request& request) {
    return Await(Begin(service, method, request));
  }

  static kv::v1::RequestId IdOfWrite(uint64_t sequence) {
    kv::v1::RequestId id;
    id.set_client(std::string(16, 'c'));
    id.set_sequence(sequence);
    id.set_first_unacked(1);
    return id;
  }
  uint64_t Grant(Duration ttl = absl::Hours(1), const std::string& owner = "") {
    kv::v1::GrantLeaseRequest request;
    request.set_ttl_ms(static_cast<uint64_t>(absl::ToInt64Milliseconds(ttl)));
    request.set_owner(owner);
    return Call(leases_, &LeaseService::Grant, request).value().lease();
  }
  Pending<kv::v1::RevokeLeaseResponse> BeginRevoke(uint64_t lease, const std::string& owner = "") {
    kv::v1::RevokeLeaseRequest request;
    request.set_lease(lease);
    request.set_owner(owner);
    return Begin(leases_, &LeaseService::Revoke, request);
  }
  bool Revoke(uint64_t lease, const std::string& owner = "") {
    return Await(BeginRevoke(lease, owner)).value().revoked();
  }
  Pending<kv::v1::SetResponse> BeginSet(const std::string& key, uint64_t lease) {
    kv::v1::SetRequest request;
    request.set_key(key);
    request.set_lease(lease);
    return Begin(kv_, &KvService::Set, request);
  }
  absl::Status Set(const std::string& key, uint64_t lease) { return Await(BeginSet(key, lease)).status(); }

  KvService kv_{router_};
  LeaseService leases_{cluster_, router_, Random(2)};
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_LEASES_TEST_LEASES_H_
