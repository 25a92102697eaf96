#include "kvstore/replica/snapshots.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/raft_links.h"
#include "kvstore/replica/replica.h"
#include "kvstore/replica/requests.h"
#include "kvstore/storage/rows.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {
namespace {

// A frame may be lost without a word, but seldom.
constexpr Duration kAskAgain = absl::Seconds(4);
// Damage does not pass, so the receiver should not retry at once.
constexpr Duration kPauseAfterDamage = absl::Seconds(1);
// At a low rate pieces are smaller, so that each is due before its receiver asks again.
constexpr uint64_t kMinPiecesPerSecond = 8;
// No piece begins at this place, so release 0.2 ignores such a frame.
constexpr char kKeepalive[] = "?";
constexpr char kGone[] = "the other node is gone";

// Reads the piece that was asked for. If the asker has it already, `same` is set and the records are left out.
absl::StatusOr<StateView::Piece> ReadPiece(StateView& view, const internal::v1::SnapshotFrame& question,
                                           size_t max_bytes, bool& same) {
  if (!question.has_piece_hash()) return view.Read(question.from(), max_bytes);
  absl::StatusOr<StateView::Piece> piece = view.Read(question.from(), Snapshots::kPieceBytes);
  if (!piece.ok()) return piece;
  same = HashOfPiece(*piece) == question.piece_hash();
  if (same) return StateView::Piece{.next = std::move(piece->next)};
  return max_bytes == Snapshots::kPieceBytes ? std::move(piece) : view.Read(question.from(), max_bytes);
}

bool BelongsTo(const FetchState& wanted, const internal::v1::SnapshotFrame& piece) {
  return piece.shard() == wanted.shard &&
         std::all_of(piece.records().begin(), piece.records().end(), [&](const auto& record) {
           const uint16_t slot = SlotOf(record.key());
           return wanted.slots.first <= slot && slot <= wanted.slots.last && IsKnownKind(record.kind());
         });
}

void AddPiece(const internal::v1::SnapshotFrame& piece, bool resumes, StateChange& change) {
  for (const auto& record : piece.records()) {
    change.writes.push_back({record.key(), record.value(), record.version(), record.expires(), /*former_expires=*/0,
                             static_cast<SystemKind>(record.kind())});
  }
  for (const auto& answers : piece.answers()) {
    change.answers.push_back({raft::LogIndex(answers.index()), answers.row()});
  }
  // With the sender's layout, the places mean the same on both nodes.
  if (piece.from().empty()) change.layout = RowLayout(piece.layout());
  // What this copy has between the two places is of another moment.
  if (resumes && !piece.same()) change.replaces = {piece.from(), piece.next()};
}

// After the last part, gives what a replica wants to know of the state.
absl::StatusOr<FetchedState> WritePart(StateStore& states, StateId state, const StateChange& change, bool import) {
  FetchedState fetched{.state = state};
  absl::Status written = import ? states.Import(state, change) : states.Apply(state, change);
  const bool last = change.applied.has_value();
  if (written.ok() && last && !import) written = states.Flush();
  if (!written.ok()) return written;
  if (!last) return fetched;
  absl::StatusOr<std::vector<AnswersRow>> answers = states.Answers(state);
  if (!answers.ok()) return answers.status();
  const absl::StatusOr<std::vector<Expiry>> expiries = states.Expiries(state, /*from=*/0, /*most=*/1);
  if (!expiries.ok()) return expiries.status();
  absl::StatusOr<std::vector<KeyRecord>> txn_rows = states.ReadTxnRows(state);
  if (!txn_rows.ok()) return txn_rows.status();
  fetched.txn_rows = *std::move(txn_rows);
  fetched.applied = *change.applied;
  fetched.answers = *std::move(answers);
  if (!expiries->empty()) fetched.next_expiry = expiries->front().at;
  return fetched;
}

}  // namespace

