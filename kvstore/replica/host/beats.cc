#include "kvstore/replica/host/beats.h"

#include <algorithm>

#include "kvstore/storage/node_space_wire.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

constexpr int kClockBytes = 8;
// Sizes change slowly. If a few late heartbeats made them unknown, the planner would take that for enough space.
constexpr Duration kSpaceFresh = absl::Seconds(30);

std::map<ShardId, Beats::Row> RowsOf(const internal::v1::LeaderBeat& beat) {
  std::map<ShardId, Beats::Row> rows;
  for (int i = 0; i < beat.shards_size(); ++i) {
    Beats::Row& row = rows[static_cast<ShardId>(beat.shards(i))];
    row.term = raft::Term(beat.terms(i));
    if (beat.rests_at(i) != 0) row.rests_at = raft::LogIndex(beat.rests_at(i));
  }
  const auto mark = [&rows](const auto& shards, Beats::Stall stall) {
    for (const uint32_t shard : shards) {
      if (const auto row = rows.find(static_cast<ShardId>(shard)); row != rows.end()) row->second.stall = stall;
    }
  };
  mark(beat.commit_stalled_shards(), Beats::Stall::kCommit);
  mark(beat.apply_stalled_shards(), Beats::Stall::kApply);
  return rows;
}

}  // namespace

void Beats::Lead(ShardId shard, const Row& row, Instant now) {
  MutexLock lock(mutex_);
  own_[shard] = {row, now};
}

void Beats::LeadNoMore(ShardId shard) {
  MutexLock lock(mutex_);
  own_.erase(shard);
}

std::string Beats::Encode(const std::string& cluster_id, uint32_t node, Instant now) const {
  internal::v1::LeaderBeat beat;
  beat.set_cluster_id(cluster_id);
  beat.set_node(node);
  beat.set_map_epoch(map_epoch_);
  beat.set_workers_hung(workers_hung_);
  MutexLock lock(mutex_);
  beat.set_disk_room(static_cast<uint32_t>(own_disk_.room));
  beat.set_disk_slow(own_disk_.slow || own_disk_.reads_hang);
  beat.set_round_micros(own_disk_.round_micros);
  beat.set_partitioned(own_disk_.partitioned);
  beat.set_space(own_encoded_space_);
  for (const uint32_t other : watched_) {
    const auto found = nodes_.find(other);
    const bool heard = found != nodes_.end() && now - found->second.heard <= kFresh;
    (heard ? beat.mutable_heard_nodes() : beat.mutable_unheard_nodes())->Add(other);
  }
  beat.mutable_stuck_nodes()->Add(stuck_.begin(), stuck_.end());
  for (const auto& [shard, own] : own_) {
    const auto& [row, touched] = own;
    if (now - touched > kTouched) continue;
    beat.add_shards(shard);
    beat.add_terms(row.term.value());
    // 0 stands for none: each log that rests has an entry of its leader.
    beat.add_rests_at(row.rests_at.has_value() ? row.rests_at->value() : 0);
    if (row.stall == Stall::kCommit) beat.add_commit_stalled_shards(shard);
    if (row.stall == Stall::kApply) beat.add_apply_stalled_shards(shard);
  }
  for (const auto& [shard, status] : own_splits_) {
    beat.add_splitting_shards(shard);
    beat.add_split_statuses(static_cast<uint32_t>(status));
  }
  std::string bytes;
  AppendBigEndian(bytes, clock_->Now(now), kClockBytes);
  (void)beat.AppendToString(&bytes);
  return bytes;
}

// Protobuf merges messages that follow each other.
std::string Beats::EncodeReceipt(const FramesByLane& received) {
  internal::v1::LeaderBeat receipt;
  receipt.mutable_frames_received()->Add(received.begin(), received.end());
  return receipt.SerializeAsString();
}

