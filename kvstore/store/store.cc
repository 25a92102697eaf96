#include "kvstore/store/store.h"

#include <glog/logging.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/store/heartbeat_peers.h"

namespace troupe {
namespace {

// An election takes 10 to 20 ticks, so the shards of a node that dies are back after about a second.
constexpr Duration kTick = absl::Milliseconds(50);
constexpr Duration kTickAtRest = absl::Milliseconds(150);
constexpr int kElectionTicks = 10;
constexpr Duration kPatienceForLeaders = absl::Seconds(2);
constexpr int kHeartbeatTicks = 2;
// A shard that proposes more entries than this in a round trip makes its writes wait for a second one.
constexpr size_t kAppendsInFlight = 512;
constexpr Duration kToldAgainAfter = absl::Seconds(1);
constexpr int kTicksToHear = 2;

// So long the result of a check of all files is given to whoever asks again.
constexpr Duration kCheckLasts = absl::Seconds(10);
constexpr size_t kMostWhoCheck = 1000;
// Creating or erasing a replica waits only for the disk, which has a deadline of its own.
constexpr Duration kProvisionTimeout = absl::Hours(12);
constexpr Duration kInUseTimeout = absl::Seconds(30);

SpawnOptions ShardOptions(LimitScale scale) {
  return {.mailbox_capacity = std::min((kMaxWaitingWrites + kMaxWaitingReads) * scale.requests, kMaxMailboxCapacity),
          .on_failure = OnFailure::kRestart,
          // The pauses alone keep the restarts under this limit: a shard is never given up while its node lives.
          .restart_limit = {.max_restarts = 1000, .within = absl::Seconds(60)},
          .restart_backoff = {.initial = absl::Milliseconds(100), .max = absl::Seconds(10)}};
}

// Drops the addresses of nodes without replicas, such as those that were replaced.
void KeepReplicaHolders(std::set<std::string>& addresses, const ClusterMap& map, const Cluster& cluster) {
  std::set<std::string> kept;
  for (const ClusterMap::Node& node : map.nodes) {
    const std::optional<Directory::Holder> holder = cluster.Find(NodeName(node.number));
    if (holder.has_value() && addresses.contains(holder->node.address) && map.HasReplicas(node)) {
      kept.insert(holder->node.address);
    }
  }
  addresses = std::move(kept);
}

// The log store's memtable holds half of `max_log_bytes`. Entries that are truncated before it is full never reach a
// table. With little memory, the many small tables of the state store would cost more than that saves.
size_t BytesBetweenFlushes(size_t max_log_bytes) {
  constexpr size_t kMinBytes = 16 << 20;
  return max_log_bytes / 3 >= kMinBytes ? max_log_bytes / 3 : max_log_bytes;
}

// Whether the shard has a quorum without the node `self`, and without the others that have lost files.
bool QuorumHasFiles(const ClusterMap& map, ShardId shard, uint32_t self, const Beats& beats, Instant now) {
  const ClusterMap::Group* const group = map.GroupFor(shard);
  if (group == nullptr) return true;
  const auto intact = std::ranges::count_if(group->members, [&](raft::ReplicaId voter) {
    return NodeOf(voter) != self && beats.DiskOf(NodeOf(voter), now).room != DiskRoom::kLost;
  });
  return intact > std::ssize(group->members) / 2;
}

}  // namespace

std::string StoreName(std::string_view node) { return std::string("store@").append(node); }

void Store::Started(Context& context) {
  // Its first name is the one under which it is shown and counted.
  (void)around_.cluster.Register(StoreName(around_.cluster.self().name), context.self());
  provisioner_ =
      context.Spawn<Provisioner>(SpawnOptions{.mailbox_capacity = 2 * kBuckets}, around_.disk, around_.snapshots);
  // Until the first measurement of its own, a node on a full disk would accept writes.
  if (const std::optional<VolumeSpace> volumes = around_.disk.space->volumes()) {
    around_.beats->SetDisk({.room = volumes->room});
    around_.beats->SetSpace(around_.disk.space->Report());
  }
  StartReplicasOnDisk(context);
  context.After(kTick, RaftTick{});
  last_told_ = context.Now();
  beat_sender_ = context.Spawn<BeatSender>(SpawnOptions{.dispatch = Dispatch::Pinned("beats")}, &around_.cluster,
                                           &around_.transport, around_.beats);
  Handle(CarryOutMap{around_.routes.map()}, context);  // after a restart of this actor, no new map need come
}

void Store::StartReplicasOnDisk(Context& context) {
  if (!holds_replicas_) return;
  // This is read first, so that a raise that ends during the loop leaves no replica out.
  const bool all_may_run = around_.raise->done();
  for (const auto& [shard, copy] : around_.disk.logs.Copies()) {
    if (!on_disk_.contains(shard) && around_.raise->MayRun(shard)) Spawn(shard, copy.replica, context);
  }
  if (!all_may_run) return;
  holds_replicas_ = false;
  started_ = context.Now();
  if (!replicas_.empty()) around_.routes.ConfirmShards();
  context.Spawn<LayoutConverter>(around_.cluster.self().name, around_.disk, around_.beats);
}

void Store::TakeNumber(uint32_t number, Context& context) {
  if (std::exchange(number_, number) != number) (void)around_.cluster.Register(NodeName(number), context.self());
}

void Store::Spawn(ShardId shard, raft::ReplicaId id, Context& context, bool takes_over) {
  TakeNumber(NodeOf(id), context);
  const std::shared_ptr<ShardClock> shard_clock = shard_clocks_.Of(shard, context.Now());
  const SlotRange slots = shard == kMapShard ? SlotRange{0, kSlots - 1} : around_.routes.shard_map().RangeOf(shard);
  const ReplicaHost host{
      .disk = around_.disk,
      .send = [links = around_.links, shard_clock](
                  ShardId from, auto messages) { links->Send(from, std::move(messages), *shard_clock); },
      .leader_changed =
          [this, id](ShardId of, raft::ReplicaId leader, raft::Term term) {
            around_.routes.SetLeader(of, leader, term);
            if (of == kMapShard) *around_.leads_map = leader == id;
            if (leader == id) TellOfElection(of, term);
          },
      .members_changed = [this](ShardId of, const raft::Configuration& now) { TellOfMembers(of, now); },
      .options = {.election_ticks = kElectionTicks,
                  .heartbeat_ticks = kHeartbeatTicks,
                  .max_window_appends = kAppendsInFlight,
                  .max_uncommitted_bytes = around_.budget.uncommitted_bytes,
                  .seed = around_.seed},
      .state_failed = [this](const absl::Status& error) { health_.Failed(error); },
      .healed = [this](ShardId of, const std::string& text) { health_.Healed(of, text); },
      .clock = around_.clock,
      .shard_clock = shard_clock,
      .beats = around_.beats,
      .terms = around_.terms->table(),
      .begin_read_round = [terms = around_.terms](ReadQuorum quorum) { return terms->Begin(std::move(quorum)); },
      .fetch = SizedFetch(),
      .max_log_bytes = around_.max_log_bytes,
      .uncut_bytes = uncut_bytes_,
      .scale = shard == kMapShard ? LimitScale() : LimitScale::Of(slots, around_.budget.shard_queue_bytes),
      .map = map_facts_,
      .max_unapplied_bytes = around_.budget.unapplied_bytes,
      .listener = shard == kMapShard ? nullptr : around_.listener,
      .tracer = &around_.cluster.tracer(),
      .loads = loads_,
      .bulk_loads = bulk_loads_,
      .splits = SplitHostFor(shard, takes_over, context),
      .catch_up = CatchUpHostFor(shard)};
  Address<Replica> replica = context.Spawn<Replica>(ShardOptions(host.scale), shard, slots, host);
  const absl::Status registered = around_.cluster.Register(ReplicaName(shard, around_.cluster.self().name), replica);
  if (!registered.ok()) return context.Fail(registered);
  on_disk_[shard] = id;
  replicas_[shard] = std::move(replica);
  TellWanted(shard);
  if (handing_over_) replicas_[shard].Tell(GiveUpLead{});
  if (auto early = early_messages_.extract(shard)) {
    for (RaftMessages& messages : early.mapped().Take()) replicas_[shard].Tell(std::move(messages));
  }
}

CatchUpHost Store::CatchUpHostFor(ShardId shard) {
  const auto address_of = [&cluster = around_.cluster](raft::ReplicaId follower) {
    const std::optional<Directory::Holder> holder = cluster.Find(NodeName(NodeOf(follower)));
    return holder.has_value() ? holder->node.address : std::string();
  };
  return {.pinned = pinned_logs_,
          .paces = paces_catch_up_,
          .address_of = address_of,
          .on_paced = [this, shard](raft::ReplicaId follower) { health_.Paced(shard, follower); },
          .on_holding_writes = [this](raft::ReplicaId follower) { health_.HoldsWrites(follower); },
          .on_outrun = [this, shard](raft::ReplicaId follower) { health_.Outrun(shard, follower); }};
}

void Store::TellOfElection(ShardId shard, raft::Term term) const {
  around_.cluster.health().events().Add(
      {NodeEvent::Kind::kElection, ShardName(shard),
       absl::StrCat("is led by node ", around_.cluster.self().name, " from now on, in term ", term.value())});
}

void Store::TellOfMembers(ShardId shard, const raft::Configuration& members) const {
  const auto names = [this](const std::vector<raft::ReplicaId>& copies) {
    return absl::StrJoin(copies, ", ", [this](std::string* out, raft::ReplicaId copy) {
      absl::StrAppend(out, around_.routes.NodeNameOf(copy));
    });
  };
  around_.cluster.health().events().Add(
      {NodeEvent::Kind::kConfiguration, ShardName(shard),
       absl::StrCat(
           "has its replicas on ", names(members.voters),
           members.learners.empty() ? "" : absl::StrCat(", and without a vote on ", names(members.learners)))});
}

void Store::Handle(RaftTick, Context& context) {
  const Instant now = context.Now();
  const bool again = now - last_told_ >= kToldAgainAfter;
  around_.cluster.health().workers().OnProgress();
  StartReplicasOnDisk(context);
  if (holds_replicas_) {
    // The rest would take the replicas that are held back for missing, and save the clocks without theirs.
    TickReplicas(now, /*again=*/false);
    if (again) last_told_ = now;
    MeasureDiskIfDue(again, context);
    context.After(kTick, RaftTick{});
    return TellOfHandOver();
  }
  CheckFitness(now, again);
  context.After(TickReplicas(now, again) ? kTick : kTickAtRest, RaftTick{});
  CutLogsIfLong(context);
  MeasureDiskIfDue(again, context);
  DropUnownedStates(/*retry=*/again, context);
  // Children may have been waiting for a split that has now given up.
  if (reservations_.ForgetAbandoned()) FollowMap(context);
  if (again) {
    last_told_ = now;
    std::vector<ShardId> shards;
    for (const auto& [shard, replica] : replicas_) {
      if (shard != kMapShard && !around_.routes.HasSplit(shard) && !moved_away_.contains(shard))
        shards.push_back(shard);
    }
    health_.Look(shards);
    health_.LookAtLanes(around_.transport);
    KeepClock(context);
    EraseSplitParents(context);
    for (const ShardId shard : moved_away_) EraseUnlessInUse(shard, context);
  }
  TellOfLeaders(now);
  TellOfHandOver();
}

bool Store::TickReplicas(Instant now, bool again) {
  // Both are ascending.
  const std::vector<ShardId> resting = around_.beats->Resting(now);
  auto next = resting.begin();
  bool active = false;
  for (const auto& [shard, replica] : replicas_) {
    while (next != resting.end() && *next < shard) ++next;  // its replica is stopping
    if (next != resting.end() && *next == shard) continue;
    active = true;
    replica.Tell(RaftTick{});
    // A replica that was restarted does not know what is wanted.
    if (again) TellWanted(shard);
  }
  return active;
}

void Store::Handle(HandOver, Reply<void> reply, Context&) {
  waiting_for_hand_over_.push_back(std::move(reply));
  handing_over_ = true;
  for (const auto& [shard, replica] : replicas_) replica.Tell(GiveUpLead{});
}

void Store::TellOfHandOver() {
  if (waiting_for_hand_over_.empty()) return;
  bool all = true;
  for (const auto& [shard, replica] : replicas_) {
    const ClusterMap::Group* const group = wanted_.GroupFor(shard);
    if (group == nullptr || around_.routes.HasSplit(shard) || moved_away_.contains(shard)) continue;
    const raft::ReplicaId leader = around_.routes.LeaderOf(shard);
    // When all nodes stop at once, the lead goes round. So once is enough.
    const bool alone = group->target.size() == 1 && !group->Moving();
    if (alone || (leader != raft::kNobody && NodeOf(leader) != number_)) handed_over_.insert(shard);
    // Without a quorum nobody can take over.
    all &= handed_over_.contains(shard) || !around_.routes.MissingForQuorum(shard).empty();
  }
  // Those who were refused here a moment ago should hear of it before the connections end.
  ticks_since_hand_over_ = all ? ticks_since_hand_over_ + 1 : 0;
  const auto peers = std::count_if(wanted_.nodes.begin(), wanted_.nodes.end(), [this](const ClusterMap::Node& node) {
    return node.number != number_ && wanted_.HasReplicas(node);
  });
  KeepReplicaHolders(lost_peers_, wanted_, around_.cluster);
  const bool nobody_there = lost_peers_.size() >= static_cast<size_t>(peers);
  if (ticks_since_hand_over_ < kTicksToHear && !nobody_there) return;
  for (Reply<void>& reply : std::exchange(waiting_for_hand_over_, {})) reply(absl::OkStatus());
}

void Store::Handle(AwaitStore, Reply<void> reply, Context&) {
  std::erase_if(waiting_for_leaders_, [](const Reply<void>& earlier) { return !earlier.awaited(); });
  waiting_for_leaders_.push_back(std::move(reply));
}

void Store::TellOfLeaders(Instant now) {
  if (waiting_for_leaders_.empty()) return;
  const bool all = std::all_of(replicas_.begin(), replicas_.end(), [this](const auto& replica) {
    return around_.routes.IsLed(replica.first) || around_.routes.HasSplit(replica.first);
  });
  if (!all && now - started_ < kPatienceForLeaders) return;
  for (Reply<void>& reply : std::exchange(waiting_for_leaders_, {})) reply(absl::OkStatus());
}

// One flush serves all shards: each would leave a file, and too many files stop the writes.
void Store::CutLogsIfLong(Context& context) {
  // What is kept for a follower that is behind stays after a cut. It must not cause flush after flush.
  const size_t bytes = *uncut_bytes_;
  kept_bytes_ = std::min(kept_bytes_, bytes);
  flushed_bytes_ = std::min(flushed_bytes_, bytes);
  const bool keep_in_memory = bytes < kept_bytes_ + around_.max_log_bytes;
  if (flushing_ || (keep_in_memory && bytes < flushed_bytes_ + BytesBetweenFlushes(around_.max_log_bytes))) return;
  if (around_.beats->own_disk().room == DiskRoom::kLost) return;  // a failed flush would end the process
  flushing_ = true;
  flushed_bytes_ = bytes;
  if (!keep_in_memory) kept_bytes_ = bytes;
  context.RunBlocking([&states = around_.disk.states] { return states.Flush(); },
                      [this, keep_in_memory](const absl::Status& flushed) {
                        flushing_ = false;
                        // A full disk may refuse. The logs then grow until there is room.
                        if (!flushed.ok()) return;
                        for (const auto& [shard, replica] : replicas_) replica.Tell(StatesFlushed{keep_in_memory});
                      });
}

// A restarted node goes on from here, until it hears the time from the others.
void Store::KeepClock(Context& context) {
  if (std::exchange(keeping_clock_, true)) return;
  context.RunBlocking(
      [&logs = around_.disk.logs, clock = around_.clock->Now(context.Now()),
       checkpoint = shard_clocks_.Checkpoint(context.Now())] {
        const absl::Status saved = logs.SaveShardClocks(checkpoint);
        return saved.ok() ? logs.KeepClock(clock) : saved;
      },
      [this](const absl::Status& kept) {
        keeping_clock_ = false;
        if (!kept.ok() && !absl::IsResourceExhausted(kept)) around_.disk.exit(kept);
      });
}

// None of this needs a blocking thread, since a disk that hangs may have taken them all.
void Store::CheckFitness(Instant now, bool again) {
  const bool was_fit = around_.beats->own_disk().fit();
  if (again) {
    if (number_ != 0) fitness_.SetMap(WatchedNodesOf(wanted_, number_, around_.cluster), number_);
    if (fitness_.CheckReads()) health_.ReadsHang();
    const auto counts_of = [this](uint32_t node) {
      const std::optional<Directory::Holder> holder = around_.cluster.Find(NodeName(node));
      return holder.has_value() ? around_.transport.CountsOf(holder->node.address) : std::nullopt;
    };
    fitness_.CheckLanes(counts_of, now);
  }
  const std::set<uint32_t> unreachable = fitness_.CheckLinks(now);
  health_.LookAtLinks(unreachable);
  health_.LookAtStuckLanes(fitness_.peers_with_stuck_lanes());
  if (std::exchange(cut_off_, !unreachable.empty()) || cut_off_) {
    std::set<std::string> names;
    for (const uint32_t node : unreachable) names.insert(around_.routes.NodeNameOf(MakeReplicaId(node, 0)));
    around_.cut_off(std::move(names));
  }
  // Resting leaders hand over, too.
  if (was_fit == around_.beats->own_disk().fit()) return;
  for (const auto& [shard, replica] : replicas_) replica.Tell(RaftTick{});
}

void Store::Handle(RaftFrameIn in, Context& context) {
  lost_peers_.erase(in.peer);
  auto content = DecodeRaftFrame(around_.cluster.self().cluster_id, in.frame);
  if (!content.ok()) {
    LOG_EVERY_N(WARNING, 1000) << "malformed Raft frame from " << in.peer << ": " << content.status().message();
    return;
  }
  around_.clock->AtLeast(content->clock, context.Now());
  const DiskRoom room = around_.beats->own_disk().room;
  const bool too_much = around_.disk.writer.queued_bytes() > around_.budget.queued_log_bytes;
  for (auto& [shard, of_shard] : content->messages) {
    // There may be no copy here (yet). Whoever wrote learns nothing from that, and tries again.
    const auto replica = replicas_.find(shard);
    // Where a quorum has lost files, the leader rejects all writes. But a new leader must commit an entry before it
    // serves reads, which a backup needs.
    if (too_much ||
        (room == DiskRoom::kLost && QuorumHasFiles(wanted_, shard, number_, *around_.beats, context.Now()))) {
      std::erase_if(of_shard.messages, [](const auto& message) { return !message.entries.empty(); });
    }
    of_shard.charge = in.charge;
    if (replica != replicas_.end()) {
      replica->second.Tell(std::move(of_shard));
    } else if (const auto child = early_messages_.find(shard); child != early_messages_.end()) {
      child->second.Add(std::move(of_shard));
    }
  }
}

void Store::Handle(PeerLost lost, Context&) {
  lost_peers_.insert(lost.peer);
  KeepReplicaHolders(lost_peers_, wanted_, around_.cluster);
  for (const ClusterMap::Node& node : wanted_.nodes) {
    const std::optional<Directory::Holder> holder = around_.cluster.Find(NodeName(node.number));
    if (!holder.has_value() || holder->node.address != lost.peer) continue;
    around_.beats->Lost(node.number);
    around_.terms->OnLost(node.number);
    for (const auto& [shard, replica] : replicas_) replica.Tell(NodeGone{node.number});
  }
}

void Store::Handle(CarryOutMap wanted, Context& context) {
  // FollowMap would create a second replica in place of one that is held back.
  StartReplicasOnDisk(context);
  if (holds_replicas_) return;
  wanted_ = std::move(wanted.map);
  map_facts_->cluster_version = wanted_.version;
  map_facts_->replicated = IsReplicated(wanted_);
  *paces_catch_up_ = !wanted_.unpaced_catch_up;
  const ClusterMap::Node* self = wanted_.Find(around_.cluster.self().id);
  if (self == nullptr) return;
  TakeNumber(self->number, context);
  beat_sender_.Tell(BeatTo{.self = self->number, .others = HeartbeatReceiversOf(wanted_, *self)});
  fitness_.SetMap(WatchedNodesOf(wanted_, self->number, around_.cluster), self->number);
  FollowMap(context);
  for (const auto& [shard, replica] : replicas_) TellWanted(shard);
}

void Store::FollowMap(Context& context) {
  const LocalPlan plan = PlanLocalReplicas(wanted_, number_, on_disk_, around_.disk.logs.Tombstones());
  for (const auto& [shard, id] : plan.create) {
    // A sealed parent here is about to divide, which spares the snapshot. Any other gives up its copy.
    if (reservations_.Prepares(shard) || !changing_.insert(shard).second) continue;
    const CreateReplica create{shard, id, IsChild(wanted_, shard)};
    context.Then(provisioner_.Ask(create, kProvisionTimeout),
                 [this, context, create](const absl::Status& made) mutable {
                   if (!made.ok()) return;
                   changing_.erase(create.shard);
                   Spawn(create.shard, create.id, context);
                   // The map may have changed meanwhile.
                   const ClusterMap::Group* const group = wanted_.GroupFor(create.shard);
                   if (group != nullptr && group->ReplicaOn(number_) != create.id) FollowMap(context);
                 });
  }
  moved_away_.clear();
  for (const ShardId shard : plan.erase) {
    const ClusterMap::Node* const self = wanted_.Find(number_);
    const bool may_stay =
        self != nullptr && self->Stores() && wanted_.groups.at(shard).ReplicaOn(number_) == raft::kNobody;
    if (may_stay) moved_away_.insert(shard);
    may_stay ? EraseUnlessInUse(shard, context) : StopAndErase(shard, context);
  }
}

// Open scans and backups go on in a replica that has moved or split.
void Store::EraseUnlessInUse(ShardId shard, Context& context) {
  const auto replica = replicas_.find(shard);
  if (replica == replicas_.end()) return;
  context.Then(replica->second.Ask(IsReplicaInUse{}, kInUseTimeout),
               [this, context, shard, asked = replica->second.id()](const absl::StatusOr<bool>& in_use) mutable {
                 const bool same = replicas_.contains(shard) && replicas_.at(shard).id() == asked;
                 if (same && !in_use.value_or(true)) StopAndErase(shard, context);
               });
}

void Store::StopAndErase(ShardId shard, Context& context) {
  if (!changing_.insert(shard).second) return;
  const Address<Replica> replica = std::move(replicas_.extract(shard).mapped());
  stopping_[replica.id()] = shard;
  context.Watch(replica);
  replica.Stop();
}

void Store::Handle(const Terminated& terminated, Context& context) {
  const ShardId shard = stopping_.extract(terminated.id).mapped();
  around_.routes.SetLeader(shard, raft::kNobody, raft::Term());
  if (shard == kMapShard) *around_.leads_map = false;
  shard_clocks_.Forget(shard);
  context.Then(provisioner_.Ask(EraseReplica{shard}, kProvisionTimeout), [this, context,
                                                                          shard](const absl::Status& erased) mutable {
    if (!erased.ok()) return;
    on_disk_.erase(shard);
    changing_.erase(shard);
    around_.cluster.health().events().Add(
        {NodeEvent::Kind::kPlacement, ReplicaName(shard, around_.cluster.self().name),
         absl::StrCat("is erased, since its shard has ", around_.routes.HasSplit(shard) ? "split" : "moved")});
    FollowMap(context);
  });
}

void Store::TellWanted(ShardId shard) {
  const auto group = wanted_.groups.find(shard);
  const split::SplitOrder order = SplitOrderOf(wanted_, shard);
  if (order == split::SplitOrder::kPublished) replicas_.at(shard).Tell(WantedCopies{.split_order = order});
  // Until a child is published, it keeps the members of the seal.
  if (group == wanted_.groups.end()) return;
  WantedCopies wanted{group->second.target, group->second.leader, group->second.epoch, {}, order};
  wanted.standby = group->second.standby;
  if (order != split::SplitOrder::kNone) wanted.split_attempt = wanted_.split_attempt;
  for (const raft::ReplicaId replica : group->second.Replicas()) {
    if (wanted_.Find(NodeOf(replica))->state != ClusterMap::NodeState::kActive) wanted.drained.push_back(replica);
  }
  replicas_.at(shard).Tell(std::move(wanted));
}

void Store::Handle(GetOwnProblems, Reply<std::vector<Problem>> reply, Context&) {
  std::vector<Problem> own;
  for (auto& [subject, problem] : around_.cluster.health().Problems()) {
    if (problem.own) own.push_back(std::move(problem));
  }
  reply(std::move(own));
}

// Reading all files may take longer than a caller waits. Whoever asks again joins in, or gets the fresh answer.
void Store::Handle(CheckFiles, Reply<void> reply, Context& context) {
  if (files_checked_.has_value() && context.Now() - files_checked_->second < kCheckLasts) {
    return reply(files_checked_->first);
  }
  if (waiting_for_check_.size() >= kMostWhoCheck) {
    return reply(absl::ResourceExhaustedError("too many wait for the files to be read; ask again in a moment"));
  }
  waiting_for_check_.push_back(std::move(reply));
  if (waiting_for_check_.size() > 1) return;
  context.RunInBackground(
      [disk = around_.disk] {
        absl::Status checked = disk.logs.CheckFiles();
        return checked.ok() ? disk.states.CheckFiles() : checked;
      },
      [this, context](const absl::Status& checked) mutable {
        if (absl::IsDataLoss(checked)) health_.Failed(checked);
        if (checked.ok() || absl::IsDataLoss(checked)) files_checked_ = {checked, context.Now()};
        for (Reply<void>& reply : std::exchange(waiting_for_check_, {})) reply(checked);
      });
}

void Store::Handle(const GetStorageStats& request, Reply<StateStats> reply, Context& context) {
  std::vector<Reply<StateStats>>& callers = waiting_for_stats_[request.shards];
  callers.push_back(std::move(reply));
  if (callers.size() > 1) return;
  std::vector<StateId> counted;
  for (const auto& [shard, copy] : around_.disk.logs.Copies()) {
    const bool live = shard != kMapShard && !around_.routes.HasSplit(shard);
    if (request.shards.empty() ? live : request.shards.contains(shard)) counted.push_back(copy.state);
  }
  auto count = [&states = around_.disk.states, count_keyspace_keys = around_.count_keyspace_keys, counted] {
    absl::StatusOr<StateStats> stats = states.Stats(counted);
    if (stats.ok() && count_keyspace_keys) stats->keyspace_keys = count_keyspace_keys(states, counted);
    return stats;
  };
  context.RunBlocking(std::move(count), [this, shards = request.shards](absl::StatusOr<StateStats> stats) {
    if (absl::IsDataLoss(stats.status())) health_.Failed(stats.status());
    const auto waiting = waiting_for_stats_.extract(shards);
    for (Reply<StateStats>& caller : waiting.mapped()) caller(stats);
  });
}

void Store::Handle(ScanShards scan, Reply<ShardScans> reply, Context& context) {
  std::vector<std::pair<ShardId, Address<Replica>>> replicas;
  for (const ShardId shard : scan.shards) {
    if (const auto here = replicas_.find(shard); here != replicas_.end()) replicas.emplace_back(*here);
  }
  Future<ShardScans> scans = ScanReplicas(context.system().executor(), around_.disk.states, around_.routes.shard_map(),
                                          replicas, std::move(scan));
  // A background thread has a low priority, so it must not hold the locks of a connection.
  context.Then(std::move(scans), std::move(reply));
}

void RaftInbox::OnLost(const std::string& peer, Lane lane, const FrameLoss&) {
  if (lane == Lane::kRaft) store_.Tell(PeerLost{peer});
}

void RaftInbox::OnFrame(const std::string& peer, Lane lane, std::string frame) {
  if (lane == Lane::kBeats) {
    const Beats::Leaders leaders = beats_->Take(cluster_.self().cluster_id, frame, cluster_.system().executor().Now());
    return routes_.SetLedBy(leaders.node, leaders.shards);
  }
  if (IsTermFrame(frame)) return terms_->OnFrame(peer, frame);
  const size_t bytes = frame.size();
  if (waiting_->fetch_add(bytes) > max_waiting_bytes_) {
    waiting_->fetch_sub(bytes);
    return;
  }
  std::shared_ptr<void> charge(nullptr, [waiting = waiting_, bytes](void*) { waiting->fetch_sub(bytes); });
  store_.Tell(RaftFrameIn{peer, std::move(frame), std::move(charge)});
}

}  // namespace troupe
