#include "kvstore/storage/node_space_wire.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

using internal::v1::NodeSpaceReport;
using WireClaims = google::protobuf::RepeatedPtrField<NodeSpaceReport::Claim>;

constexpr char kReportFormat = 1;
constexpr uint64_t kKiB = 1024;
// A peer's numbers are added up, so they must be far from overflowing.
constexpr uint64_t kMaxReportedBytes = uint64_t{1} << 52;

uint64_t Bounded(uint64_t bytes) { return std::min(bytes, kMaxReportedBytes); }

void EncodeClaims(const std::vector<SpaceClaim>& claims, WireClaims& out) {
  for (const SpaceClaim& claim : claims) {
    NodeSpaceReport::Claim& added = *out.Add();
    added.set_use(static_cast<uint32_t>(claim.use));
    added.set_shard(claim.shard);
    added.set_bytes(claim.bytes);
    added.set_missing_bytes(claim.missing_bytes);
  }
}

std::vector<SpaceClaim> DecodeClaims(const WireClaims& from) {
  std::vector<SpaceClaim> claims;
  for (const NodeSpaceReport::Claim& claim : from) {
    if (claim.use() > static_cast<uint32_t>(SpaceUse::kRestore)) continue;  // a later release has added it
    claims.push_back({static_cast<SpaceUse>(claim.use()), static_cast<ShardId>(claim.shard()), Bounded(claim.bytes()),
                      Bounded(claim.missing_bytes())});
  }
  return claims;
}

}  // namespace

std::string EncodeNodeSpace(const NodeSpace& space) {
  NodeSpaceReport report;
  if (space.spare_bytes.has_value()) report.set_spare_bytes(*space.spare_bytes);
  report.set_reserved_bytes(space.reserved_bytes);
  report.set_capacity_bytes(space.capacity_bytes);
  for (const auto& [shard, size] : space.replicas) {
    report.add_shards(shard);
    report.add_replica_kib((size.bytes + kKiB - 1) / kKiB);
    report.add_history_kib((size.history_bytes + kKiB - 1) / kKiB);
  }
  report.mutable_excess_history()->Add(space.excess_history.begin(), space.excess_history.end());
  EncodeClaims(space.running, *report.mutable_running());
  EncodeClaims(space.waiting, *report.mutable_waiting());
  return kReportFormat + report.SerializeAsString();
}

std::shared_ptr<const NodeSpace> DecodeNodeSpace(const std::string& bytes) {
  NodeSpaceReport report;
  if (!bytes.starts_with(kReportFormat) || !report.ParseFromString(bytes.substr(1)) ||
      report.replica_kib_size() != report.shards_size() || report.history_kib_size() != report.shards_size()) {
    return nullptr;
  }
  NodeSpace space{.reserved_bytes = Bounded(report.reserved_bytes()),
                  .capacity_bytes = Bounded(report.capacity_bytes()),
                  .running = DecodeClaims(report.running()),
                  .waiting = DecodeClaims(report.waiting())};
  constexpr auto kLimit = static_cast<int64_t>(kMaxReportedBytes);
  if (report.has_spare_bytes()) space.spare_bytes = std::clamp<int64_t>(report.spare_bytes(), -kLimit, kLimit);
  const auto from_kib = [](uint64_t kib) { return Bounded(Bounded(kib) * kKiB); };
  for (int i = 0; i < report.shards_size(); ++i) {
    space.replicas[static_cast<ShardId>(report.shards(i))] = {from_kib(report.replica_kib(i)),
                                                              from_kib(report.history_kib(i))};
  }
  for (const uint32_t shard : report.excess_history()) space.excess_history.insert(static_cast<ShardId>(shard));
  return std::make_shared<const NodeSpace>(std::move(space));
}

}  // namespace troupe
