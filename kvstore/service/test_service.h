// The services over a store of 64 shards in memory, under a simulator.
#ifndef TROUPE_KVSTORE_SERVICE_TEST_SERVICE_H_
#define TROUPE_KVSTORE_SERVICE_TEST_SERVICE_H_

#include <memory>
#include <optional>
#include <string>

#include "actor/executor/deterministic_executor.h"
#include "cluster/lone_node.h"
#include "gtest/gtest.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/service/cluster_service.h"
#include "kvstore/service/kv_service.h"
#include "kvstore/storage/memory_disk.h"
#include "kvstore/storage/restore.h"
#include "kvstore/store.h"

namespace troupe {

class KvServiceTest : public ::testing::Test {
 protected:
  KvServiceTest() {
    cluster_.Start();
    EXPECT_TRUE(FoundCopies(64, disk_.disk().logs).ok());
    const StoreSurroundings around{.cluster = cluster_,
                                   .routes = routes_,
                                   .transport = transport_,
                                   .links = std::make_shared<RaftLinks>(cluster_, transport_, clock_),
                                   .beats = std::make_shared<Beats>(clock_),
                                   .clock = clock_,
                                   .disk = disk_.disk(),
                                   .seed = 1};
    store_ = system_->Spawn<Store>(SpawnOptions{}, around);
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

  const std::shared_ptr<ClusterClock> clock_ = std::make_shared<ClusterClock>();
  Simulator simulator_{1};
  DeterministicExecutor executor_{simulator_, 1};
  MemoryNodeDisk disk_{MemoryDisk(), executor_, Random(1), [](const absl::Status& why) { ADD_FAILURE() << why; }};
  NoPeers transport_;
  std::unique_ptr<ActorSystem> system_ = std::make_unique<ActorSystem>(executor_);
  NoMemory memory_;
  Cluster cluster_{LoneNode(), *system_, transport_, memory_};
  ShardMap map_ = ShardMap::Founding(64);
  Address<Store> store_;
  Routes routes_{cluster_, map_.size()};
  Router router_{cluster_, routes_, Random(1)};
  KvService service_{router_};
  PlacementObserver observer_{cluster_, router_, std::make_shared<Beats>(clock_), absl::InfiniteDuration()};
  ClusterService cluster_service_{cluster_, router_, observer_, NodeFacts{.version = "1.2.3"}};
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_TEST_SERVICE_H_
