#include "kvstore/store/shard_wire.h"

#include "kvstore/replica/replica.h"
#include "kvstore/store/content_wire.h"
#include "kvstore/store/key_wire.h"
#include "kvstore/store/record_wire.h"
#include "kvstore/store/scan_wire.h"
#include "kvstore/store/store.h"
#include "kvstore/store/store_wire.h"
#include "troupe/internal/v1/shard.pb.h"

namespace troupe {

template <>
struct WireFormat<GetShardState> {
  using Proto = internal::v1::ShardGetState;
  static constexpr std::string_view kName = "kv.GetShardState";
  static Proto ToProto(GetShardState) { return {}; }
  static absl::StatusOr<GetShardState> FromProto(Proto) { return GetShardState{}; }
};

template <>
struct WireFormat<ShardState> {
  using Proto = internal::v1::ShardStateReport;
  static Proto ToProto(ShardState state) {
    Proto out;
    out.set_shard(state.shard);
    out.set_revision(state.revision);
    out.set_leader(state.leader);
    out.set_term(state.term);
    out.set_reads(state.reads);
    out.set_settled_epoch(state.settled_epoch);
    out.set_intents(state.intents);
    out.set_lock_waiters(state.lock_waiters);
    out.set_oldest_intent_ms(state.oldest_intent_ms);
    out.set_oldest_intent_home(state.oldest_intent_home);
    out.set_split_copied_bytes(state.split_copied_bytes);
    out.set_split_attempt(state.split_attempt);
    if (state.backup.has_value()) {
      out.mutable_backup()->set_age_ms(state.backup->age_ms);
      out.mutable_backup()->set_interval_ms(state.backup->interval_ms);
      out.mutable_backup()->set_has_point(state.backup->has_point);
    }
    for (const CopyState& copy : state.copies) {
      Proto::Copy& to = *out.add_copies();
      to.set_node(copy.node);
      to.set_voter(copy.voter);
      to.set_in_sync(copy.in_sync);
      to.set_needs_snapshot(copy.needs_snapshot);
      to.set_ready(copy.ready);
      to.set_entries_behind(copy.entries_behind);
      to.set_split(static_cast<uint32_t>(copy.split));
    }
    return out;
  }
  static absl::StatusOr<ShardState> FromProto(const Proto& proto) {
    absl::StatusOr<ShardId> shard = shard_wire::ShardFromProto(proto.shard());
    if (!shard.ok()) return shard.status();
    ShardState state{.shard = *shard, .revision = proto.revision(), .leader = proto.leader()};
    state.term = proto.term();
    state.reads = proto.reads();
    state.settled_epoch = proto.settled_epoch();
    state.intents = proto.intents();
    state.lock_waiters = proto.lock_waiters();
    state.oldest_intent_ms = proto.oldest_intent_ms();
    state.oldest_intent_home = static_cast<ShardId>(proto.oldest_intent_home());
    state.split_copied_bytes = proto.split_copied_bytes();
    state.split_attempt = proto.split_attempt();
    if (const Proto::Backup& backup = proto.backup(); proto.has_backup()) {
      state.backup = {backup.age_ms(), backup.interval_ms(), backup.has_point()};
    }
    for (const Proto::Copy& copy : proto.copies()) {
      state.copies.push_back({.node = copy.node(),
                              .voter = copy.voter(),
                              .in_sync = copy.in_sync(),
                              .needs_snapshot = copy.needs_snapshot(),
                              .ready = copy.ready(),
                              .entries_behind = copy.entries_behind(),
                              .split = split::ToCopyStatus(copy.split())});
    }
    return state;
  }
};

template <>
struct WireFormat<ListenerCall> {
  using Proto = internal::v1::ShardListenerCall;
  static constexpr std::string_view kName = "kv.ListenerCall";
  static Proto ToProto(ListenerCall call) {
    Proto out;
    out.set_payload(std::move(call.payload));
    out.set_writes(call.writes);
    return out;
  }
  static absl::StatusOr<ListenerCall> FromProto(Proto proto) {
    return ListenerCall{std::move(*proto.mutable_payload()), proto.writes()};
  }
};

template <>
struct WireFormat<ListenerAnswer> {
  using Proto = internal::v1::ShardListenerAnswer;
  static Proto ToProto(ListenerAnswer answer) {
    Proto out;
    out.set_payload(std::move(answer.payload));
    return out;
  }
  static absl::StatusOr<ListenerAnswer> FromProto(Proto proto) {
    return ListenerAnswer{std::move(*proto.mutable_payload())};
  }
};

void ExposeStore(Cluster& cluster) {
  cluster.Expose<Replica, ReadKey, WriteKeys, ScanShard, GetShardState, MarkContent, GetContent, Distrust,
                 ReadBucketPart, ReadChanges, BarrierStep, ReadKeyBatch, ListenerCall, TrackChanges>();
  cluster.Expose<Store, GetStorageStats, GetOwnProblems, CheckFiles, ScanShards>();
}

}  // namespace troupe