void Snapshots::Started(Context& context) {
  context.Every(absl::Seconds(1), SnapshotTick{});
  unfinished_ = disk_.logs.Unfinished();
}

// The taking side.

void Snapshots::Handle(FetchState fetch, Reply<FetchedState> reply, Context& context) {
  waiting_.emplace_back(std::move(fetch), std::move(reply));
  BeginFetches(context);
}

void Snapshots::BeginFetches(Context& context) {
  while (!waiting_.empty() && beginning_.size() + fetches_.size() < kMaxFetches) {
    auto [what, reply] = std::move(waiting_.front());
    waiting_.pop_front();
    const std::optional<Directory::Holder> source = cluster_.Find(NodeName(what.from));
    if (!source.has_value()) {
      reply(absl::UnavailableError(absl::StrCat("the address of node ", what.from, " is unknown")));
      continue;
    }
    if (const auto unfinished = unfinished_.extract(what.shard); !unfinished.empty()) {
      Fill(unfinished.mapped(),
           {.what = what, .reply = std::move(reply), .peer = source->node.address, .resumes = true}, context);
      continue;
    }
    beginning_.insert(what.shard);
    // The number is taken for good before the first byte is written under it: after a crash, a second fetch under the
    // same number would mix two states.
    auto [number, taken] = MakeFuture<StateId>();
    disk_.writer.TakeState(what.shard, [taken = std::move(taken)](StateId state) mutable { taken(state); });
    context.Then(std::move(number), [this, context, what = what, reply = std::move(reply),
                                     peer = source->node.address](absl::StatusOr<StateId> state) mutable {
      beginning_.erase(beginning_.find(what.shard));
      if (!state.ok()) return;  // the disk has failed, and the process ends
      Fill(*state, {.what = what, .reply = std::move(reply), .peer = std::move(peer)}, context);
    });
  }
}

void Snapshots::Fill(StateId state, Fetch fetch, Context& context) {
  fetch.progress = context.Now();
  fetch.transfer = random_.Next();
  Ask(state, fetches_[state] = std::move(fetch), context);
}

void Snapshots::Ask(StateId state, const Fetch& fetch, Context& context) {
  // The answers are always sent, since the first piece has deleted them.
  if (!fetch.resumes || fetch.from < OrderedPlace()) return SendQuestion(fetch, std::nullopt);
  context.RunBlocking(
      [&states = disk_.states, state, from = fetch.from]() -> absl::StatusOr<uint64_t> {
        const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
        if (!view.ok()) return view.status();
        const absl::StatusOr<StateView::Piece> piece = (**view).Read(from, kPieceBytes);
        if (!piece.ok()) return piece.status();
        return HashOfPiece(*piece);
      },
      [this, state, transfer = fetch.transfer, from = fetch.from](const absl::StatusOr<uint64_t>& hash) {
        const auto found = fetches_.find(state);
        if (found == fetches_.end() || found->second.transfer != transfer || found->second.from != from) return;
        SendQuestion(found->second, hash.ok() ? std::optional(*hash) : std::nullopt);
      });
}

void Snapshots::SendQuestion(const Fetch& fetch, std::optional<uint64_t> hash) {
  Frame question;
  question.set_cluster_id(cluster_.self().cluster_id);
  question.set_fetch(fetch.transfer);
  question.set_shard(fetch.what.shard);
  question.set_from(fetch.from);
  if (hash.has_value()) question.set_piece_hash(*hash);
  (void)transport_.Send(fetch.peer, Lane::kBulk, question.SerializeAsString());
}