Beats::Leaders Beats::Take(const std::string& cluster_id, std::string_view bytes, Instant now) {
  if (bytes.size() < kClockBytes) return {};
  const uint64_t clock = ReadBigEndian(bytes.substr(0, kClockBytes));
  bytes.remove_prefix(kClockBytes);
  internal::v1::LeaderBeat beat;
  if (!beat.ParseFromArray(bytes.data(), static_cast<int>(bytes.size())) || beat.cluster_id() != cluster_id ||
      beat.terms_size() != beat.shards_size() || beat.rests_at_size() != beat.shards_size()) {
    return {};
  }
  clock_->AtLeast(clock, now);
  MutexLock lock(mutex_);
  if (removed_.contains(beat.node())) return {};
  if (!nodes_.contains(beat.node())) {
    // Application nodes come and go without ever being removed.
    std::erase_if(nodes_, [now](const auto& entry) {
      return entry.second.rows.empty() && now - entry.second.heard > absl::Minutes(1);
    });
  }
  Node& node = nodes_[beat.node()];
  if (node.beat != bytes) {
    node.beat = bytes;
    node.map_epoch = beat.map_epoch();
    node.workers_hung = beat.workers_hung();
    node.disk = {static_cast<DiskRoom>(std::min(beat.disk_room(), static_cast<uint32_t>(DiskRoom::kLost))),
                 beat.disk_slow(), beat.round_micros(), beat.partitioned()};
    if (node.encoded_space != beat.space()) {
      node.encoded_space = beat.space();
      node.space = DecodeNodeSpace(beat.space());
    }
    node.hearing.heard.assign(beat.heard_nodes().begin(), beat.heard_nodes().end());
    node.hearing.unheard.assign(beat.unheard_nodes().begin(), beat.unheard_nodes().end());
    node.hearing.stuck.assign(beat.stuck_nodes().begin(), beat.stuck_nodes().end());
    node.frames_received.reset();
    if (beat.frames_received_size() >= 2) node.frames_received = {beat.frames_received(0), beat.frames_received(1)};
    node.splits.clear();
    for (int i = 0; i < std::min(beat.splitting_shards_size(), beat.split_statuses_size()); ++i) {
      node.splits[beat.splitting_shards(i)] = split::ToCopyStatus(beat.split_statuses(i));
    }
    SetRows(node, RowsOf(beat));  // whoever is woken by this has rested until the beat before
  }
  node.heard = now;
  if (!first_heartbeat_.has_value()) first_heartbeat_ = now;
  if (!clock_->HasJustWoken(now)) node.sure = now;
  node.silent = false;
  Leaders leaders;
  leaders.node = beat.node();
  leaders.shards.reserve(node.rows.size());
  for (const auto& [shard, row] : node.rows) leaders.shards.emplace_back(shard, row.term);
  return leaders;
}

void Beats::SetNodes(std::set<uint32_t> watched, std::set<uint32_t> removed) {
  MutexLock lock(mutex_);
  watched_ = std::move(watched);
  removed_ = std::move(removed);
  for (const uint32_t node : removed_) {
    if (!nodes_.contains(node)) continue;
    WakeAll();
    nodes_.erase(node);
  }
}

std::map<uint32_t, Beats::Hearing> Beats::Hearings(Instant now) const {
  MutexLock lock(mutex_);
  std::map<uint32_t, Hearing> hearings;
  for (const auto& [number, node] : nodes_) {
    if (now - node.heard <= kFresh) hearings.emplace(number, node.hearing);
  }
  return hearings;
}

void Beats::SetUnreachable(std::set<uint32_t> nodes, bool to_blame) {
  MutexLock lock(mutex_);
  unreachable_ = std::move(nodes);
  own_disk_.partitioned = !unreachable_.empty() || to_blame;
}

void Beats::SetStuckLanes(std::set<uint32_t> nodes) {
  MutexLock lock(mutex_);
  stuck_ = std::move(nodes);
}

std::optional<FramesByLane> Beats::FramesReceivedBy(uint32_t node, Instant now) const {
  MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  return found == nodes_.end() || now - found->second.heard > kFresh ? std::nullopt : found->second.frames_received;
}

