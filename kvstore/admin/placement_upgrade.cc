#include "kvstore/admin/placement_upgrade.h"

#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {

std::vector<ProfiledNode> UpgradeParticipants(const ClusterMap& map, const std::vector<swim::Member>& members) {
  std::set<std::pair<std::string, std::string>> names_and_ids;
  for (const swim::Member& member : members) {
    if (member.state == swim::State::kAlive || member.state == swim::State::kSuspect) {
      names_and_ids.emplace(member.node.name, member.node.id);
    }
  }
  for (const ClusterMap::Node& node : map.nodes) {
    if (map.HasReplicas(node)) names_and_ids.emplace(node.name, node.id);
  }
  std::vector<ProfiledNode> nodes;
  nodes.reserve(names_and_ids.size());
  for (const auto& [name, id] : names_and_ids) nodes.push_back({.name = name, .id = id});
  return nodes;
}

absl::Status CheckCanFinalize(const std::vector<ProfiledNode>& nodes) {
  std::set<std::string> silent;
  std::set<std::string> outdated;
  for (const ProfiledNode& node : nodes) {
    if (!node.profile.has_value()) {
      silent.insert(node.name);
    } else if (node.profile->supported_version < kNewestClusterVersion) {
      outdated.insert(node.name);
    }
  }
  if (silent.empty() && outdated.empty()) return absl::OkStatus();
  std::string message = "the upgrade cannot be finalized";
  if (!outdated.empty()) {
    absl::StrAppend(&message, "; not upgraded: ", absl::StrJoin(outdated, ", "),
                    " (restart each with a release that supports cluster version ", kNewestClusterVersion, ")");
  }
  if (!silent.empty()) {
    absl::StrAppend(&message, "; no answer from: ", absl::StrJoin(silent, ", "),
                    " (start each; replace a lost node with one of its name, with --join and an empty --data-dir, and "
                    "wait until the cluster is healthy)");
  }
  return absl::FailedPreconditionError(message);
}

cluster::v1::Upgrade ReportUpgrade(uint32_t cluster_version, const std::vector<ProfiledNode>& nodes) {
  cluster::v1::Upgrade upgrade;
  upgrade.set_cluster_version(cluster_version);
  upgrade.set_newest_version(kNewestClusterVersion);
  for (const ProfiledNode& node : nodes) {
    cluster::v1::Upgrade::Node& out = *upgrade.add_nodes();
    out.set_name(node.name);
    if (!node.profile.has_value()) continue;
    out.set_supported_version(node.profile->supported_version);
    out.set_directory_format(node.profile->directory_format);
  }
  return upgrade;
}

}  // namespace troupe
