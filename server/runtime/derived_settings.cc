#include "server/runtime/derived_settings.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/placement/split_policy.h"
#include "server/config/host_port.h"

namespace troupe {
namespace {

bool SplitsAutomatically(const NodeOptions& options) {
  return options.config.shards.empty() ? options.shards == 0 : options.config.shards == "auto";
}

}  // namespace

DiskReserve ReserveOf(const NodeConfig& config) {
  if (config.disk_reserve == "auto") return {.follows_data = true};
  if (const std::optional<uint64_t> bytes = ParseSize(config.disk_reserve)) return {.bytes = *bytes, .percent = 0};
  return {.percent = std::stoull(config.disk_reserve)};
}

ShardId LegacyShards(const NodeOptions& options) { return options.shards == 0 ? kLegacyShards : options.shards; }

ShardId NewClusterShards(const NodeOptions& options) {
  const auto nodes = static_cast<int>(ParseCount(options.config.bootstrap_expect).value_or(0));
  if (SplitsAutomatically(options)) return static_cast<ShardId>(InitialShards(nodes));
  return ParseCount(options.config.shards).value_or(LegacyShards(options));
}

PlacementSettings PlacementOf(const NodeOptions& options) {
  const NodeConfig& config = options.config;
  return {.zone = config.zone,
          .storage = config.storage == "on",
          .replace_after = ParseReplaceAfter(config.replace_after).value_or(kDefaultReplaceAfter),
          .replication_factor = ParseCount(config.replicas).value_or(kDefaultReplicationFactor),
          .awaited_nodes = ParseCount(config.bootstrap_expect).value_or(0),
          .auto_split = SplitsAutomatically(options)};
}

GossipSettings GossipOf(const NodeConfig& config) {
  return {.period = ParseGossipPeriod(config.gossip_period).value_or(GossipSettings().period),
          .suspect_timeout = ParseSuspectTimeout(config.suspect_timeout).value_or(absl::ZeroDuration())};
}

std::map<std::string, std::string> BootstrapSettings(const NodeOptions& options) {
  std::vector<std::string> addresses = options.config.join;
  std::ranges::sort(addresses);
  return {{"--bootstrap-expect", options.config.bootstrap_expect},
          {"--join", absl::StrJoin(addresses, ",")},
          {"--replicas", absl::StrCat(PlacementOf(options).replication_factor)},
          {"--shards", SplitsAutomatically(options) ? "auto" : absl::StrCat(NewClusterShards(options))}};
}

void WarnOfIgnoredSettings(const NodeConfig& config, const ClusterMap& map) {
  if (map.epoch == 0) return;
  LOG_IF(WARNING, config.shards == "auto" && !map.auto_split)
      << "--shards=auto is ignored: the cluster keeps its number of shards; remove the setting, or run: "
         "troupe rebalance --shards=auto";
  const int founding = map.shard_map().founding();
  const int shards = static_cast<int>(ParseCount(config.shards).value_or(founding));
  LOG_IF(WARNING, shards != founding && shards != map.ShardsWanted())
      << "--shards=" << config.shards << " is ignored: the cluster was created with " << founding
      << " shards; remove the setting, or "
      << (shards > map.shards() && shards <= map.shard_map().max_size()
              ? "run: troupe rebalance --shards=" + config.shards
              : "back up the cluster and restore it into a new one");
  LOG_IF(WARNING, ParseCount(config.replicas).value_or(map.replication_factor) != map.replication_factor)
      << "--replicas=" << config.replicas << " is ignored: the cluster's replication factor is "
      << map.replication_factor << "; remove the setting, or run: troupe rebalance --replicas=" << config.replicas;
}

std::vector<std::string> Seeds(const NodeConfig& config, const DataDir& directory, const std::string& self) {
  std::vector<std::string> seeds = config.join;
  // A list of nodes that includes this one and none of its former peers is that of a moved or copied cluster. A copy
  // that called the originals could take the place of one that is down.
  const bool is_elsewhere = seeds.size() > 1 && std::ranges::count(seeds, self) > 0 &&
                            std::ranges::find_first_of(seeds, directory.peers()) == seeds.end();
  if (!is_elsewhere) seeds.insert(seeds.end(), directory.peers().begin(), directory.peers().end());
  std::sort(seeds.begin(), seeds.end());
  seeds.erase(std::unique(seeds.begin(), seeds.end()), seeds.end());
  std::erase(seeds, self);
  return seeds;
}

Duration TimeForClaims(const NodeFiles& files, const std::string& advertised) {
  const bool is_new = files.directory->founded() || files.directory->cluster_id().empty();
  const bool waits = is_new && files.probation.undecided() && !IsLoopback(HostOf(advertised));
  return waits ? Quarantine::kClaimTime : absl::ZeroDuration();
}

}  // namespace troupe
