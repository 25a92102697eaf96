// A node's disk whose power fails at any moment: what was called durable is there afterwards, each state is that of its
// log, and nothing is left over.
//
// The test does with the two stores what a replica does, without Raft: entry i writes the value i under one of five
// keys, so that the content after any entry is known. Each seed chooses what is done, and the operation of the file
// system, or the gap between two steps, at which the power fails. TROUPE_SEED=N runs one seed, TROUPE_SEEDS=N many.
#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "actor/base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kvstore/storage/restore.h"
#include "kvstore/storage/rocksdb/rocksdb_log_store.h"
#include "kvstore/storage/rocksdb/rocksdb_state_store.h"
#include "kvstore/storage/testing/forgetful_file_system.h"
#include "tools/test_seeds.h"

namespace troupe {
namespace {

using raft::LogIndex;
using raft::Term;

constexpr int kShards = 3;
constexpr int kKeys = 5;
constexpr int kLives = 3;  // how often the power fails in one seed
// A sanitizer, which is slow, looks for other mistakes.
#if defined(__SANITIZE_ADDRESS__)
constexpr uint64_t kSeeds = 50;
#else
constexpr uint64_t kSeeds = 300;
#endif

// The places at which the power may fail: in the gap between two steps, or while the disk works on one.
constexpr const char* kPlaces[] = {"before the founding",
                                   "the founding, at a sync",
                                   "before a write to the log",
                                   "a write to the log, at a sync",
                                   "after the sync, before anyone is told",
                                   "before a batch of the state",
                                   "after a batch of the state",
                                   "a flush",
                                   "after a flush, before the log is cut",
                                   "after the log was cut",
                                   "after a number was taken for a snapshot",
                                   "after a piece of a snapshot",
                                   "after the last piece, before the flush",
                                   "the flush of a snapshot",
                                   "after the flush, before the record",
                                   "the record of a snapshot, at a sync",
                                   "after the record, before the old state is dropped",
                                   "after the old state was dropped"};

std::string KeyOf(uint64_t index) { return absl::StrCat("key", index % kKeys); }

AppliedPoint PointAt(uint64_t index) { return {{LogIndex(index), Term(1), {.voters = {raft::ReplicaId(1)}}}, index}; }

std::vector<KeyWrite> WritesOf(uint64_t first, uint64_t last) {
  std::vector<KeyWrite> writes;
  for (uint64_t index = first; index <= last; ++index) writes.push_back({KeyOf(index), std::to_string(index), index});
  return writes;
}

// What a shard was told about its disk.
struct Shard {
  // The log ends between these two; they are equal once the last write was called durable.
  uint64_t durable = 0;
  uint64_t tried = 0;
  uint64_t term = 1;  // the newest term that was called durable
  uint64_t applied = 0;
  StateId state;
  uint64_t start = 0;
};

class Machine {
 public:
  // The power fails at a random moment; or when `place` has been reached a few times, if it is given.
  explicit Machine(uint64_t seed, std::string place = "")
      : place_(std::move(place)), random_(Random(seed).Split("recovery")) {}

  // Whether the power has failed at the place that was asked for.
  bool reached() const { return reached_; }

  // Uses the disk until the power fails, and starts again.
  void Live() {
    // Early moments are as likely as late ones.
    const uint64_t most = uint64_t{1} << random_.Below(place_.empty() ? 11 : 3);
    cut_in_ = 1 + static_cast<int64_t>(random_.Below(most));
    disk_->SetHook([this](ForgetfulFileSystem::Operation operation, const std::string&) {
      Count(operation == ForgetfulFileSystem::Operation::kSync ? ", at a sync" : "");
      return rocksdb::IOStatus::OK();
    });
    // Some lives end by a stop.
    bool all_went_well = Open();
    for (uint64_t steps = random_.Below(200); steps > 0 && all_went_well; --steps) all_went_well = Found() && Step();
    EXPECT_TRUE(all_went_well || cut_in_ <= 0) << "a step failed while the power was on, at: " << where_.load();
    disk_->CutPower();
    states_.reset();
    logs_.reset();
    disk_ = disk_->AfterCrash(random_);
    Check();
  }

 private:
  // Lets the power fail when its moment has come.
  void Count(const char* how) {
    if (!place_.empty() && place_ != absl::StrCat(where_.load(), how) && place_ != where_.load()) return;
    if (--cut_in_ != 0) return;
    reached_ = true;
    disk_->CutPower();
  }
  // A moment between two steps. Returns false if the power fails in it: the process is gone then.
  bool Gap(const char* where) {
    where_ = where;
    Count("");
    return cut_in_ > 0;
  }

  bool Failed(const absl::Status& why) {
    error_ = why.ToString();
    return false;
  }

