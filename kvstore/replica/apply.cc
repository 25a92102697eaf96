// How entries reach the state, and how reads are served from it.
#include <glog/logging.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/command.h"
#include "kvstore/replica/mutants.h"
#include "kvstore/replica/replica.h"

namespace troupe {
namespace {

using ReadFrom = StateStore::ReadFrom;

// Values may be large, so not all that wait are read at once. After this many bytes the replica ends its turn:
// otherwise other requests for the shard would wait until a hundred large answers are written out.
constexpr size_t kMaxKeysAtOnce = 8;
constexpr size_t kMaxBytesReadInTurn = 256 << 10;
constexpr size_t kMaxViews = 64;

// After a write a follower gathers entries for so many ticks, or until it has so much.
constexpr uint64_t kGatherTicks = 4;
constexpr size_t kGatherBytes = 64 << 10;

}  // namespace

void Replica::Apply(Context& context) {
  while (!reading_ && !stalled_ && (applying_.has_value() || TakeCommitted(context))) {
    if (!applying_->judged && !ReadAndJudge(context)) return;
    if (!WriteState(context)) return;
  }
}

// Nobody reads a follower's state, or waits for it. So it gathers entries under load: one write of ten costs little
// more than one write of one.
bool Replica::Gathers() const {
  return raft_->role() != raft::Role::kLeader && proposals_.empty() && ticks_ < gather_until_ &&
         backlog_bytes_ < kGatherBytes;
}

bool Replica::TakeCommitted(Context& context) {
  if (committed_.empty() || Gathers()) return false;
  gather_until_ = ticks_ + kGatherTicks;
  Applying next{.entries = std::move(committed_.front()), .change = {.applied = applied_}};
  committed_.pop_front();
  for (size_t bytes = 0; !committed_.empty() && bytes < kGatherBytes; committed_.pop_front()) {
    for (raft::EntryPtr& entry : committed_.front()) {
      bytes += entry->bytes();
      next.entries.push_back(std::move(entry));
    }
  }
  std::set<std::string> keys;
  for (size_t i = 0; i < next.entries.size(); ++i) {
    const raft::EntryPtr& entry = next.entries[i];
    raft::LogPoint& reached = next.change.applied->point;
    reached.index = entry->index;
    reached.term = entry->term;
    if (entry->kind == raft::EntryKind::kConfiguration) {
      reached.configuration = entry->configuration;
      if (raft_->role() == raft::Role::kLeader) host_.members_changed(shard_, entry->configuration);
    }
    next.commands.emplace_back();
    if (entry->kind != raft::EntryKind::kCommand) continue;
    absl::StatusOr<LogCommand> command = DecodeCommand(entry->data);
    if (!command.ok()) {
      context.Fail(command.status());
      return false;
    }
    next.commands.back() = *std::move(command);
    for (const WriteKeys& request : next.commands.back().requests) {
      for (const WriteKey& write : request.writes) {
        if (WantsRecord(write)) keys.insert(write.key);
      }
    }
    for (const Expiry& expiry : next.commands.back().expired) keys.insert(expiry.key);
    if (!next.commands.back().marks_content || i + 1 == next.entries.size()) continue;
    // The hashes are of the state after this entry, so the next ones wait.
    const auto rest = next.entries.begin() + static_cast<std::ptrdiff_t>(i) + 1;
    committed_.emplace_front(rest, next.entries.end());
    next.entries.erase(rest, next.entries.end());
  }
  next.keys.assign(keys.begin(), keys.end());
  applying_ = std::move(next);
  return true;
}

bool Replica::ReadAndJudge(Context& context) {
  if (applying_->keys.empty()) {
    JudgeAll({});
    return true;
  }
  absl::StatusOr<StateReading> found = host_.disk.states.Read(state_, applying_->keys, ReadFrom::kMemory);
  if (found.ok()) {
    JudgeAll(std::move(found->records));
    return true;
  }
  if (!absl::IsUnavailable(found.status())) {
    FailFor(found.status(), context);
    return false;
  }
  reading_ = true;
  context.RunBlocking([&states = host_.disk.states, state = state_,
                       keys = applying_->keys] { return states.Read(state, keys, ReadFrom::kDisk); },
                      [this, context](absl::StatusOr<StateReading> found) mutable {
                        reading_ = false;
                        if (!applying_.has_value()) return Work(context);  // another state was installed meanwhile
                        // The blocking threads had no room, so the next tick tries again.
                        if (absl::IsResourceExhausted(found.status())) return;
                        if (!found.ok()) return FailFor(found.status(), context);
                        // Nothing was applied meanwhile, so these are still the records.
                        JudgeAll(std::move(found->records));
                        Work(context);
                      });
  return false;
}

void Replica::JudgeAll(std::vector<std::optional<Record>> records) {
  KeyRecords by_key;
  for (size_t i = 0; i < records.size(); ++i) by_key.emplace(applying_->keys[i], std::move(records[i]));
  AppliedPoint& reached = *applying_->change.applied;
  AnsweredRequests::Entry entry;
  for (size_t i = 0; i < applying_->entries.size(); ++i) {
    const LogCommand& command = applying_->commands[i];
    reached.clock = std::max(reached.clock, command.clock);
    entry = {applying_->entries[i]->index, reached.clock};
    for (const Expiry& expiry : command.expired) {
      EndKey(expiry, by_key, reached.revision, applying_->change.writes, applying_->change.drop_expiries);
    }
    std::vector<Outcomes>& outcomes = applying_->outcomes.emplace_back();
    for (const WriteKeys& request : command.requests) {
      Outcomes& answer = outcomes.emplace_back();
      if (request.id.given() && !Planted(ReplicaMutant::kForgetsRequests) &&
          answered_.Find(request.id, entry.clock, answer) != AnsweredRequests::Known::kNew) {
        continue;
      }
      answer = Judge(shard_, request, entry.clock, by_key, reached.revision, applying_->change.writes);
      if (request.id.given()) answered_.Add(request.id, entry, answer);
    }
    answered_.Forget(entry.clock);
  }
  reached.forgotten = answered_.forgotten();
  answered_.Save(entry, applying_->change);
  applying_->judged = true;
}

bool Replica::WriteState(Context& context) {
  if (Planted(ReplicaMutant::kAppliesApartFromData)) {
    (void)host_.disk.states.Apply(state_, {.applied = applying_->change.applied});
  }
  const absl::Status written = host_.disk.states.Apply(state_, applying_->change);
  // The disk is behind with the state's flushes, or full. The log has it all, so the next tick tries again.
  stalled_ = absl::IsUnavailable(written) || absl::IsResourceExhausted(written);
  if (absl::IsResourceExhausted(written)) host_.state_failed(written);
  if (stalled_) return false;
  if (!written.ok()) {
    // With damaged files the next start would end in the same way. The other nodes have the data.
    const bool replaceable = OthersHave(raft_->configuration(), raft_->options().id);
    if (absl::IsDataLoss(written) && replaceable) (void)host_.disk.states.GiveUp();
    host_.disk.exit(written);
    return false;
  }
  const Applying done = *std::exchange(applying_, std::nullopt);
  applied_ = *done.change.applied;
  host_.clock->AtLeast(applied_.clock, context.Now());
  for (const KeyWrite& write : done.change.writes) NoteExpiry(write.expires);
  if (!done.commands.empty() && done.commands.back().marks_content) TakeHashes(context);
  size_t bytes = 0;
  for (const raft::EntryPtr& entry : done.entries) bytes += entry->bytes();
  backlog_bytes_ -= bytes;
  uncut_bytes_ += bytes;
  *host_.uncut_bytes += bytes;
  raft_->Applied(applied_.point.index);
  Answer(done);
  return true;
}

void Replica::Answer(const Applying& applied) {
  const auto refuse = [this](std::vector<Reply<Outcomes>>& replies) {
    for (Reply<Outcomes>& reply : replies) {
      reply(absl::UnavailableError(
          absl::StrCat("another leader took over ", ShardName(shard_), " first; nothing was done")));
    }
  };
  for (size_t i = 0; i < applied.entries.size() && !proposals_.empty(); ++i) {
    const raft::Entry& entry = *applied.entries[i];
    // Several leaders may have put an entry into this place. One of the entries has stayed.
    while (!proposals_.empty() && proposals_.begin()->first.first <= entry.index) {
      auto proposal = proposals_.extract(proposals_.begin());
      const bool done = proposal.key() == std::pair(entry.index, entry.term) ||
                        (Planted(ReplicaMutant::kAnswersForAnotherTerm) && !applied.outcomes[i].empty());
      if (!done) refuse(proposal.mapped());
      for (size_t k = 0; done && k < proposal.mapped().size(); ++k) {
        if (applied.outcomes[i].at(k).empty()) {
          proposal.mapped()[k](absl::AlreadyExistsError(
              "this write was answered before, and its client has said that it has the answer"));
        } else {
          proposal.mapped()[k](applied.outcomes[i].at(k));
        }
      }
    }
  }
  // Terms never fall along a log. So nothing of an earlier term than that of the last entry can still come after it.
  for (auto proposal = proposals_.begin(); proposal != proposals_.end();) {
    const auto next = std::next(proposal);
    if (proposal->first.second < applied_.point.term) refuse(proposals_.extract(proposal).mapped());
    proposal = next;
  }
}

void Replica::FailFor(const absl::Status& error, Context& context) {
  if (!Condemn(error, context)) context.Fail(error);
}

// Reads.

void Replica::ServeReads(Context& context) {
  while (!confirmed_.empty() &&
         (confirmed_.front().first <= applied_.point.index || Planted(ReplicaMutant::kReadsBeforeApplied))) {
    Reads reads = std::move(confirmed_.front().second);
    confirmed_.pop_front();
    DropUnawaited(reads);
    for (auto& [scan, reply] : std::exchange(reads.scans, {})) ServeScan(std::move(scan), std::move(reply), context);
    while (!reads.keys.empty()) {
      if (read_in_turn_ > kMaxBytesReadInTurn) {
        confirmed_.emplace_front(applied_.point.index, std::move(reads));
        // If there is no room for this message, the next tick goes on.
        goes_on_reading_ = goes_on_reading_ || context.self().Tell(GoOnReading{});
        return;
      }
      Reads some;
      const size_t count = std::min(reads.keys.size(), kMaxKeysAtOnce);
      std::move(reads.keys.end() - static_cast<std::ptrdiff_t>(count), reads.keys.end(), std::back_inserter(some.keys));
      reads.keys.resize(reads.keys.size() - count);
      ServeKeys(std::move(some), context);
    }
  }
}

void Replica::ServeScan(ScanShard scan, Reply<ScanResult> reply, Context& context) {
  std::shared_ptr<StateView> view;
  if (scan.view != 0) {
    const auto held = views_.find(scan.view);
    if (held == views_.end()) {
      --scans_;
      return reply(absl::AbortedError("the moment that was scanned is held no longer; go on with another scan"));
    }
    view = held->second.first;
  }
  struct Scanned {
    ScanResult result;
    std::shared_ptr<StateView> view;
  };
  auto run = [&states = host_.disk.states, state = state_, slots = slots_, view = std::move(view),
              request = scan.request]() mutable -> absl::StatusOr<Scanned> {
    if (view == nullptr) {
      absl::StatusOr<std::unique_ptr<StateView>> opened = states.OpenView(state);
      if (!opened.ok()) return opened.status();
      view = *std::move(opened);
    }
    absl::StatusOr<ScanResult> result = view->Scan(slots, request);
    if (!result.ok()) return result.status();
    return Scanned{*std::move(result), std::move(view)};
  };
  context.RunBlocking(std::move(run), [this, context, state = state_, scan = std::move(scan),
                                       reply = std::move(reply)](absl::StatusOr<Scanned> scanned) mutable {
    // A snapshot has replaced the state, which may have been dropped before the view was opened.
    if (state != state_ && scan.view == 0) return ServeScan(std::move(scan), std::move(reply), context);
    --scans_;
    if (!scanned.ok()) return reply(Condemn(scanned.status(), context) ? DamagedHere() : scanned.status());
    scanned->result.view = scan.view;
    ++reads_served_;
    // The ends of keys come nearer also while nothing is applied.
    scanned->result.clock = host_.shard_clock->Now(context.Now());
    if (scan.hold_view && scan.view == 0 && scanned->result.more && views_.size() < kMaxViews) {
      // A shard has one leader in a term, so no other replica gives this number.
      scanned->result.view = raft_->term().value() << 32 | ++last_view_;
      views_[scanned->result.view] = {std::move(scanned->view), context.Now()};
    }
    reply(std::move(scanned->result));
  });
}

void Replica::ServeKeys(Reads reads, Context& context) {
  std::vector<std::string> keys;
  keys.reserve(reads.keys.size());
  for (auto& [read, reply] : reads.keys) keys.push_back(read.key);
  auto answer = [this, context, state = state_, reads = std::move(reads)](absl::StatusOr<StateReading> found) mutable {
    // A snapshot has replaced the state, and a dropped state reads as empty.
    if (state != state_) return ServeKeys(std::move(reads), context);
    if (!found.ok()) {
      const absl::Status why = Condemn(found.status(), context) ? DamagedHere() : found.status();
      for (auto& [read, reply] : reads.keys) reply(why);
      return;
    }
    const uint64_t now = host_.shard_clock->Now(context.Now());
    reads_served_ += reads.keys.size();
    for (size_t i = 0; i < reads.keys.size(); ++i) {
      auto& [read, reply] = reads.keys[i];
      std::optional<Record>& record = found->records[i];
      if (record.has_value() && record->HasEnded(found->clock)) record.reset();
      const uint64_t ttl_ms = record.has_value() ? record->TtlAt(now) : 0;
      KeyReading reading{.record = std::move(record), .shard = shard_, .revision = found->revision, .ttl_ms = ttl_ms};
      if (reading.record.has_value() && reading.record->value.size() > read.max_value_bytes) {
        reading.left_out_bytes = std::exchange(reading.record->value, "").size();
      }
      reply(std::move(reading));
    }
  };
  absl::StatusOr<StateReading> found = host_.disk.states.Read(state_, keys, ReadFrom::kMemory);
  if (found.ok()) {
    found->revision = applied_.revision;
    found->clock = applied_.clock;
    for (const std::optional<Record>& record : found->records) read_in_turn_ += record ? record->value.size() : 0;
  }
  if (!absl::IsUnavailable(found.status())) return answer(std::move(found));
  context.RunBlocking([&states = host_.disk.states, state = state_,
                       keys = std::move(keys)] { return states.Read(state, keys, ReadFrom::kDisk); },
                      std::move(answer));
}

void Replica::Handle(GoOnReading, Context& context) {
  goes_on_reading_ = false;
  read_in_turn_ = 0;
  Work(context);
}

// The log.

void Replica::Handle(StatesFlushed, Context& context) {
  if (!raft_.has_value()) return;
  context.RunBlocking([&states = host_.disk.states, state = state_] { return states.Flushed(state); },
                      [this, context](const absl::StatusOr<std::optional<AppliedPoint>>& flushed) {
                        if (!flushed.ok() || !flushed->has_value()) return;
                        Cut(Planted(ReplicaMutant::kCutsUnflushed) ? applied_.point.index : (**flushed).point.index,
                            context.Now());
                      });
}

void Replica::Cut(raft::LogIndex flushed, Instant now) {
  const raft::Log& log = raft_->log();
  // A follower that is there needs the log after what it has, or after the state that it fetches now. But there is a
  // limit to what is kept for it.
  for (const auto& [replica, progress] : raft_->progress()) {
    if (!IsHeard(replica, now) || *host_.uncut_bytes > 3 * host_.max_log_bytes) continue;
    const bool fetches = progress.state == raft::Progress::State::kSnapshot;
    flushed = std::min(flushed, fetches ? log.start().index : progress.match);
  }
  if (flushed <= log.start().index) return;
  size_t bytes = 0;
  for (const raft::EntryPtr& entry : log.From(log.start().index + 1, flushed - log.start().index, SIZE_MAX)) {
    bytes += entry->bytes();
  }
  bytes = std::min(bytes, uncut_bytes_);
  uncut_bytes_ -= bytes;
  *host_.uncut_bytes -= bytes;
  raft_->Compact(flushed);
  host_.disk.writer.Write({.shard = shard_, .compact = log.start()}, [] {});
}

}  // namespace troupe
