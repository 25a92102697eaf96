// Serves reads from the state store, and holds the point-in-time views that paged scans and backups continue in.
// Values in memory are read in the actor's turn, bulk reads on a background thread, and the rest on a blocking thread.
//
// `on_error` is called with each storage error, and returns the error for the client.
#ifndef TROUPE_KVSTORE_REPLICA_READS_STATE_READER_H_
#define TROUPE_KVSTORE_REPLICA_READS_STATE_READER_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/replica/commands/content_requests.h"
#include "kvstore/replica/host/read_budget.h"
#include "kvstore/replica/reads/locked_reads.h"
#include "kvstore/replica/reads/read_queue.h"
#include "kvstore/replica/replica_errors.h"
#include "kvstore/replica/shard_capacities.h"
#include "kvstore/replica/state_machine.h"

namespace troupe::replica {

class StateReader {
 public:
  StateReader(ShardId shard, SlotRange slots, const ReplicaHost& host, const ShardStateMachine& state)
      : shard_(shard), slots_(slots), host_(host), state_(state), locked_(shard, state.locks(), host.scale) {}

  // Serves the reads that are ready. Returns false if some are left for a later turn, after ResetBudget.
  template <typename Context, typename OnError>
  bool Serve(ReadQueue& queue, raft::Term term, Context& context, OnError on_error) {
    if (locked_.size() > 0 && !ServeBatch(locked_.TakeUnlocked(), queue, term, context, on_error)) return false;
    while (std::optional<ReadBatch> batch = queue.TakeReady(state_.applied_index())) {
      locked_.TakeFrom(*batch);
      if (!ServeBatch(*std::move(batch), queue, term, context, on_error)) return false;
    }
    return true;
  }

  // Whether a read with this read index has neither entries nor locks to wait for.
  bool IsReadable(const ConfirmRead& read, raft::LogIndex index) const {
    return state_.applied_index() >= index && !locked_.MustWait(read, state_.locks().changes());
  }
  // For callers that read the state themselves. Counts their reads as served.
  ConfirmedState GrantRead(raft::Term term, Instant now, size_t reads = 1) {
    reads_served_ += reads;
    return {state_.id(), host_.shard_clock->Now(now), term, host_.shard_clock};
  }

  // Opens a view and holds it under this ID. The state must be paused.
  template <typename Context, typename OnError>
  void Pin(uint64_t id, Reply<ScanResult> reply, Context& context, OnError on_error) {
    const ScanShard scan{.request = {.max_bytes = 1}, .checks_system_rows = true};
    context.RunBlocking([&states = host_.disk.states, state = state_.id(), slots = slots_,
                         scan] { return RunScan(states, state, nullptr, slots, scan); },
                        [this, context, on_error, id, reply = std::move(reply)](absl::StatusOr<Page> page) mutable {
                          reply(page.ok() ? FinishPin(id, *std::move(page), context.Now()) : on_error(page.status()));
                        });
  }
  void DropView(uint64_t id) { views_.erase(id); }

  template <typename Context, typename OnError>
  void Scan(ScanShard scan, Reply<ScanResult> reply, raft::Term term, Context& context, OnError on_error) {
    std::shared_ptr<StateView> view;
    if (scan.view != 0) {
      const auto held = views_.find(scan.view);
      if (held == views_.end()) {
        return reply(absl::AbortedError("the read snapshot expired; continue with another scan"));
      }
      view = held->second.view;
      if (IsPinned(scan.view)) held->second.since = context.Now();
    }
    ++scans_;
    auto run = [&states = host_.disk.states, state = state_.id(), slots = slots_, view = std::move(view),
                scan]() mutable { return RunScan(states, state, std::move(view), slots, scan); };
    const bool bulk = scan.bulk;
    const size_t bytes = MaxBytesOf(scan.request);
    LoadCallers callers{CallerOf(reply)};
    auto finish = [this, context, on_error, term, state = state_.id(), scan = std::move(scan),
                   reply = std::move(reply)](absl::StatusOr<Page> page) mutable {
      --scans_;
      // A snapshot has replaced the state, which may have been dropped before the view was opened.
      if (state != state_.id() && scan.view == 0) {
        return Scan(std::move(scan), std::move(reply), term, context, on_error);
      }
      if (!page.ok()) return reply(on_error(page.status()));
      reply(FinishScan(scan, *std::move(page), term, context.Now()));
    };
    Load(bytes, bulk, std::move(callers), context, std::move(run), std::move(finish));
  }