  bool Open() {
    where_ = "opening";
    env_ = MachineWith(disk_);
    auto logs = RocksDbLogStore::Open("/log", env_.get());
    if (!logs.ok()) return Failed(logs.status());
    logs_ = *std::move(logs);
    auto states = RocksDbStateStore::Open("/state", env_.get());
    if (!states.ok()) return Failed(states.status());
    states_ = *std::move(states);
    return DropOrphans(*logs_, *states_).ok();
  }

  bool Write(const LogWrite& write, bool sync) { return logs_->Write({&write}, sync).ok(); }

  // Makes the copies of all shards in one batch, unless they are there.
  bool Found() {
    if (founded_) return true;
    if (!Gap("before the founding")) return false;
    where_ = "the founding";
    std::vector<LogWrite> writes;
    std::vector<const LogWrite*> pointers;
    for (int shard = 0; shard < kShards; ++shard) {
      writes.push_back({.shard = static_cast<ShardId>(shard),
                        .begin = Copy{raft::ReplicaId(1), StateId(shard + 1), {}},
                        .hard_state = raft::HardState{Term(1)},
                        .take_state = StateId(shard + 1)});
    }
    for (const LogWrite& write : writes) pointers.push_back(&write);
    if (!logs_->Write(pointers, /*sync=*/true).ok()) return false;
    for (int shard = 0; shard < kShards; ++shard) shards_[shard].state = StateId(shard + 1);
    return founded_ = true;
  }

  bool Step() {
    Shard& shard = shards_[random_.Below(kShards)];
    const ShardId id = static_cast<ShardId>(&shard - shards_);
    switch (random_.Below(10)) {
      case 0:
        return Flush();
      case 1:
      case 2:
        return Compact(id, shard);
      case 3:
        return Install(id, shard);
      case 4:
      case 5:
        return Apply(shard);
      default:
        return Append(id, shard);
    }
  }

  bool Append(ShardId id, Shard& shard) {
    if (!Gap("before a write to the log")) return false;
    where_ = "a write to the log";
    // A new leader may replace what is not applied yet.
    const bool replaces = shard.applied < shard.durable && random_.Below(4) == 0;
    const uint64_t first = replaces ? shard.applied + 1 : shard.durable + 1;
    const uint64_t last = first + random_.Below(4);
    const uint64_t term = shard.term + 1;
    LogWrite write{.shard = id, .hard_state = raft::HardState{Term(term)}};
    for (uint64_t index = first; index <= last; ++index) {
      write.append.push_back(std::make_shared<raft::Entry>(
          raft::Entry{.index = LogIndex(index), .term = Term(term), .data = std::to_string(index)}));
    }
    std::tie(shard.durable, shard.tried) = std::minmax({shard.durable, last});
    if (!Write(write, /*sync=*/true)) return false;
    shard.durable = shard.tried = last;
    shard.term = term;
    return Gap("after the sync, before anyone is told");
  }

  bool Apply(Shard& shard) {
    if (shard.applied == shard.durable) return true;
    if (!Gap("before a batch of the state")) return false;
    const uint64_t last = shard.applied + 1 + random_.Below(shard.durable - shard.applied);
    if (!states_->Apply(shard.state, {.writes = WritesOf(shard.applied + 1, last), .applied = PointAt(last)}).ok())
      return false;
    shard.applied = last;
    return Gap("after a batch of the state");
  }

  bool Flush() {
    where_ = "a flush";
    return states_->Flush().ok();
  }

  bool Compact(ShardId id, Shard& shard) {
    const auto flushed = states_->Flushed(shard.state);
    if (!flushed.ok()) return false;
    if (!flushed->has_value() || (**flushed).point.index.value() <= shard.start) return true;
    if (!Gap("after a flush, before the log is cut")) return false;
    if (!Write({.shard = id, .compact = (**flushed).point}, /*sync=*/false)) return false;
    shard.start = (**flushed).point.index.value();
    return Gap("after the log was cut");
  }

  // Fetches a snapshot that is ahead of the log, in pieces.
  bool Install(ShardId id, Shard& shard) {
    const StateId state = logs_->highest_state() + 1;
    if (!Write({.shard = id, .take_state = state}, /*sync=*/true)) return false;
    if (!Gap("after a number was taken for a snapshot")) return false;
    const uint64_t last = shard.tried + 1 + random_.Below(9);
    for (uint64_t index = last < kKeys ? 1 : last - kKeys + 1; index <= last; ++index) {
      if (!states_->Apply(state, {.writes = WritesOf(index, index)}).ok()) return false;
      if (!Gap("after a piece of a snapshot")) return false;
    }
    if (!states_->Apply(state, {.applied = PointAt(last)}).ok()) return false;
    if (!Gap("after the last piece, before the flush")) return false;
    where_ = "the flush of a snapshot";
    if (!states_->Flush().ok()) return false;
    if (!Gap("after the flush, before the record")) return false;
    where_ = "the record of a snapshot";
    shard.tried = last;
    if (!Write({.shard = id,
                .begin = Copy{raft::ReplicaId(1), state, PointAt(last).point},
                .hard_state = raft::HardState{Term(shard.term)}},
               /*sync=*/true)) {
      return false;
    }
    const StateId replaced = std::exchange(shard.state, state);
    shard.durable = shard.applied = shard.start = last;
    if (!Gap("after the record, before the old state is dropped")) return false;
    if (!states_->Drop(replaced).ok()) return false;
    return Gap("after the old state was dropped");
  }

