// The client library: a cluster's keys, members and actors over the network.
//
//   troupe::Client client({"127.0.0.1:7101"});
//   absl::StatusOr<KvApi::Written> written = client.Set("user:1", "Ada").Wait();
//
//   Threads:   any. Thousands of calls may be under way at once, from one thread or from many.
//              A callback of Then runs on a thread of the client, where Wait fails, and must not destroy the client.
//   Forks:     fork before the first call of any client, or after destroying those that were used (fork_guard.h).
//   Endpoints: one that answers is enough: it names the other nodes. Calls about keys then go to the nodes that lead
//              their shards.
//   Retries:   a call about keys is sent again within its timeout until a node answers it (sessions.h). A write is done
//              once all the same. Other calls go to the next endpoint when no connection can be made, and those that
//              change nothing when it breaks.
//   Errors:    as in kv_api.h. After DEADLINE_EXCEEDED it is unknown whether a write was done. UNAUTHENTICATED and
//              PERMISSION_DENIED are not retried, and mean that nothing was done.
//   Security:  see client_options.h. A node whose certificate is not valid for its advertised address is reached
//              through the others.
//   Limits:    an answer has at most 8 MiB; 65,536 calls may be under way.
//
// Read next: kv_api.h (the calls and their structs), coordination_api.h, sessions.h.
#ifndef TROUPE_CLIENTS_CPP_CLIENT_H_
#define TROUPE_CLIENTS_CPP_CLIENT_H_

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/coordination_api.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/kv_api.h"

namespace troupe {

class RetryingCalls;

class Client final : public KvApi, public CoordinationApi {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit Client(std::vector<std::string> endpoints);
  Client(std::vector<std::string> endpoints, ClientOptions options);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  // Ends the calls under way with CANCELLED.
  ~Client() override;

  // Waits until the calls about keys that are under way have ended. Returns false after the timeout.
  [[nodiscard]] bool AwaitCalls(absl::Duration timeout);

  Future<KeyValue> Get(std::string_view key, absl::Duration timeout = kTimeout,
                       const ReadOptions& options = {}) override;
  Future<Written> Set(std::string_view key, std::string_view value, const SetOptions& options = {},
                      absl::Duration timeout = kTimeout) override;
  Future<Deleted> Delete(std::string_view key, const Condition& condition = {},
                         absl::Duration timeout = kTimeout) override;
  Future<Incremented> Increment(std::string_view key, int64_t by = 1, absl::Duration timeout = kTimeout) override;
  Future<Incremented> IncrementWithTtl(std::string_view key, int64_t by, absl::Duration ttl,
                                       absl::Duration timeout = kTimeout) override;
  Future<Written> SetTtl(std::string_view key, absl::Duration ttl, absl::Duration timeout = kTimeout) override;
  Future<std::vector<std::optional<KeyValue>>> BatchGet(const std::vector<std::string>& keys,
                                                        absl::Duration timeout = kTimeout) override;
  Future<std::vector<std::optional<KeyValue>>> GetTogether(const std::vector<std::string>& keys,
                                                           absl::Duration timeout = kTimeout) override;
  Future<std::vector<Written>> WriteTogether(std::vector<Write> writes, absl::Duration timeout = kTimeout) override;
  Future<std::vector<absl::StatusOr<Written>>> WriteEach(std::vector<Write> writes,
                                                         absl::Duration timeout = kTimeout) override;

  absl::StatusOr<ListPage> List(const ListQuery& query, absl::Duration timeout) override;
  absl::Status Scan(const ScanQuery& query, const std::function<bool(KeyValue)>& each, absl::Duration timeout) override;
  absl::StatusOr<uint64_t> Count(const ScanQuery& query, const std::function<void(uint64_t)>& on_progress,
                                 absl::Duration timeout) override;

  absl::StatusOr<ClusterStatus> GetStatus(absl::Duration timeout) override;
  absl::StatusOr<MemberList> ListMembers(absl::Duration timeout) override;
  absl::Status ForgetMember(const std::string& name, absl::Duration timeout) override;
  absl::StatusOr<ShardMapView> GetShardMap(absl::Duration timeout) override;
  absl::StatusOr<ActorPage> ListActors(const ActorQuery& query, absl::Duration timeout) override;
  absl::StatusOr<std::vector<NodeLoad>> DescribeNodes(absl::Duration timeout) override;
  absl::StatusOr<EventPage> ListEvents(const EventQuery& query, absl::Duration timeout) override;
  BackupApi& backup() override;

  Future<Txn::Result> Commit(const Txn& txn, absl::Duration timeout = kTimeout) override;
  absl::StatusOr<uint64_t> DeleteRange(std::string_view prefix, const DeleteRangeOptions& options = {},
                                       absl::Duration timeout = kTimeout) override;
  absl::StatusOr<std::unique_ptr<KeyWatch>> Watch(std::string_view key, const WatchOptions& options = {},
                                                  absl::Duration timeout = kTimeout) override;
  LeaseApi& leases() override { return *leases_; }
  LockApi& locks() override { return *locks_; }

  // Ends the calls under way and the watches with CANCELLED. Calls that begin later are not affected, and a LeaseKeeper
  // goes on renewing.
  void CancelCalls();

 private:
  struct Keys;

  const internal::ClientPtr<Keys> keys_;
  const internal::ClientPtr<RetryingCalls> unary_;
  const internal::ClientPtr<BackupApi> backup_;
  const internal::ClientPtr<RetryingCalls> failover_;
  const internal::ClientPtr<RetryingCalls> watch_calls_;  // on other connections, so that events cannot delay renewals
  const internal::ClientPtr<LeaseApi> leases_;
  const internal::ClientPtr<LockApi> locks_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_CLIENT_H_