  template <typename Context, typename OnError>
  void ReadBucket(ReadBucketPart read, Reply<BucketPart> reply, Context& context, OnError on_error) {
    const auto held = views_.find(read.view);
    if (held == views_.end()) {
      return reply(absl::AbortedError("the read snapshot expired; read the shard again"));
    }
    held->second.since = context.Now();
    if (read.system_rows_after.has_value() && IsTransient(*read.system_rows_after))
      return reply(BucketPart());  // a renewal
    const uint64_t clock = ClockOfView(read.view, context.Now());
    LoadCallers callers{CallerOf(reply)};
    Load(
        kMaxPageBytes + kMaxValueBytes, /*bulk=*/true, std::move(callers), context,
        [view = held->second.view, notes = state_.notes(), read = std::move(read)] {
          return RunBucketRead(*view, notes, read);
        },
        [clock, on_error, reply = std::move(reply)](absl::StatusOr<BucketPart> part) mutable {
          if (!part.ok()) return reply(on_error(part.status()));
          part->clock = clock;
          reply(std::move(part));
        });
  }

  // The reads of changes that Serve has taken from the queue. ChangeReader serves them.
  ChangeReads TakeConfirmedChanges() { return std::exchange(confirmed_changes_, {}); }

  void ResetBudget() { bytes_in_turn_ = 0; }
  // Resets the budget and releases old views.
  void Tick(Instant now);

  size_t running_scans() const { return scans_; }
  uint64_t reads_served() const { return reads_served_; }
  LockedReads& locked() { return locked_; }
  const LockedReads& locked() const { return locked_; }
  bool idle() const { return scans_ == 0 && views_.empty() && locked_.size() == 0; }

 private:
  // Without a limit, other requests would wait while a hundred large replies are written.
  static constexpr size_t kMaxBytesInTurn = 256 << 10;
  static constexpr size_t kMaxRunningBatches = 256;

  struct LoadedKey {
    // Takes the record at `index` out of `found`.
    LoadedKey(StateReading& found, size_t index, size_t max_value_bytes);

    KeyReading reading;  // with its record, left_out_bytes and revision
    bool expired = false;
  };
  struct Page {
    ScanResult result;
    std::shared_ptr<StateView> view;
  };
  struct HeldView {
    std::shared_ptr<StateView> view;
    Instant since;
    std::optional<uint64_t> pinned_at = std::nullopt;  // by the shard's clock
  };

  // Each says whether its caller still waits, on any thread.
  using LoadCallers = std::vector<std::function<bool()>>;
  template <typename R>
  static std::function<bool()> CallerOf(const Reply<R>& reply) {
    return [state = reply.state()] { return state && !state->resolved(); };
  }

  // Runs `work` on another thread once the node has memory for its result, and then `finish` in the actor's turn.
  // The work is skipped if all callers have left while it waited for memory or a thread.
  template <typename Context, typename Work, typename Finish>
  void Load(size_t bytes, bool bulk, LoadCallers callers, Context& context, Work work, Finish finish) {
    using Loaded = decltype(work());
    auto if_awaited = [callers = std::move(callers), work = std::move(work)]() mutable -> Loaded {
      if (std::ranges::any_of(callers, [](const auto& waits) { return waits(); })) return work();
      return absl::CancelledError("the caller has left");
    };
    absl::AnyInvocable<void(absl::StatusOr<ReadReservation>)> start =
        [bulk, context, work = std::move(if_awaited),
         finish = std::move(finish)](absl::StatusOr<ReadReservation> reservation) mutable {
          if (!reservation.ok()) return finish(reservation.status());
          auto holding = [reservation = *std::move(reservation), finish = std::move(finish)](Loaded loaded) mutable {
            finish(std::move(loaded));
          };
          bulk ? context.RunInBackground(std::move(work), std::move(holding))
               : context.RunBlocking(std::move(work), std::move(holding));
        };
    const ReadBudget& budget = bulk ? host_.bulk_loads : host_.loads;
    if (ReadReservation at_once = budget.TryReserve(bytes)) return start(std::move(at_once));
    context.Then(budget.Reserve(bytes), std::move(start));
  }