std::vector<uint32_t> Beats::HungNodes(Instant now) const {
  MutexLock lock(mutex_);
  std::vector<uint32_t> hung;
  for (const auto& [number, node] : nodes_) {
    if (node.workers_hung && now - node.heard <= kFresh) hung.push_back(number);
  }
  return hung;
}

std::map<ShardId, Beats::Leadership> Beats::Leaderships(Instant now) const {
  MutexLock lock(mutex_);
  std::map<ShardId, Leadership> leaders;
  for (const auto& [shard, own] : own_) {
    if (now - own.second <= kTouched) leaders[shard] = {.row = own.first};
  }
  for (const auto& [number, node] : nodes_) {
    if (now - node.heard > kFresh) continue;
    for (const auto& [shard, row] : node.rows) {
      Leadership& known = leaders[shard];
      if (row.term > known.row.term) known = {number, row};
    }
  }
  return leaders;
}

void Beats::SetRows(Node& node, std::map<ShardId, Row> rows) {
  node.rows.swap(rows);
  // A follower rests only for as long as its leader does.
  for (const auto& [shard, old] : rows) {
    const auto row = node.rows.find(shard);
    const auto rest = resting_.find(shard);
    if (rest != resting_.end() && (row == node.rows.end() || row->second != old)) Wake(rest->second);
  }
}

void Beats::SetCopyStatus(ShardId shard, split::CopyStatus status) {
  MutexLock lock(mutex_);
  own_splits_.erase(shard);
  if (status != split::CopyStatus::kNone) own_splits_[shard] = status;
}

split::CopyStatus Beats::own_copy_status(ShardId shard) const {
  MutexLock lock(mutex_);
  const auto status = own_splits_.find(shard);
  return status == own_splits_.end() ? split::CopyStatus::kNone : status->second;
}

split::CopyStatus Beats::CopyStatusOf(uint32_t node, ShardId shard, Instant now) const {
  MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  if (found == nodes_.end() || now - found->second.heard > kFresh) return split::CopyStatus::kNone;
  const auto status = found->second.splits.find(shard);
  return status == found->second.splits.end() ? split::CopyStatus::kNone : status->second;
}

void Beats::SetDisk(const DiskNews& own) {
  MutexLock lock(mutex_);
  own_disk_.room = own.room;
  own_disk_.slow = own.slow;
  own_disk_.round_micros = own.round_micros;
}

void Beats::SetReadsHang(bool hang) {
  MutexLock lock(mutex_);
  own_disk_.reads_hang = hang;
}

Beats::DiskNews Beats::own_disk() const {
  MutexLock lock(mutex_);
  return own_disk_;
}

Beats::DiskNews Beats::DiskOf(uint32_t node, Instant now) const {
  MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  DiskNews news = found == nodes_.end() || now - found->second.heard > kFresh ? DiskNews() : found->second.disk;
  // Its own word for that may never arrive here.
  news.partitioned |= unreachable_.contains(node);
  return news;
}

void Beats::SetSpace(const NodeSpace& own) {
  std::string encoded = EncodeNodeSpace(own);
  // All nodes must plan with the same numbers, and the encoding rounds them.
  std::shared_ptr<const NodeSpace> rounded = DecodeNodeSpace(encoded);
  MutexLock lock(mutex_);
  if (encoded == own_encoded_space_) return;
  own_encoded_space_ = std::move(encoded);
  own_space_ = std::move(rounded);
}

std::shared_ptr<const NodeSpace> Beats::own_space() const {
  MutexLock lock(mutex_);
  return own_space_;
}

std::shared_ptr<const NodeSpace> Beats::SpaceOf(uint32_t node, Instant now) const {
  MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  return found == nodes_.end() || now - found->second.heard > kSpaceFresh ? nullptr : found->second.space;
}

