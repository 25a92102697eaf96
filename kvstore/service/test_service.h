// The services over a store of 64 shards in memory, under a simulator.
#ifndef TROUPE_KVSTORE_SERVICE_TEST_SERVICE_H_
#define TROUPE_KVSTORE_SERVICE_TEST_SERVICE_H_

#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "actor/executor/deterministic_executor.h"
#include "cluster/lone_node.h"
#include "gtest/gtest.h"
#include "kvstore/admin/cluster_service.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/storage/memory/memory_disk.h"
#include "kvstore/storage/restore.h"
#include "kvstore/store/store.h"

namespace troupe {

// A node without peers, up to its router. A subclass adds its services, starts the store, and resets `system_` before
// those services are destroyed.
class LoneStoreFixture : public ::testing::Test {
 protected:
  explicit LoneStoreFixture(ShardId shards) : map_(ShardMap::Founding(shards)) {
    cluster_.Start();
    EXPECT_TRUE(FoundCopies(shards, disk_.disk().logs).ok());
  }

  void StartStore(std::shared_ptr<ShardListener> listener = nullptr) {
    const StoreSurroundings around{.cluster = cluster_,
                                   .routes = routes_,
                                   .transport = meter_,
                                   .links = std::make_shared<RaftLinks>(cluster_, transport_, clock_),
                                   .terms = std::make_shared<TermExchange>(cluster_, transport_, Random(1)),
                                   .beats = std::make_shared<Beats>(clock_),
                                   .clock = clock_,
                                   .disk = disk_.disk(),
                                   .seed = 1,
                                   .look_at_disk = [this](Measurement) { return disk_room_; },
                                   .listener = std::move(listener)};
    store_ = system_->Spawn<Store>(SpawnOptions{}, around);
  }

  void GiveRoutesAMap(uint64_t epoch = 1, uint32_t version = kOldestServingVersion) {
    ClusterMap map{.epoch = epoch, .nodes = {{.number = kFounder, .name = "n1"}}};
    map.version = version;
    for (ShardId shard = 0; shard < map_.size(); ++shard) map.groups[shard] = {};
    map.groups[kMapShard] = {};
    routes_.SetMap(std::move(map));
  }

  const std::shared_ptr<ClusterClock> clock_ = std::make_shared<ClusterClock>();
  DiskRoom disk_room_ = DiskRoom::kEnough;
  Simulator simulator_{1};
  DeterministicExecutor executor_{simulator_, 1};
  MemoryNodeDisk disk_{MemoryDisk(), executor_, Random(1), [](const absl::Status& why) { ADD_FAILURE() << why; }};
  NoPeers transport_;
  LaneMeter meter_{transport_};
  std::unique_ptr<ActorSystem> system_ = std::make_unique<ActorSystem>(executor_);
  NoMemory memory_;
  Cluster cluster_{LoneNode(), *system_, transport_, memory_};
  ShardMap map_;
  Address<Store> store_;
  Routes routes_{cluster_, map_};
  Router router_{cluster_, routes_, Random(1)};
};

class KvServiceTest : public LoneStoreFixture {
 protected:
  KvServiceTest() : LoneStoreFixture(64) {
    StartStore();
    simulator_.RunFor(absl::Seconds(1));
  }

  // Callers that still wait get an answer now, while what it passes through is still there.
  ~KvServiceTest() override { system_.reset(); }

  // Calls a method of the service and runs until it has answered.
  template <typename Response, typename Request, typename S>
  absl::StatusOr<Response> Call(S& service, void (S::*method)(const Request&, Duration, Done<Response>),
                                const Request& request) {
    std::optional<absl::StatusOr<Response>> answer;
    (service.*method)(request, absl::Seconds(5), [&](absl::StatusOr<Response> response) { answer = response; });
    simulator_.RunUntil([&] { return answer.has_value(); }, absl::Seconds(10));
    return *std::move(answer);
  }

  absl::StatusOr<kv::v1::SetResponse> Set(const std::string& key, const std::string& value,
                                          std::optional<kv::v1::Condition> condition = std::nullopt) {
    kv::v1::SetRequest request;
    request.set_key(key);
    request.set_value(value);
    if (condition.has_value()) *request.mutable_condition() = *condition;
    return Call(service_, &KvService::Set, request);
  }
  absl::StatusOr<kv::v1::GetResponse> Get(const std::string& key) {
    kv::v1::GetRequest request;
    request.set_key(key);
    return Call(service_, &KvService::Get, request);
  }
  absl::StatusOr<kv::v1::ListResponse> List(const std::string& prefix, uint32_t page_size,
                                            const std::string& token = "") {
    kv::v1::ListRequest request;
    request.set_prefix(prefix);
    request.set_page_size(page_size);
    request.set_page_token(token);
    return Call(service_, &KvService::List, request);
  }
  static std::optional<kv::v1::KeyState> StateIn(const absl::Status& status) {
    absl::optional<absl::Cord> payload = status.GetPayload(kKeyStateUrl);
    kv::v1::KeyState state;
    if (!payload.has_value() || !state.ParseFromString(std::string(*payload))) return std::nullopt;
    return state;
  }

  KvService service_{router_};
  PlacementObserver observer_{cluster_, router_, std::make_shared<Beats>(clock_), absl::InfiniteDuration()};
  ClusterService cluster_service_{cluster_, router_, observer_, NodeFacts{.version = "1.2.3"}};
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_TEST_SERVICE_H_
