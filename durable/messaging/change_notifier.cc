#include "durable/messaging/change_notifier.h"

#include <algorithm>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "durable/actors/reserved_types.h"
#include "durable/actors/virtual_runtime.h"
#include "durable/messaging/topic_actor.h"

namespace troupe {
namespace {

constexpr Duration kNotifierTickInterval = absl::Milliseconds(100);
// The shards take turns, which keeps each tick short.
constexpr uint64_t kTicksPerSweep = 20;

bool IsNews(const internal::v1::ProbedVersion& probed, const AwaitNewVersion& await) {
  return probed.version() > await.seen ||
         (await.cursor.has_value() && *await.cursor != CursorOf(probed, await.consumer));
}

}  // namespace

ShardId ChangeNotifier::ShardOf(const std::string& name) const {
  return runtime_.router().ShardOf(absl::StrCat(type_, ":", name));
}

ChangeNotifier::WatchedName* ChangeNotifier::Find(ShardId shard, const std::string& name) {
  const auto watched = shards_.find(shard);
  if (watched == shards_.end()) return nullptr;
  const auto found = watched->second.names.find(name);
  return found == watched->second.names.end() ? nullptr : &found->second;
}

void ChangeNotifier::Handle(AwaitNewVersion await, Reply<void> reply, Context& context) {
  const ShardId shard = ShardOf(await.name);
  if (names_ >= kMaxNames && Find(shard, await.name) == nullptr) {
    return reply(absl::ResourceExhaustedError("too many readers are waiting"));
  }
  if (shards_.empty()) context.After(kNotifierTickInterval, NotifierTick());
  WatchedShard& state = shards_[shard];
  if (state.names.empty()) FollowLeader(shard, context);
  const auto [entry, is_new] = state.names.try_emplace(await.name);
  if (is_new) ++names_;
  auto& [name, watched] = *entry;
  watched.used = true;
  // Either of the two may be out of date.
  if (watched.probed != nullptr && IsNews(*watched.probed, await)) watched.stale = true;
  watched.readers.push_back({std::move(await), std::move(reply)});
  if (state.followed) StartProbe(shard, name, watched, context);
}

RecallProbe::Result ChangeNotifier::Handle(const RecallProbe& recall, Context&) {
  const ShardId shard = ShardOf(recall.name);
  const WatchedName* const watched = Find(shard, recall.name);
  return watched != nullptr && !watched->stale && shards_.at(shard).followed ? watched->probed : nullptr;
}

void ChangeNotifier::Handle(const NoteLocalWrite& write, Context&) {
  WatchedName* const watched = Find(ShardOf(write.name), write.name);
  if (watched == nullptr) return;
  watched->stale = true;
  for (WaitingReader& reader : std::exchange(watched->readers, {})) reader.reply(absl::OkStatus());
}

void ChangeNotifier::Handle(NotifierTick, Context& context) {
  ++ticks_;
  for (auto& [shard, state] : shards_) {
    if ((ticks_ + shard) % kTicksPerSweep == 0) Sweep(state);
    if (routes_.HasSplit(shard)) {
      Retire(state);
      continue;
    }
    FollowLeader(shard, context);
    if (state.followed) continue;
    for (auto& [name, watched] : state.names) Invalidate(shard, name, watched, context);
  }
  std::erase_if(shards_, [](const auto& entry) { return entry.second.names.empty(); });
  if (!shards_.empty()) context.After(kNotifierTickInterval, NotifierTick());
}

void ChangeNotifier::FollowLeader(ShardId shard, Context& context) {
  WatchedShard& state = shards_.at(shard);
  const Routes::Leader leader = routes_.LeaderWithTerm(shard);
  if (state.poll != 0 && leader.replica == state.leader.replica && leader.term == state.leader.term) return;
  state.leader = leader;
  state.poll = 0;
  state.followed = false;
  if (leader.replica == raft::kNobody) return;
  const auto log = ChangeLog::Find(runtime_.cluster(), type_, routes_.NodeNameOf(leader.replica));
  if (log.ok()) Poll(shard, *log, /*after=*/0, context);
}

// `log` is the address of one run of its node, so no position is used with another.
void ChangeNotifier::Poll(ShardId shard, const Address<ChangeLog>& log, uint64_t after, Context& context) {
  internal::v1::PollChanges poll;
  poll.set_shard(shard);
  poll.set_after(after);
  shards_.at(shard).poll = ++polls_;
  context.Then(
      log.Ask(std::move(poll), kPollTimeout),
      [this, shard, log, number = polls_, context](const absl::StatusOr<internal::v1::PolledChanges>& changes) mutable {
        const auto found = shards_.find(shard);
        if (found == shards_.end() || found->second.poll != number) return;
        WatchedShard& state = found->second;
        state.poll = 0;
        state.followed = changes.ok();
        if (!changes.ok()) return;
        Poll(shard, log, changes->position(), context);
        if (changes->reset()) {
          for (auto& [name, watched] : state.names) Invalidate(shard, name, watched, context);
        }
        for (const std::string& name : changes->names()) {
          WatchedName* const watched = Find(shard, name);
          if (watched == nullptr) continue;
          // Nearly every commit of a pool is a new version, so a probe would only delay a single watcher's read.
          if (type_ == kStatePoolActorType && watched->readers.size() == 1) {
            std::exchange(watched->readers, {}).front().reply(absl::OkStatus());
          }
          Invalidate(shard, name, *watched, context);
        }
      });
}

void ChangeNotifier::Invalidate(ShardId shard, const std::string& name, WatchedName& watched, Context& context) {
  watched.stale = true;
  StartProbe(shard, name, watched, context);
}

void ChangeNotifier::StartProbe(ShardId shard, const std::string& name, WatchedName& watched, Context& context) {
  const auto waits = [](const WaitingReader& reader) { return reader.reply.awaited(); };
  if (!watched.stale || watched.probing || std::ranges::none_of(watched.readers, waits)) return;
  watched.stale = false;
  watched.probing = true;  // keeps the entry
  watched.probed = nullptr;
  context.Then(probe_(name),
               [this, shard, name, &watched, context](absl::StatusOr<internal::v1::ProbedVersion> probed) mutable {
                 watched.probing = false;
                 for (WaitingReader& reader : watched.readers) {
                   if (!probed.ok() || IsNews(*probed, reader.await)) reader.reply(absl::OkStatus());
                 }
                 std::erase_if(watched.readers, [](const WaitingReader& reader) { return !reader.reply.awaited(); });
                 if (probed.ok()) {
                   watched.probed = std::make_shared<const internal::v1::ProbedVersion>(*std::move(probed));
                 } else {
                   watched.stale = true;
                 }
                 if (shards_.at(shard).followed) StartProbe(shard, name, watched, context);
               });
}

void ChangeNotifier::Retire(WatchedShard& shard) {
  shard.poll = 0;
  shard.followed = false;
  for (auto& [name, watched] : shard.names) {
    for (WaitingReader& reader : std::exchange(watched.readers, {})) reader.reply(absl::OkStatus());
  }
  Sweep(shard);
}

void ChangeNotifier::Sweep(WatchedShard& shard) {
  for (auto entry = shard.names.begin(); entry != shard.names.end();) {
    WatchedName& watched = entry->second;
    const bool was_used = std::exchange(watched.used, !watched.readers.empty());
    std::erase_if(watched.readers, [](const WaitingReader& reader) {
      return !reader.reply.awaited() || (reader.await.keep_waiting && !reader.await.keep_waiting());
    });
    if (was_used || watched.probing) {
      ++entry;
    } else {
      entry = shard.names.erase(entry);
      --names_;
    }
  }
}

}  // namespace troupe