void Snapshots::TakePiece(const std::string& peer, const Frame& piece, Context& context) {
  const auto found = std::find_if(fetches_.begin(), fetches_.end(),
                                  [&](const auto& each) { return each.second.transfer == piece.fetch(); });
  if (found == fetches_.end()) return;
  const StateId state = found->first;
  Fetch& fetch = found->second;
  if (piece.from() == kKeepalive) fetch.progress = context.Now();
  // It has come twice, or late from a node that was asked before.
  if (fetch.writing || peer != fetch.peer || piece.from() != fetch.from) return;
  if (!piece.error().empty()) return End(state, absl::UnavailableError(piece.error()), context);
  if (!BelongsTo(fetch.what, piece)) return End(state, absl::InternalError("a snapshot of another shard"), context);
  const absl::StatusOr<AppliedPoint> applied = DecodeApplied(piece.applied());
  if (!applied.ok()) return End(state, applied.status(), context);
  if (!fetch.from.empty() && (fetch.moment != *applied || fetch.layout != piece.layout())) {
    return End(state, absl::UnavailableError("the other node has restarted the snapshot transfer"), context);
  }
  fetch.moment = *applied;
  fetch.layout = piece.layout();
  fetch.progress = context.Now();
  fetch.gathered_bytes += piece.ByteSizeLong();
  AddPiece(piece, fetch.resumes, fetch.gathered);
  const bool last = piece.next().empty();
  if (!last && !fetch.resumes && fetch.gathered_bytes < import_bytes_) {
    fetch.from = piece.next();
    return Ask(state, fetch, context);
  }
  if (last) fetch.gathered.applied = *applied;
  // What is small, or already there in part, is not worth files of its own.
  const bool small = last && fetch.part == nullptr && fetch.gathered_bytes < kImportBytes / 8;
  fetch.gathered_bytes = 0;
  fetch.part = std::make_shared<const StateChange>(std::exchange(fetch.gathered, {}));
  fetch.import = !fetch.resumes && !small;
  fetch.next = piece.next();
  WriteOut(state, fetch, context);
}

void Snapshots::WriteOut(StateId state, Fetch& fetch, Context& context) {
  fetch.writing = true;
  fetch.stalled = false;
  auto write = [&states = disk_.states, state, part = fetch.part, import = fetch.import] {
    return WritePart(states, state, *part, import);
  };
  context.RunBlocking(std::move(write), [this, context, state](absl::StatusOr<FetchedState> fetched) mutable {
    const auto found = fetches_.find(state);
    if (found == fetches_.end()) return;
    Fetch& fetch = found->second;
    const absl::Status& written = fetched.status();
    // The disk is behind with its flushes, or full, or no thread is free. The next tick tries again.
    fetch.stalled = !fetch.lost && (absl::IsUnavailable(written) || absl::IsResourceExhausted(written));
    if (fetch.stalled) return;
    fetch.writing = false;
    if (absl::IsDataLoss(written)) {
      // The store takes no writes any more (Replica::WriteState).
      (void)disk_.states.GiveUp();
      return disk_.exit(written);
    }
    if (!written.ok() || fetch.part->applied.has_value()) return End(state, std::move(fetched), context);
    if (fetch.lost) return End(state, absl::UnavailableError(kGone), context);
    fetch.from = fetch.next;
    fetch.progress = context.Now();
    Ask(state, fetch, context);
  });
}

void Snapshots::End(StateId state, absl::StatusOr<FetchedState> outcome, Context& context) {
  Fetch fetch = std::move(fetches_.extract(state).mapped());
  if (outcome.ok()) {
    cluster_.health().events().Add({NodeEvent::Kind::kSnapshot, ReplicaName(fetch.what.shard, cluster_.self().name),
                                    absl::StrCat("has got its state from ", fetch.peer)});
  } else {
    unfinished_[fetch.what.shard] = state;
  }
  fetch.reply(std::move(outcome));
  BeginFetches(context);
}

void Snapshots::Handle(CancelFetch cancel, Reply<void> reply, Context& context) {
  if (Cancel(cancel.shard, context)) return reply(absl::OkStatus());
  cancelling_[cancel.shard] = std::move(reply);
}

