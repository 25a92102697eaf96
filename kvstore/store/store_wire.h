// The wire formats of what one node asks another's store about its disk and health. Only shard_wire.cc includes this.
#ifndef TROUPE_KVSTORE_STORE_STORE_WIRE_H_
#define TROUPE_KVSTORE_STORE_STORE_WIRE_H_

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "cluster/cluster.h"
#include "kvstore/keyspace/shard_map.h"
#include "kvstore/store/store.h"
#include "troupe/internal/v1/shard.pb.h"
#include "troupe/internal/v1/stats.pb.h"

namespace troupe {

template <>
struct WireFormat<CheckFiles> {
  using Proto = internal::v1::StoreCheckFiles;
  static constexpr std::string_view kName = "kv.CheckFiles";
  static Proto ToProto(CheckFiles) { return {}; }
  static absl::StatusOr<CheckFiles> FromProto(const Proto&) { return CheckFiles{}; }
};

template <>
struct WireFormat<GetStorageStats> {
  using Proto = internal::v1::StoreCountKeys;
  static constexpr std::string_view kName = "kv.GetStorageStats";
  static Proto ToProto(const GetStorageStats& request) {
    Proto out;
    out.mutable_shards()->Add(request.shards.begin(), request.shards.end());
    return out;
  }
  static absl::StatusOr<GetStorageStats> FromProto(const Proto& proto) {
    GetStorageStats request;
    for (const uint32_t shard : proto.shards()) {
      if (shard >= static_cast<uint32_t>(kShardIdLimit)) return absl::InvalidArgumentError("there is no such shard");
      request.shards.insert(static_cast<ShardId>(shard));
    }
    return request;
  }
};

template <>
struct WireFormat<StateStats> {
  using Proto = internal::v1::StoreStats;
  static Proto ToProto(StateStats stats) {
    Proto out;
    out.set_approximate_keys(stats.approximate_keys);
    out.set_approximate_bytes(stats.approximate_bytes);
    out.set_actor_bytes(stats.actor_bytes);
    out.set_keyspace_keys(stats.keyspace_keys);
    return out;
  }
  static absl::StatusOr<StateStats> FromProto(const Proto& proto) {
    return StateStats{proto.approximate_keys(), proto.approximate_bytes(), proto.actor_bytes(), proto.keyspace_keys()};
  }
};

template <>
struct WireFormat<GetOwnProblems> {
  using Proto = internal::v1::StoreGetOwnProblems;
  static constexpr std::string_view kName = "kv.GetOwnProblems";
  static Proto ToProto(GetOwnProblems) { return {}; }
  static absl::StatusOr<GetOwnProblems> FromProto(const Proto&) { return GetOwnProblems{}; }
};

template <>
struct WireFormat<std::vector<Problem>> {
  using Proto = internal::v1::StoreOwnProblems;
  static Proto ToProto(std::vector<Problem> problems) {
    Proto out;
    for (Problem& problem : problems) {
      Proto::Problem& to = *out.add_problems();
      to.set_summary(std::move(problem.summary));
      to.set_remedy(std::move(problem.remedy));
      to.set_details(std::move(problem.details));
    }
    return out;
  }
  static absl::StatusOr<std::vector<Problem>> FromProto(const Proto& proto) {
    std::vector<Problem> problems;
    for (const Proto::Problem& problem : proto.problems()) {
      problems.push_back({problem.summary(), problem.remedy(), problem.details(), /*own=*/true});
    }
    return problems;
  }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORE_STORE_WIRE_H_