std::vector<Beats::DiskNews> Beats::OtherDisks(Instant now) const {
  MutexLock lock(mutex_);
  std::vector<DiskNews> disks;
  for (const auto& [number, node] : nodes_) {
    if (now - node.heard <= kFresh) disks.push_back(node.disk);
  }
  return disks;
}

std::optional<uint32_t> Beats::NodeWithNewerMap(Instant now) const {
  MutexLock lock(mutex_);
  std::optional<uint32_t> newest;
  uint64_t epoch = map_epoch_;
  for (const auto& [number, node] : nodes_) {
    if (node.map_epoch <= epoch || now - node.heard > kFresh) continue;
    if (node.workers_hung || unreachable_.contains(number)) continue;
    newest = number;
    epoch = node.map_epoch;
  }
  return newest;
}

void Beats::Lost(uint32_t node) {
  MutexLock lock(mutex_);
  if (!nodes_.contains(node)) return;
  WakeAll();
  nodes_.erase(node);
}

void Beats::Wake(Rest& rest) const {
  if (std::exchange(rest.until, Instant()) == Instant()) return;
  if (const auto leader = nodes_.find(rest.leader); leader != nodes_.end()) rest.sure = leader->second.sure;
}

void Beats::WakeAll() {
  for (auto& [shard, rest] : resting_) Wake(rest);
}

bool Beats::Heard(uint32_t node, Instant now) const {
  MutexLock lock(mutex_);
  const auto found = nodes_.find(node);
  return found != nodes_.end() && now - found->second.heard <= kFresh && !found->second.workers_hung;
}

bool Beats::KnowsLiveNodes(Instant now) const {
  // Each peer reconnects by itself, so one heartbeat does not show that the others are missing.
  constexpr Duration kTimeToHearAll = absl::Seconds(2);
  MutexLock lock(mutex_);
  return first_heartbeat_.has_value() && now - *first_heartbeat_ >= kTimeToHearAll;
}

std::optional<Beats::Row> Beats::RowOf(uint32_t node, ShardId shard, Instant now) const {
  MutexLock lock(mutex_);
  return RowOfLocked(node, shard, now);
}

std::optional<Beats::Row> Beats::RowOfLocked(uint32_t node, ShardId shard, Instant now) const {
  const auto found = nodes_.find(node);
  if (found == nodes_.end() || now - found->second.heard > kFresh) return std::nullopt;
  const auto row = found->second.rows.find(shard);
  return row == found->second.rows.end() ? std::nullopt : std::optional(row->second);
}

void Beats::BeginRest(ShardId shard, Instant now, Instant at_latest) {
  MutexLock lock(mutex_);
  // All look around at the same moment, so that the node has peace in between.
  const int64_t rest = absl::ToInt64Nanoseconds(kLeaderRests);
  resting_[shard] = {std::min(Instant::FromNanos((now.nanos() / rest + 1) * rest), at_latest)};
}

bool Beats::BeginRest(ShardId shard, uint32_t leader, const Row& row, Instant now) {
  MutexLock lock(mutex_);
  if (RowOfLocked(leader, shard, now) != row) return false;
  resting_[shard] = {Instant::Never(), leader};
  return true;
}

Instant Beats::EndRest(ShardId shard) {
  MutexLock lock(mutex_);
  const auto rest = resting_.find(shard);
  if (rest == resting_.end()) return Instant();
  Wake(rest->second);
  const Instant sure = rest->second.sure;
  resting_.erase(rest);
  return sure;
}

std::vector<ShardId> Beats::Resting(Instant now) {
  MutexLock lock(mutex_);
  for (auto& [number, node] : nodes_) {
    if (node.silent || now - node.heard <= kFresh) continue;
    node.silent = true;
    WakeAll();
  }
  std::vector<ShardId> resting;
  resting.reserve(resting_.size());
  for (const auto& [shard, rest] : resting_) {
    if (now < rest.until) resting.push_back(shard);
  }
  return resting;
}

}  // namespace troupe