bool Snapshots::Cancel(ShardId shard, Context& context) {
  std::erase_if(waiting_, [&](const auto& each) { return each.first.shard == shard; });
  // A replica that was restarted may have left a second fetch behind.
  const auto of_shard = [&](const auto& each) { return each.second.what.shard == shard; };
  for (auto fetch = std::ranges::find_if(fetches_, of_shard); fetch != fetches_.end();
       fetch = std::ranges::find_if(fetches_, of_shard)) {
    if (fetch->second.writing && !fetch->second.stalled) {
      fetch->second.lost = true;
      return false;
    }
    End(fetch->first, absl::CancelledError("the replica is erased"), context);
  }
  if (beginning_.contains(shard)) return false;
  unfinished_.erase(shard);
  return true;
}

void Snapshots::Handle(SnapshotPeerLost lost, Context& context) {
  std::erase_if(views_, [&](const auto& view) { return view.first.first == lost.peer; });
  std::vector<StateId> ended;
  for (auto& [state, fetch] : fetches_) {
    if (fetch.peer != lost.peer) continue;
    // Another fetch may go on with this state, and must not do so beside a write.
    if (fetch.writing) {
      fetch.lost = true;
    } else {
      ended.push_back(state);
    }
  }
  for (StateId state : ended) End(state, absl::UnavailableError(kGone), context);
}

// The giving side.

void Snapshots::Handle(SnapshotFrameIn in, Context& context) {
  Frame frame;
  if (!frame.ParseFromString(in.frame) || frame.cluster_id() != cluster_.self().cluster_id) return;
  frame.answer() ? TakePiece(in.peer, frame, context) : Give(in.peer, frame, context);
}

void Snapshots::Give(const std::string& peer, const Frame& question, Context& context) {
  std::erase_if(views_, [&](const auto& each) { return !each.second.view && each.second.due <= context.Now(); });
  const std::pair key(peer, question.shard());
  if (const auto found = views_.find(key); found != views_.end() && found->second.transfer == question.fetch()) {
    found->second.used = context.Now();
    return GivePiece(peer, question, found->second, context);
  }
  const std::map<ShardId, Copy> copies = disk_.logs.Copies();
  const auto copy = copies.find(static_cast<ShardId>(question.shard()));
  if (copy == copies.end() || views_.size() - views_.count(key) >= kMaxViews || !question.from().empty()) {
    return Refuse(peer, question, absl::ZeroDuration(), context);
  }
  const StateId state = copy->second.state;
  context.RunBlocking(
      [&states = disk_.states, state] { return states.OpenView(state); },
      [this, context, key, peer, question, state](absl::StatusOr<std::unique_ptr<StateView>> view) mutable {
        if (!view.ok()) return ReadFailed(peer, question, {state, view.status()}, context);
        // Without anything in it, the log alone is enough. The asker asks again.
        if ((**view).applied().point.index == raft::LogIndex()) return;
        // The asker may be of a release that cannot continue in the middle of an entry.
        if ((**view).applied().partial_requests > 0) return;
        // A question that came twice has opened two views. All pieces must come from one of them.
        View& source = views_[key];
        if (source.view == nullptr || source.transfer != question.fetch()) {
          source = {question.fetch(), state, *std::move(view), context.Now()};
        }
        GivePiece(peer, question, source, context);
      });
}

// The piece waits for the disk or the rate limit. Queueing it again would only lengthen the wait.
void Snapshots::KeepAlive(const std::string& peer, Frame question) {
  question.set_answer(true);
  question.set_from(kKeepalive);
  (void)transport_.Send(peer, Lane::kBulk, question.SerializeAsString());
}

void Snapshots::Refuse(const std::string& peer, Frame question, Duration delay, Context& context) {
  question.set_answer(true);
  question.set_error(
      absl::StrCat(ShardName(static_cast<ShardId>(question.shard())), " cannot be copied from here now"));
  context.After(delay, PieceToSend{peer, question.SerializeAsString()});
}