  // Starts again, with the power on, and compares.
  void Check() {
    ASSERT_TRUE(Open()) << error_;
    founded_ = !logs_->Copies().empty();
    if (!founded_) {
      for (const Shard& shard : shards_) ASSERT_EQ(shard.durable, 0);
    }
    std::vector<StateId> owned;
    for (int id = 0; founded_ && id < kShards; ++id) {
      const absl::StatusOr<RestoredCopy> restored = Restore(static_cast<ShardId>(id), *logs_, *states_);
      ASSERT_TRUE(restored.ok()) << restored.status();
      const uint64_t last = restored->raft.start.index.value() + restored->raft.entries.size();
      EXPECT_GE(last, shards_[id].durable) << "a durable entry is gone";
      EXPECT_LE(last, shards_[id].tried);
      const uint64_t term = restored->raft.hard_state.term.value();
      EXPECT_GE(term, shards_[id].term) << "a promise is forgotten";
      EXPECT_TRUE(std::is_sorted(restored->raft.entries.begin(), restored->raft.entries.end(),
                                 [](const auto& a, const auto& b) { return a->term < b->term; }));
      const uint64_t applied = restored->applied.point.index.value();
      ASSERT_TRUE(
          states_->Apply(restored->copy.state, {.writes = WritesOf(applied + 1, last), .applied = PointAt(last)}).ok());
      CheckContent(restored->copy.state, last);
      owned.push_back(restored->copy.state);
      shards_[id] = {last, last, term, last, restored->copy.state, restored->raft.start.index.value()};
    }
    ASSERT_TRUE(states_->Flush().ok());
    // A fetch that was cut off may go on.
    for (const auto& [shard, state] : logs_->Unfinished()) owned.push_back(state);
    std::sort(owned.begin(), owned.end());
    const auto present = states_->States();
    ASSERT_TRUE(present.ok());
    EXPECT_TRUE(std::includes(owned.begin(), owned.end(), present->begin(), present->end())) << "a state is left over";
    states_.reset();
    logs_.reset();
  }

  void CheckContent(StateId state, uint64_t last) {
    for (int key = 0; key < kKeys; ++key) {
      uint64_t want = last;
      while (want > 0 && KeyOf(want) != KeyOf(static_cast<uint64_t>(key))) --want;
      const auto reading = states_->Read(state, {KeyOf(static_cast<uint64_t>(key))}, StateStore::ReadFrom::kDisk);
      ASSERT_TRUE(reading.ok()) << reading.status();
      const std::optional<Record>& record = reading->records.front();
      EXPECT_EQ(record.has_value() ? record->value : "0", std::to_string(want)) << "after entry " << last;
    }
  }

  const std::string place_;
  Random random_;
  std::shared_ptr<ForgetfulFileSystem> disk_ = std::make_shared<ForgetfulFileSystem>();
  std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<RocksDbLogStore> logs_;
  std::unique_ptr<RocksDbStateStore> states_;

  std::atomic<int64_t> cut_in_ = 0;  // the power fails after so many operations of the file system and gaps
  std::atomic<bool> reached_ = false;
  std::string error_;  // why the stores did not open
  std::atomic<const char*> where_ = "";
  bool founded_ = false;
  Shard shards_[kShards];
};

TEST(RecoveryTest, WhatWasDurableIsThereAfterAPowerFailureAtAnyMoment) {
  const std::vector<uint64_t> seeds = SeedsToRun(kSeeds);
  for (const uint64_t seed : seeds) {
    Machine machine(seed);
    for (int life = 0; life < kLives; ++life) machine.Live();
    ASSERT_FALSE(HasFailure()) << ReplayCommand(seed);
  }
}

TEST(RecoveryTest, ThePowerMayFailInEachGap) {
  for (const char* place : kPlaces) {
    bool reached = false;
    for (uint64_t seed = 1; seed <= 3; ++seed) {
      Machine machine(seed, place);
      for (int life = 0; life < kLives; ++life) machine.Live();
      ASSERT_FALSE(HasFailure()) << "seed " << seed << ", the power failed at: " << place;
      reached |= machine.reached();
    }
    EXPECT_TRUE(reached) << "the power never failed at: " << place;
  }
}

}  // namespace
}  // namespace troupe
