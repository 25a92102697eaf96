#include "kvstore/storage/log_writer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "actor/executor/outside_batch.h"

namespace troupe {
namespace {

size_t BytesOf(const LogWrite& write) {
  size_t bytes = sizeof(LogWrite);
  for (const raft::EntryPtr& entry : write.append) bytes += entry->bytes();
  return bytes;
}

// A probe takes state 0, which changes nothing.
bool ChangesNames(const LogWrite& write) {
  return write.begin.has_value() || write.erase || write.take_state.value_or(StateId()) != StateId();
}

}  // namespace

LogWriter::LogWriter(LogStore& store, Executor& executor, RunOnDisk run, Exit exit)
    : store_(store),
      executor_(executor),
      run_(std::move(run)),
      exit_(std::move(exit)),
      next_state_(store.highest_state() + 1) {}

void LogWriter::Write(LogWrite write, Done done) {
  const size_t bytes = BytesOf(write);
  {
    ReleasableMutexLock lock(mutex_);
    if (write.empty() && !under_way_.contains(write.shard)) {
      // Nothing has to be written, and nothing to be waited for.
      lock.Unlock();
      return done();
    }
    Enqueue(std::move(write), std::move(done), bytes);
    if (std::exchange(busy_, true)) return;
  }
  AskForRound();
}

// TakeRound takes all such writes that are in the queue.
void LogWriter::WriteTogether(std::vector<LogWrite> writes, Done done) {
  if (writes.empty()) return done();
  const ShardId last = writes.back().shard;
  {
    MutexLock lock(mutex_);
    for (LogWrite& write : writes)
      Enqueue(
          std::move(write), [] {}, sizeof(LogWrite));
    Enqueue({.shard = last}, std::move(done), sizeof(LogWrite));
    if (std::exchange(busy_, true)) return;
  }
  AskForRound();
}

void LogWriter::Enqueue(LogWrite&& write, Done&& done, size_t bytes) {
  ++under_way_[write.shard];
  naming_writes_begun_ += ChangesNames(write);
  queued_bytes_ += bytes;
  queue_.push_back({std::move(write), std::move(done), bytes});
}

StateId LogWriter::NextStates(uint64_t count) {
  MutexLock lock(mutex_);
  // The copies of a new cluster were made without this writer.
  const StateId first = std::max(next_state_, store_.highest_state() + 1);
  next_state_ = first + count;
  return first;
}

void LogWriter::ReserveStates(ShardId shard, uint64_t count, absl::AnyInvocable<void(StateId)> done) {
  const StateId first = NextStates(count);
  Write({.shard = shard, .take_state = first + (count - 1), .sync = true, .only_reserves = true},
        [first, done = std::move(done)]() mutable { done(first); });
}

void LogWriter::TakeState(ShardId shard, absl::AnyInvocable<void(StateId)> done) {
  const StateId state = NextStates(1);
  Write({.shard = shard, .take_state = state, .sync = true},
        [state, done = std::move(done)]() mutable { done(state); });
}

std::optional<uint64_t> LogWriter::SettledNames() {
  MutexLock lock(mutex_);
  return naming_writes_done_ == naming_writes_begun_ ? std::optional(naming_writes_done_) : std::nullopt;
}

void LogWriter::Probe() {
  // State 0 is always taken, so only the store's own record of the round reaches the disk.
  if (queued_bytes() == 0) Write({.take_state = StateId(), .sync = true}, [] {});
}

// Takes what the next round will write out of the queue.
std::vector<LogWriter::Waiting> LogWriter::TakeRound() {
  std::vector<Waiting> round;
  std::deque<Waiting> rest;
  std::set<ShardId> held_back;  // these have a write in `rest`, so their later ones must wait, too
  size_t bytes = 0;
  for (Waiting& waiting : queue_) {
    const bool light = waiting.write.append.empty();
    const bool fits = light || bytes == 0 || bytes + waiting.bytes <= kMaxRoundBytes;
    if (!fits || held_back.contains(waiting.write.shard)) {
      held_back.insert(waiting.write.shard);
      rest.push_back(std::move(waiting));
      continue;
    }
    if (!light) bytes += waiting.bytes;
    round.push_back(std::move(waiting));
  }
  queue_ = std::move(rest);
  return round;
}

void LogWriter::RunRound() {
  std::vector<Waiting> round;
  {
    MutexLock lock(mutex_);
    round = TakeRound();
  }
  if (const absl::Status written = WriteRound(round); !written.ok()) return exit_(written);
  // A write without content is called back from Write itself once its shard has nothing under way. So the round's
  // writes count as under way until all of them have been called back.
  {
    const OutsideBatch batch;
    for (Waiting& waiting : round) waiting.done();
  }
  {
    MutexLock lock(mutex_);
    for (const Waiting& waiting : round) {
      queued_bytes_ -= waiting.bytes;
      naming_writes_done_ += ChangesNames(waiting.write);
      const auto found = under_way_.find(waiting.write.shard);
      if (--found->second == 0) under_way_.erase(found);
    }
    busy_ = !queue_.empty();
    if (!busy_) return;
  }
  AskForRound();
}

absl::Status LogWriter::WriteRound(const std::vector<Waiting>& round) {
  std::vector<const LogWrite*> writes;
  bool sync = false;
  for (const Waiting& waiting : round) {
    sync |= waiting.write.sync;
    entries_ += waiting.write.append.size();
    if (!waiting.write.empty()) writes.push_back(&waiting.write);
  }
  if (writes.empty()) return absl::OkStatus();
  const Instant began = executor_.Now();
  watch_->round_began = std::max<int64_t>(1, began.nanos());
  if (!watch_->armed.exchange(true)) Arm(executor_, watch_, exit_);
  absl::Status written = store_.Write(writes, sync);
  watch_->round_began = 0;
  if (!sync) return written;
  // The wait for a processor does not count, or a busy machine would pass for a slow disk. Simulated time stands still
  // during a write, so there the wait before the round is the disk's time.
  const Instant ended = executor_.Now();
  NoteTime(ended - (ended > began ? began : asked_for_round_));
  return written;
}

void LogWriter::NoteTime(Duration round) {
  const auto micros = static_cast<uint64_t>(std::max<int64_t>(1, absl::ToInt64Microseconds(round)));
  all_round_micros_.Record(micros);
  latency_.Record(micros);
  round_micros_ = latency_.MedianMicros();
}

LogWriter::Rounds LogWriter::rounds() const {
  Rounds rounds{.entries = entries_};
  all_round_micros_.AddTo(rounds.micros);
  return rounds;
}

void LogWriter::AskForRound() {
  asked_for_round_ = executor_.Now();
  run_([this] { RunRound(); });
}

// Sets a timer that ends the process if a round has been running for kPatience. A timer that finds a younger round
// waits for that one, and the last timer ends when the disk is idle. A process that was stopped for a while finds every
// round too old, so the disk then gets a second to finish.
void LogWriter::Arm(Executor& executor, std::shared_ptr<Watch> watch, Exit exit) {
  const auto look = [&executor, watch, exit] {
    const int64_t began = watch->round_began;
    if (began != 0 && executor.Now().nanos() - began >= absl::ToInt64Nanoseconds(kPatience)) {
      (void)executor.RunAt(executor.Now() + absl::Seconds(1), [&executor, watch, exit, began] {
        if (watch->round_began != began) return Arm(executor, watch, exit);
        exit(absl::DeadlineExceededError(
            absl::StrCat("the disk has not finished a write to the log for ", absl::FormatDuration(kPatience))));
      });
      return;
    }
    watch->armed = false;
    // A round that begins just now may have seen the timer armed.
    if (watch->round_began != 0 && !watch->armed.exchange(true)) Arm(executor, watch, exit);
  };
  const int64_t began = watch->round_began;
  (void)executor.RunAt((began == 0 ? executor.Now() : Instant::FromNanos(began)) + kPatience, look);
}

}  // namespace troupe
