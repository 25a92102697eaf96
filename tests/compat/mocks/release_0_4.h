// Implements the client's interfaces as releases 0.3 and 0.4 declare them. Never edit a class to make it compile
// (docs/internals/releasing.md).
//
// Each Mock overrides only the pure methods, so a further pure method fails its assertion. Each FullMock overrides the
// others too, which pins their signatures.
#ifndef TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_4_H_
#define TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_4_H_

#include <type_traits>

#include "troupe/client.h"

namespace troupe::release_0_4 {

struct MockActorApi : ActorApi {
  Future<actor::v1::LookupResponse> Lookup(std::string_view name, const ActorCallOptions& options) override;
  Future<actor::v1::Reply> SendAsk(actor::v1::Call call, absl::Duration timeout) override;
  Future<actor::v1::Accepted> SendTell(actor::v1::Call call, absl::Duration timeout) override;
};
static_assert(!std::is_abstract_v<MockActorApi>);

struct MockAuthApi : AuthApi {
  absl::StatusOr<auth::v1::WhoAmIResponse> WhoAmI(absl::Duration timeout) override;
  absl::StatusOr<auth::v1::ListRolesResponse> ListRoles(absl::Duration timeout) override;
  absl::StatusOr<auth::v1::Role> UpdateRole(const auth::v1::UpdateRoleRequest& request,
                                            absl::Duration timeout) override;
  absl::Status DeleteRole(const std::string& name, absl::Duration timeout) override;
  absl::StatusOr<auth::v1::ListUsersResponse> ListUsers(absl::Duration timeout) override;
  absl::StatusOr<auth::v1::User> UpdateUser(const auth::v1::UpdateUserRequest& request,
                                            absl::Duration timeout) override;
  absl::Status DeleteUser(const std::string& name, absl::Duration timeout) override;
  absl::StatusOr<auth::v1::CreateTokenResponse> CreateToken(const auth::v1::CreateTokenRequest& request,
                                                            absl::Duration timeout) override;
  absl::Status RevokeToken(const std::string& id, absl::Duration timeout) override;
};
static_assert(!std::is_abstract_v<MockAuthApi>);

struct MockBackupApi : BackupApi {
  absl::StatusOr<ShardCopies> VerifyShard(uint32_t shard, uint64_t place, absl::Duration timeout) override;
  absl::StatusOr<std::string> VerifyFiles(const std::string& node, absl::Duration timeout) override;
  absl::StatusOr<HeldShard> HoldShard(uint32_t shard, absl::Duration timeout) override;
  absl::StatusOr<Part> ReadBucket(const PartQuery& query, absl::Duration timeout) override;
  absl::Status RestoreKeys(const std::vector<Key>& keys, absl::Duration timeout) override;
};
static_assert(!std::is_abstract_v<MockBackupApi>);

struct FullMockBackupApi : MockBackupApi {
  absl::StatusOr<SystemPart> ReadSystemRows(const SystemQuery& query, absl::Duration timeout) override;
  absl::StatusOr<bool> RestoreSystemRows(const std::vector<SystemRow>& rows, absl::Duration timeout) override;
  absl::StatusOr<uint64_t> RaiseRevisions(uint64_t highest_old_revision, absl::Duration timeout) override;
  absl::StatusOr<ShardPart> ReadShard(const ShardQuery& query, absl::Duration timeout) override;
  absl::StatusOr<ShardHashes> HashShard(uint32_t shard, uint64_t moment, const ShardHashes& previous,
                                        absl::Duration timeout) override;
  absl::StatusOr<std::vector<HeldShard>> OpenSnapshot(absl::Duration timeout) override;
  absl::Status PauseDelivery(uint64_t token, absl::Duration pause, absl::Duration timeout) override;
  absl::Status ResumeDelivery(uint64_t token, absl::Duration timeout) override;
  absl::StatusOr<std::string> RestoreActorRows(std::span<const SystemRow> rows, absl::Duration timeout) override;
  absl::StatusOr<ActorRestoreMark> TrackActorRestore(const ActorRestoreMark& reached, absl::Duration timeout) override;
};

struct MockCoordinationApi : CoordinationApi {
  Future<Txn::Result> Commit(const Txn& txn, absl::Duration timeout) override;
  absl::StatusOr<uint64_t> DeleteRange(std::string_view prefix, const DeleteRangeOptions& options,
                                       absl::Duration timeout) override;
  absl::StatusOr<std::unique_ptr<KeyWatch>> Watch(std::string_view key, const WatchOptions& options,
                                                  absl::Duration timeout) override;
  LeaseApi& leases() override;
  LockApi& locks() override;
};
static_assert(!std::is_abstract_v<MockCoordinationApi>);

struct MockKeyWatch : KeyWatch {
  absl::StatusOr<Batch> Next(absl::Duration timeout) override;
  void Cancel() override;
};
static_assert(!std::is_abstract_v<MockKeyWatch>);

struct MockKvApi : KvApi {
  Future<KeyValue> Get(std::string_view key, absl::Duration timeout, const ReadOptions& options) override;
  Future<Written> Set(std::string_view key, std::string_view value, const SetOptions& options,
                      absl::Duration timeout) override;
  Future<Deleted> Delete(std::string_view key, const Condition& condition, absl::Duration timeout) override;
  Future<Incremented> Increment(std::string_view key, int64_t by, absl::Duration timeout) override;
  Future<Written> SetTtl(std::string_view key, absl::Duration ttl, absl::Duration timeout) override;
  Future<std::vector<std::optional<KeyValue>>> BatchGet(const std::vector<std::string>& keys,
                                                        absl::Duration timeout) override;
  Future<std::vector<Written>> WriteTogether(std::vector<Write> writes, absl::Duration timeout) override;
  Future<std::vector<absl::StatusOr<Written>>> WriteEach(std::vector<Write> writes, absl::Duration timeout) override;
  absl::StatusOr<ListPage> List(const ListQuery& query, absl::Duration timeout) override;
  absl::Status Scan(const ScanQuery& query, const std::function<bool(KeyValue)>& each, absl::Duration timeout) override;
  absl::StatusOr<ClusterStatus> GetStatus(absl::Duration timeout) override;
  absl::StatusOr<MemberList> ListMembers(absl::Duration timeout) override;
  absl::Status ForgetMember(const std::string& name, absl::Duration timeout) override;
  absl::StatusOr<ShardMapView> GetShardMap(absl::Duration timeout) override;
  absl::StatusOr<ActorPage> ListActors(const ActorQuery& query, absl::Duration timeout) override;
  absl::StatusOr<std::vector<NodeLoad>> DescribeNodes(absl::Duration timeout) override;
  absl::StatusOr<EventPage> ListEvents(const EventQuery& query, absl::Duration timeout) override;
  BackupApi& backup() override;
};
static_assert(!std::is_abstract_v<MockKvApi>);

struct FullMockKvApi : MockKvApi {
  Future<Incremented> IncrementWithTtl(std::string_view key, int64_t by, absl::Duration ttl,
                                       absl::Duration timeout) override;
  Future<std::vector<std::optional<KeyValue>>> GetTogether(const std::vector<std::string>& keys,
                                                           absl::Duration timeout) override;
};

struct MockLeaseApi : LeaseApi {
  absl::StatusOr<Lease> Grant(absl::Duration ttl, absl::Duration timeout) override;
  absl::StatusOr<Lease> KeepAlive(uint64_t lease, absl::Duration timeout, const std::stop_token& cancel) override;
  absl::StatusOr<bool> Revoke(uint64_t lease, absl::Duration timeout) override;
  absl::StatusOr<Info> Describe(uint64_t lease, bool with_keys, absl::Duration timeout) override;
  absl::StatusOr<Page> List(const std::string& page_token, absl::Duration timeout) override;
};
static_assert(!std::is_abstract_v<MockLeaseApi>);

struct MockLockApi : LockApi {
  absl::StatusOr<Entry> Lock(std::string_view name, uint64_t lease, const LockOptions& options) override;
  absl::StatusOr<Attempt> TryLock(std::string_view name, uint64_t lease, std::string_view value,
                                  absl::Duration timeout) override;
  absl::StatusOr<bool> Unlock(const Entry& entry, absl::Duration timeout) override;
  absl::StatusOr<State> Observe(std::string_view name, uint64_t known_token, absl::Duration wait,
                                absl::Duration timeout, const std::stop_token& cancel) override;
};
static_assert(!std::is_abstract_v<MockLockApi>);

struct MockPlacementApi : PlacementApi {
  absl::StatusOr<cluster::v1::Placement> GetPlacement(absl::Duration timeout) override;
  absl::Status DrainNode(const cluster::v1::DrainNodeRequest& request, absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::DecommissionNodeResponse> DecommissionNode(
      const cluster::v1::DecommissionNodeRequest& request, absl::Duration timeout) override;
  absl::Status ConfigurePlacement(const cluster::v1::ConfigurePlacementRequest& request,
                                  absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::Upgrade> GetUpgrade(absl::Duration timeout) override;
  absl::StatusOr<cluster::v1::Upgrade> FinalizeUpgrade(absl::Duration timeout) override;
};
static_assert(!std::is_abstract_v<MockPlacementApi>);

struct MockVirtualActorApi : VirtualActorApi {
  absl::StatusOr<actor::v1::ListTypesResponse> ListTypes(absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ListVirtualActorsResponse> ListVirtualActors(
      const actor::v1::ListVirtualActorsRequest& request, absl::Duration timeout) override;
  absl::StatusOr<actor::v1::DescribeActorResponse> DescribeActor(const actor::v1::DescribeActorRequest& request,
                                                                 absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ReadEventsResponse> ReadEvents(const actor::v1::ReadEventsRequest& request,
                                                           absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ListDeadLettersResponse> ListDeadLetters(const actor::v1::ListDeadLettersRequest& request,
                                                                     absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ReplayDeadLettersResponse> ReplayDeadLetters(
      const actor::v1::ReplayDeadLettersRequest& request, absl::Duration timeout) override;
};
static_assert(!std::is_abstract_v<MockVirtualActorApi>);

struct FullMockVirtualActorApi : MockVirtualActorApi {
  absl::StatusOr<actor::v1::DeleteActorResponse> DeleteActor(const actor::v1::DeleteActorRequest& request,
                                                             absl::Duration timeout) override;
  absl::StatusOr<actor::v1::ForgetTypeResponse> ForgetType(const actor::v1::ForgetTypeRequest& request,
                                                           absl::Duration timeout) override;
};

}  // namespace troupe::release_0_4

#endif  // TROUPE_TESTS_COMPAT_MOCKS_RELEASE_0_4_H_
