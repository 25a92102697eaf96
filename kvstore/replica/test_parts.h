// A fixture for the parts of a replica: a Raft core whose two peers the test plays, stores in memory, and a context
// that runs asynchronous work only when the test says so.
#ifndef TROUPE_KVSTORE_REPLICA_TEST_PARTS_H_
#define TROUPE_KVSTORE_REPLICA_TEST_PARTS_H_

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "actor/executor/deterministic_executor.h"
#include "gtest/gtest.h"
#include "kvstore/replica/leadership/peer_tracker.h"
#include "kvstore/replica/state_machine.h"
#include "kvstore/storage/buffered_state_store.h"
#include "kvstore/storage/memory/memory_log_store.h"
#include "kvstore/storage/memory/memory_state_store.h"

namespace troupe::replica {

struct FakeContext {
  Instant Now() const { return *now; }
  template <typename Work, typename F>
  void RunBlocking(Work work, F callback) {
    tasks->emplace_back([work = std::move(work), callback = std::move(callback)]() mutable { callback(work()); });
  }
  template <typename Work, typename F>
  void RunInBackground(Work work, F callback) {
    RunBlocking(std::move(work), std::move(callback));
  }
  template <typename R, typename F>
  void Then(Future<R> future, F callback) {
    std::move(future).Then([tasks = tasks, callback = std::move(callback)](Outcome<R> outcome) mutable {
      tasks->emplace_back([callback = std::move(callback), outcome]() mutable { callback(outcome); });
    });
  }

  const Instant* now;
  std::deque<absl::AnyInvocable<void()>>* tasks;
};

// Receives a reply.
template <typename R>
class Caller {
 public:
  Reply<R> reply() {
    auto [future, reply] = MakeFuture<R>();
    std::move(future).Then([result = result_](Outcome<R> outcome) { *result = std::move(outcome); });
    return std::move(reply);
  }
  bool waiting() const { return !result_->has_value(); }
  absl::StatusCode code() const { return result_->value().status().code(); }
  const R& value() const { return result_->value().value(); }

 private:
  std::shared_ptr<std::optional<Outcome<R>>> result_ = std::make_shared<std::optional<Outcome<R>>>();
};

class ReplicaPartsTest : public testing::Test {
 protected:
  static constexpr ShardId kId = 7;
  static constexpr SlotRange kRange{0, kSlots - 1};
  static raft::ReplicaId Id(uint32_t node) { return MakeReplicaId(node, 1); }
  static raft::LogPoint At(uint64_t index) {
    return {raft::LogIndex(index), raft::Term(index == 0 ? 0 : 1), {.voters = {Id(1), Id(2), Id(3)}}};
  }

  void SetUp() override {
    const LogWrite begin{.shard = kId,
                         .begin = Copy{Id(1), StateId(1), At(0)},
                         .hard_state = raft::HardState(),
                         .take_state = StateId(1)};
    ASSERT_TRUE(logs_.Write({&begin}, /*sync=*/true).ok());
    ASSERT_TRUE(state_.Open(StateId(1), {.point = At(0)}, {}).ok());
  }

  // Terms that the message does not set are the current one.
  void Receive(uint32_t node, raft::Message message) {
    message.from = Id(node);
    message.to = Id(1);
    if (message.term == raft::Term()) message.term = raft_.term();
    peers_.OnMessage(message);
    raft_.Step(message);
    Pump();
  }
  void Pump() {
    while (raft_.HasReady()) {
      raft::Ready ready = raft_.TakeReady();
      on_ready_(ready);
      state_.Enqueue(ready.apply);
      raft_.Persisted(ready.ack);
    }
  }
  void Elect() {
    raft_.Campaign();
    Receive(2, {.kind = raft::MessageKind::kPreVoteReply, .term = raft_.term() + 1, .ok = true});
    Receive(2, {.kind = raft::MessageKind::kVoteReply, .ok = true});
    ASSERT_EQ(raft_.role(), raft::Role::kLeader);
  }
  void Acknowledge(uint32_t node) {
    Pump();
    Receive(node, {.kind = raft::MessageKind::kAppendReply, .index = raft_.log().last_index(), .ok = true});
  }
  // Both peers acknowledge the whole log, which is then applied.
  std::vector<EntryBatch> CommitAndApply() {
    Acknowledge(2);
    Acknowledge(3);
    std::vector<EntryBatch> batches;
    while (std::optional<EntryBatch> batch = state_.ApplyNext(raft_, /*urgent=*/true).batch) {
      raft_.Applied(state_.applied_index());
      batches.push_back(*std::move(batch));
    }
    return batches;
  }
  void Lead() {
    Elect();
    CommitAndApply();
  }
  static std::string Encode(WriteKey write, uint64_t clock = 0) {
    const WriteKeys request = OneWrite(std::move(write));
    return EncodeCommand(clock, {&request});
  }
  std::vector<EntryBatch> Commit(std::string command) {
    EXPECT_EQ(raft_.Propose(std::move(command)).refusal, raft::Refusal::kNone);
    return CommitAndApply();
  }
  std::optional<Record> Stored(const std::string& key) {
    return states_.Read(state_.id(), {key}, StateStore::ReadFrom::kDisk).value().records.at(0);
  }
  void RunTasks() {
    for (; !tasks_.empty(); tasks_.pop_front()) tasks_.front()();
  }

  Instant now_ = Instant::FromNanos(1) + absl::Seconds(100);
  std::deque<absl::AnyInvocable<void()>> tasks_;
  FakeContext context_{&now_, &tasks_};
  Simulator simulator_{1};
  DeterministicExecutor executor_{simulator_, 1, {}};
  MemoryLogStore logs_{std::make_shared<MemoryLogDisk>()};
  const std::shared_ptr<MemoryStateDisk> state_disk_ = std::make_shared<MemoryStateDisk>();
  BufferedStateStore states_{std::make_unique<MemoryStateStore>(state_disk_)};
  LogWriter writer_{logs_, executor_, [this](auto round) { tasks_.push_back(std::move(round)); },
                    [](const absl::Status& reason) { ADD_FAILURE() << reason; }};
  ReplicaHost host_{.disk = {logs_, writer_, states_, writer_.exit()}};
  raft::Raft raft_{{.id = Id(1)}, {.start = At(0)}};
  ShardStateMachine state_{kId, {0, kSlots - 1}, host_};
  PeerTracker peers_{/*shard=*/0, host_};
  std::function<void(raft::Ready&)> on_ready_ = [](raft::Ready&) {};
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_TEST_PARTS_H_