  template <typename Context, typename OnError>
  bool ServeBatch(ReadBatch batch, ReadQueue& queue, raft::Term term, Context& context, OnError on_error) {
    for (auto& [scan, reply] : batch.scans) Scan(std::move(scan), std::move(reply), term, context, on_error);
    if (const size_t reads = batch.confirmations.size() + batch.calls.size(); reads > 0) {
      const ConfirmedState confirmed = GrantRead(term, context.Now(), reads);
      for (auto& [confirm, reply] : batch.confirmations) reply(confirmed);
      for (auto& [call, reply] : batch.calls) host_.listener->OnCall(shard_, &confirmed, call, reply);
    }
    std::ranges::move(batch.changes, std::back_inserter(confirmed_changes_));
    while (!batch.keys.empty() || !batch.key_batches.empty()) {
      if (bytes_in_turn_ > kMaxBytesInTurn) {
        queue.AddReady(std::move(batch.keys), std::move(batch.key_batches));
        return false;
      }
      if (!batch.keys.empty()) {
        ReadKeys(TakeSome(batch.keys), context, on_error);
      } else {
        ReadMany(std::move(batch.key_batches.back().first), std::move(batch.key_batches.back().second), context,
                 on_error);
        batch.key_batches.pop_back();
      }
    }
    return true;
  }

  // Sizes are not known beforehand, and most are small. So a read waits for memory only after LoadKeys has found none.
  template <typename Context, typename OnError>
  void ReadKeys(KeyReads reads, Context& context, OnError on_error, bool waits_for_memory = false) {
    std::vector<RowKey> keys;
    keys.reserve(reads.size());
    LoadCallers callers;
    for (const auto& [read, reply] : reads) {
      keys.emplace_back(read.key, read.kind);
      if (waits_for_memory) callers.push_back(CallerOf(reply));
    }
    auto finish = [this, context, on_error, waits_for_memory, state = state_.id(),
                   lock_changes = state_.locks().changes(),
                   reads = std::move(reads)](absl::StatusOr<StateReading> found) mutable {
      // A snapshot has replaced the state, and a dropped state reads as empty.
      if (state != state_.id()) return ReadKeys(std::move(reads), context, on_error);
      if (found.ok()) {
        KeyReads again = FinishKeys(reads, *found, lock_changes, context.Now());
        return again.empty() ? void() : ReadKeys(std::move(again), context, on_error);
      }
      if (absl::IsResourceExhausted(found.status()) && !waits_for_memory) {
        std::erase_if(reads, [](const auto& read) { return !read.second.awaited(); });
        return reads.empty() ? void() : ReadKeys(std::move(reads), context, on_error, /*waits_for_memory=*/true);
      }
      const absl::Status error = on_error(found.status());
      for (auto& [read, reply] : reads) reply(error);
    };
    absl::StatusOr<StateReading> found = ReadFromMemory(keys);
    if (!absl::IsUnavailable(found.status())) return finish(std::move(found));
    if (!waits_for_memory) {
      const auto reservation = std::make_shared<ReadReservation>();
      return context.RunBlocking(
          [&states = host_.disk.states, state = state_.id(), keys = std::move(keys), budget = host_.loads,
           reservation] { return LoadKeys(states, state, keys, budget, *reservation); },
          [reservation, finish = std::move(finish)](absl::StatusOr<StateReading> loaded) mutable {
            finish(std::move(loaded));
          });
    }
    // Whole values are loaded, even for a read that leaves them out.
    const size_t bytes = keys.size() * kMaxValueBytes;
    Load(
        bytes, /*bulk=*/false, std::move(callers), context,
        [&states = host_.disk.states, state = state_.id(), keys = std::move(keys)] {
          return states.Read(state, keys, StateStore::ReadFrom::kDisk);
        },
        std::move(finish));
  }