// The replica reports damage, and gives way to an intact one if there is any. After other errors the receiver retries.
void Snapshots::ReadFailed(const std::string& peer, const Frame& question, StateDamaged failure, Context& context) {
  if (!absl::IsDataLoss(failure.error)) return;
  views_.erase({peer, question.shard()});
  const std::string name = ReplicaName(static_cast<ShardId>(question.shard()), cluster_.self().name);
  if (const auto replica = context.system().Lookup<Replica>(name); replica.ok()) replica->Tell(std::move(failure));
  Refuse(peer, question, kPauseAfterDamage, context);
}

void Snapshots::GivePiece(const std::string& peer, const Frame& question, View& source, Context& context) {
  if (source.view == nullptr || context.Now() < source.due) return KeepAlive(peer, question);
  source.due = Instant::Never();
  const size_t max_bytes = std::clamp<uint64_t>(rate_ / kMinPiecesPerSecond, 1, kPieceBytes);
  context.RunBlocking(
      [view = source.view, question, max_bytes]() -> absl::StatusOr<Frame> {
        bool same = false;
        absl::StatusOr<StateView::Piece> piece = ReadPiece(*view, question, max_bytes, same);
        if (!piece.ok()) return piece.status();
        Frame answer = question;
        answer.set_answer(true);
        answer.set_same(same);
        for (KeyRecord& record : piece->records) {
          auto& to = *answer.add_records();
          to.set_key(std::move(record.key));
          to.set_value(std::move(record.record.value));
          to.set_version(record.record.version);
          to.set_expires(record.record.expires);
          to.set_kind(static_cast<uint32_t>(record.kind));
        }
        for (AnswersRow& answers : piece->answers) {
          auto& to = *answer.add_answers();
          to.set_index(answers.index.value());
          to.set_row(std::move(answers.row));
        }
        answer.set_next(std::move(piece->next));
        answer.set_applied(EncodeApplied(view->applied()));
        answer.set_layout(view->layout().boundary());
        return answer;
      },
      [this, peer, question, context](const absl::StatusOr<Frame>& answer) mutable {
        const auto found = views_.find({peer, question.shard()});
        if (found == views_.end() || found->second.transfer != question.fetch()) return;
        View& source = found->second;
        const Instant now = source.due = context.Now();
        if (!answer.ok()) return ReadFailed(peer, question, {source.state, answer.status()}, context);
        if (answer->next().empty()) source.view = nullptr;
        PieceToSend piece{peer, answer->SerializeAsString()};
        const Instant at = source.due = std::max(now, next_piece_);
        next_piece_ = at + absl::Seconds(1) * static_cast<double>(piece.frame.size()) / static_cast<double>(rate_);
        at == now ? Handle(std::move(piece), context) : (void)context.After(at - now, std::move(piece));
      });
}

void Snapshots::Handle(PieceToSend piece, Context&) {
  (void)transport_.Send(piece.peer, Lane::kBulk, std::move(piece.frame));
}

void Snapshots::Handle(SnapshotTick, Context& context) {
  std::erase_if(views_, [&](const auto& view) { return context.Now() - view.second.used > kPatience; });
  for (auto& [shard, reply] : std::exchange(cancelling_, {})) Handle(CancelFetch{shard}, std::move(reply), context);
  std::vector<StateId> stuck;
  for (auto& [state, fetch] : fetches_) {
    if (fetch.stalled) WriteOut(state, fetch, context);
    if (fetch.writing) continue;
    if (context.Now() - fetch.progress > kPatience) {
      stuck.push_back(state);
    } else if (context.Now() - fetch.progress > kAskAgain) {
      Ask(state, fetch, context);  // a frame may have been lost
    }
  }
  for (StateId state : stuck) End(state, absl::DeadlineExceededError("the other node has stopped answering"), context);
}

}  // namespace troupe
