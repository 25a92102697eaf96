// Leases: keys that are attached to one (SetOptions::lease, Txn::PutWithLease) are deleted when it expires or is
// revoked. LeaseKeeper renews a lease in the background. coordination.proto has the limits and errors.
//
// Every call blocks for at most `timeout`, and retries on any node within that time.
#ifndef TROUPE_CLIENTS_CPP_LEASE_API_H_
#define TROUPE_CLIENTS_CPP_LEASE_API_H_

#include <cstdint>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/kv_api.h"
#include "kvstore/keyspace/lease_id.h"

namespace troupe {

class LeaseApi {
 public:
  struct Lease {
    uint64_t id = 0;
    absl::Duration ttl;
    // The lease cannot expire before TimeSinceBoot() reaches this: the TTL, counted from when the request was sent.
    absl::Duration deadline;
  };

  struct Info {
    uint64_t id = 0;
    absl::Duration ttl;  // as granted
    absl::Duration remaining;
    std::string owner;
    std::vector<std::string> keys = {};  // if Describe was asked for them; up to 1,000
    bool more_keys = false;              // whether keys may have been left out
  };

  struct Page {
    std::vector<Info> leases;     // in no particular order; may be empty on any page
    std::string next_page_token;  // empty on the last page
  };

  virtual ~LeaseApi() = default;

  // The TTL is from 1 s to 30 days.
  virtual absl::StatusOr<Lease> Grant(absl::Duration ttl, absl::Duration timeout = KvApi::kTimeout) = 0;
  // Starts the TTL again. NOT_FOUND if the lease has ended. A node that is silent for a quarter of the timeout is
  // passed over.
  virtual absl::StatusOr<Lease> KeepAlive(uint64_t lease, absl::Duration timeout = KvApi::kTimeout,
                                          const std::stop_token& cancel = {}) = 0;
  // Ends the lease and deletes its keys. Returns false if it had ended before, also by an unacknowledged attempt.
  virtual absl::StatusOr<bool> Revoke(uint64_t lease, absl::Duration timeout = KvApi::kTimeout) = 0;
  // NOT_FOUND if the lease has ended.
  virtual absl::StatusOr<Info> Describe(uint64_t lease, bool with_keys = false,
                                        absl::Duration timeout = KvApi::kTimeout) = 0;
  // The token is empty for the first page.
  virtual absl::StatusOr<Page> List(const std::string& page_token = {}, absl::Duration timeout = KvApi::kTimeout) = 0;
};

// The inverse of FormatLeaseId. Accepts exactly 16 hexadecimal digits, so that a decimal or truncated ID cannot name
// another lease.
absl::StatusOr<uint64_t> ParseLeaseId(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_LEASE_API_H_