  template <typename Context, typename OnError>
  void ReadMany(ReadKeyBatch read, Reply<KeyReadings> reply, Context& context, OnError on_error) {
    if (kQueuedReads.IsFull(batches_, kMaxRunningBatches * host_.scale.requests, shard_))
      return reply(BusyError(shard_));
    ++batches_;
    const auto batch = std::make_shared<ReadKeyBatch>(std::move(read));
    LoadCallers callers{CallerOf(reply)};
    auto finish = [this, context, on_error, batch, state = state_.id(), index = state_.applied_index(),
                   lock_changes = state_.locks().changes(),
                   reply = std::move(reply)](absl::StatusOr<std::vector<LoadedKey>> keys) mutable {
      --batches_;
      ReadBatch again;
      if (state == state_.id()) {
        if (!keys.ok()) return reply(on_error(keys.status()));
        std::optional<KeyReadings> readings = FinishMany(*batch, *keys, index, lock_changes, context.Now());
        if (readings.has_value()) return reply(*std::move(readings));
      }
      if (reply.awaited()) again.key_batches.emplace_back(std::move(*batch), std::move(reply));
      locked_.TakeFrom(again);
      for (auto& [next, its_reply] : again.key_batches)
        ReadMany(std::move(next), std::move(its_reply), context, on_error);
    };
    absl::StatusOr<std::vector<LoadedKey>> keys = LoadManyFromMemory(*batch);
    if (!absl::IsUnavailable(keys.status())) return finish(std::move(keys));
    Load(
        MaxBytesOf(*batch), /*bulk=*/false, std::move(callers), context,
        [&states = host_.disk.states, state = state_.id(), batch] {
          return LoadMany(*batch, [&](const std::vector<RowKey>& some) {
            return states.Read(state, some, StateStore::ReadFrom::kDisk);
          });
        },
        std::move(finish));
  }

  static size_t MaxBytesOf(const ScanRequest& request);
  static size_t MaxBytesOf(const ReadKeyBatch& batch);
  static KeyReads TakeSome(KeyReads& reads);
  absl::StatusOr<StateReading> ReadFromMemory(const std::vector<RowKey>& keys);
  // Discards large values, with kResourceExhausted, unless it can reserve their memory at once.
  static absl::StatusOr<StateReading> LoadKeys(StateStore& states, StateId state, const std::vector<RowKey>& keys,
                                               const ReadBudget& budget, ReadReservation& reservation);
  using LoadSome = absl::FunctionRef<absl::StatusOr<StateReading>(const std::vector<RowKey>&)>;
  static absl::StatusOr<std::vector<LoadedKey>> LoadMany(const ReadKeyBatch& batch, LoadSome load);
  // kUnavailable if it needs the disk, or more than a turn's budget.
  absl::StatusOr<std::vector<LoadedKey>> LoadManyFromMemory(const ReadKeyBatch& batch);
  // Fills in the reading, or returns false if the read must be repeated. `lock_changes` is from before it began.
  bool FinishKey(const ReadKey& read, LoadedKey& key, uint64_t lock_changes, uint64_t clock);
  // Returns nothing if the batch must be repeated. `index` was applied when it began.
  std::optional<KeyReadings> FinishMany(const ReadKeyBatch& batch, std::vector<LoadedKey>& keys, raft::LogIndex index,
                                        uint64_t lock_changes, Instant now);
  // Returns the reads that must be repeated.
  KeyReads FinishKeys(KeyReads& reads, StateReading& found, uint64_t lock_changes, Instant now);
  // Opens a view if `view` is null.
  static absl::StatusOr<Page> RunScan(StateStore& states, StateId state, std::shared_ptr<StateView> view,
                                      SlotRange slots, const ScanShard& scan);
  ScanResult FinishScan(const ScanShard& scan, Page page, raft::Term term, Instant now);
  // TTLs run down even while nothing is applied, but not in a pinned view: its keys may have been renewed since.
  uint64_t ClockOfView(uint64_t id, Instant now) const;
  absl::StatusOr<ScanResult> FinishPin(uint64_t id, Page page, Instant now);
  static absl::StatusOr<BucketPart> RunBucketRead(StateView& view, const ChangeNotes& notes,
                                                  const ReadBucketPart& read);

  const ShardId shard_;
  const SlotRange slots_;
  const ReplicaHost& host_;
  const ShardStateMachine& state_;
  LockedReads locked_;
  size_t bytes_in_turn_ = 0;
  size_t scans_ = 0;
  size_t batches_ = 0;
  uint64_t reads_served_ = 0;
  std::map<uint64_t, HeldView> views_;
  uint64_t last_view_ = 0;
  ChangeReads confirmed_changes_;
};

}  // namespace troupe::replica

#endif  // TROUPE_KVSTORE_REPLICA_READS_STATE_READER_H_
