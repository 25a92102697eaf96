#include "kvstore/replica/links/snapshot_fetcher.h"

#include <algorithm>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/links/raft_links.h"
#include "kvstore/replica/replica.h"
#include "kvstore/storage/rows.h"

namespace troupe {
namespace {

// A frame may be lost without a word, but seldom.
constexpr Duration kAskAgain = absl::Seconds(4);
// A store that is behind with its flushes recovers sooner than a full disk.
constexpr Duration kRetryWhenBusy = absl::Milliseconds(50);
constexpr Duration kRetryWhenFull = absl::Seconds(1);
constexpr Duration kRetryUntilMeasured = absl::Milliseconds(250);
// Each attempt may add a table, and such a store does not compact.
constexpr Duration kRetryWhenDamaged = absl::Minutes(10);
// A smaller snapshot is not worth files of its own.
constexpr size_t kMinImportBytes = 1 << 20;
// Ten minutes. By then the replica has caught up by log, or its leader is gone.
constexpr int kTicksUntilUnfinishedIsDropped = 600;
constexpr char kSnapshotDoesNotFit[] = "the Raft snapshot does not fit above the disk reserve";
constexpr char kGone[] = "the other node is gone";

// The hashes of what the state has at these places. A piece that cannot be read has none, and so is sent again.
using PieceHashes = std::vector<std::optional<uint64_t>>;
absl::StatusOr<PieceHashes> HashPieces(StateStore& states, StateId state, const std::vector<std::string>& places,
                                       size_t piece_bytes) {
  const absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
  if (!view.ok()) return view.status();
  PieceHashes hashes(places.size());
  for (size_t i = 0; i < places.size(); ++i) {
    // The answers are always sent, since the first piece deletes them.
    if (places[i] < OrderedPlace()) continue;
    const absl::StatusOr<StateView::Piece> piece = (**view).Read(places[i], piece_bytes);
    if (piece.ok()) hashes[i] = HashOfPiece(*piece);
  }
  return hashes;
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

SnapshotFetcher::SnapshotFetcher(Cluster& cluster, Transport& transport, Disk disk, SnapshotLimits limits,
                                 Random random)
    : cluster_(cluster), transport_(transport), disk_(std::move(disk)), limits_(limits), random_(random) {
  for (const auto& [shard, state] : disk_.logs.Unfinished()) unfinished_[shard] = {state, disk_.holds->Hold(state)};
  // A state that has lost its name before it was held may be in the middle of being dropped.
  std::map<ShardId, StateId> named = disk_.logs.Unfinished();
  std::erase_if(unfinished_, [&named](const auto& each) { return named[each.first] != each.second.state; });
}

void SnapshotFetcher::Add(FetchState fetch, Reply<FetchedState> reply, Context& context) {
  waiting_.emplace_back(fetch, std::move(reply));
  BeginFetches(context);
}

void SnapshotFetcher::BeginFetches(Context& context) {
  while (!waiting_.empty() && beginning_.size() + fetches_.size() < Snapshots::kMaxFetches) {
    auto [what, reply] = std::move(waiting_.front());
    waiting_.pop_front();
    const std::optional<Directory::Holder> source = cluster_.Find(NodeName(what.from));
    if (!source.has_value()) {
      reply(absl::UnavailableError(absl::StrCat("the address of node ", what.from, " is unknown")));
      continue;
    }
    std::unique_ptr<SpaceReservation> space = Reserve(what);
    if (space == nullptr) {
      reply(absl::ResourceExhaustedError(kSnapshotDoesNotFit));
      continue;
    }
    Fetch fetch{.what = what, .reply = std::move(reply), .peer = source->node.address, .space = std::move(space)};
    if (const auto unfinished = unfinished_.extract(what.shard); !unfinished.empty()) {
      fetch.resumes = true;
      Fill(unfinished.mapped().state, std::move(fetch), context);
      continue;
    }
    beginning_.insert(what.shard);
    // The number is taken for good before the first byte is written under it: after a crash, a second fetch under the
    // same number would mix two states.
    auto [number, taken] = MakeFuture<StateId>();
    disk_.writer.TakeState(what.shard, [taken = std::move(taken)](StateId state) mutable { taken(state); });
    context.Then(std::move(number), [this, context, fetch = std::move(fetch)](absl::StatusOr<StateId> state) mutable {
      beginning_.erase(beginning_.find(fetch.what.shard));
      if (!state.ok()) return;  // the disk has failed, and the process ends
      fetch.space->Track(*state);
      Fill(*state, std::move(fetch), context);
    });
  }
}

std::unique_ptr<SpaceReservation> SnapshotFetcher::Reserve(const FetchState& what) {
  const SpaceClaim claim{.use = SpaceUse::kTransfer, .shard = what.shard, .bytes = PeakBytes(what.bytes)};
  // The map is small, and a full cluster needs it to add nodes.
  if (what.shard == kMapShard) return disk_.space->Reserve(claim, SpaceLimit::kNone);
  std::optional<StateId> begun;
  if (const auto found = unfinished_.find(what.shard); found != unfinished_.end()) begun = found->second.state;
  std::unique_ptr<SpaceReservation> space = disk_.space->Reserve(claim, SpaceLimit::kSpareSpace, begun);
  if (space != nullptr) return space;
  unfinished_.erase(what.shard);
  return what.needed_for_quorum ? disk_.space->Reserve(claim, SpaceLimit::kUsableReserve) : nullptr;
}

// Unlike End, this lets go of what has been written.
void SnapshotFetcher::GiveUpForSpace(StateId state, Context& context) {
  fetches_.extract(state).mapped().reply(absl::ResourceExhaustedError(kSnapshotDoesNotFit));
  BeginFetches(context);
}

void SnapshotFetcher::Fill(StateId state, Fetch fetch, Context& context) {
  fetch.hold = disk_.holds->Hold(state);
  fetch.progress = context.Now();
  fetch.transfer = random_.Next();
  RequestPieces(state, fetches_[state] = std::move(fetch), context);
}

void SnapshotFetcher::RequestPieces(StateId state, Fetch& fetch, Context& context) {
  // Requests leave in order, since the sender ends the transfer with the last piece. Hashes depend on the layout, which
  // is written with the first.
  if (fetch.hashing || (fetch.resumes && fetch.phase != Phase::kGathering && !fetch.has_written)) return;
  const std::vector<std::string> places = fetch.window.TakeRequests(context.Now());
  if (!fetch.resumes || places.empty()) {
    for (const std::string& place : places) SendRequest(fetch, place, std::nullopt);
    return;
  }
  fetch.hashing = true;
  auto hash = [&states = disk_.states, state, places, bytes = fetch.piece_bytes] {
    return HashPieces(states, state, places, bytes);
  };
  auto send = [this, context, state, places,
               transfer = fetch.transfer](const absl::StatusOr<PieceHashes>& hashes) mutable {
    const auto found = fetches_.find(state);
    if (found == fetches_.end() || found->second.transfer != transfer) return;
    found->second.hashing = false;
    for (size_t i = 0; i < places.size(); ++i) {
      SendRequest(found->second, places[i], hashes.ok() ? (*hashes)[i] : std::nullopt);
    }
    RequestPieces(state, found->second, context);
  };
  context.RunBlocking(std::move(hash), std::move(send));
}

void SnapshotFetcher::SendRequest(const Fetch& fetch, const std::string& place, std::optional<uint64_t> hash) {
  Frame request;
  request.set_cluster_id(cluster_.self().cluster_id);
  request.set_fetch(fetch.transfer);
  request.set_shard(fetch.what.shard);
  request.set_from(place);
  request.set_window_bytes(limits_.window_bytes / fetches_.size());
  if (hash.has_value()) request.set_piece_hash(*hash);
  (void)transport_.Send(fetch.peer, Lane::kBulk, request.SerializeAsString());
}

void SnapshotFetcher::OnPiece(const std::string& peer, Frame piece, Context& context) {
  const auto found =
      std::ranges::find_if(fetches_, [&](const auto& each) { return each.second.transfer == piece.fetch(); });
  if (found == fetches_.end() || found->second.peer != peer) return;
  Fetch& fetch = found->second;
  const bool keepalive = piece.from() == Snapshots::kKeepalive;
  if (!keepalive && !fetch.window.Add(std::move(piece), context.Now())) return;
  fetch.progress = context.Now();
  Advance(found->first, fetch, context);
}

void SnapshotFetcher::Advance(StateId state, Fetch& fetch, Context& context) {
  while (fetch.phase == Phase::kGathering) {
    const std::optional<Frame> piece = fetch.window.TakeNext();
    if (!piece.has_value()) break;
    if (const absl::Status gathered = Gather(*piece, fetch); !gathered.ok()) return End(state, gathered, context);
    const bool last = piece->next().empty();
    if (!last && !fetch.resumes && fetch.gathered_bytes < limits_.import_bytes) continue;
    const bool small = last && !fetch.has_written && fetch.gathered_bytes < kMinImportBytes;
    // An import cannot replace what is there already.
    fetch.import = !fetch.resumes && !small;
    fetch.part_bytes = std::exchange(fetch.gathered_bytes, 0);
    fetch.part = std::make_shared<const StateChange>(std::exchange(fetch.gathered, {}));
    if (!WriteOut(state, fetch, context)) return;
  }
  RequestPieces(state, fetch, context);
}

absl::Status SnapshotFetcher::Gather(const Frame& piece, Fetch& fetch) {
  if (!piece.error().empty()) return absl::UnavailableError(piece.error());
  if (!BelongsTo(fetch.what, piece)) return absl::InternalError("a snapshot of another shard");
  const absl::StatusOr<AppliedPoint> applied = DecodeApplied(piece.applied());
  if (!applied.ok()) return applied.status();
  if (!piece.from().empty() && (fetch.moment != *applied || fetch.layout != piece.layout())) {
    return absl::UnavailableError("the other node has restarted the snapshot transfer");
  }
  fetch.moment = *applied;
  fetch.layout = piece.layout();
  if (piece.piece_bytes() > 0) fetch.piece_bytes = std::min<size_t>(piece.piece_bytes(), Snapshots::kPieceBytes);
  if (piece.from().empty()) fetch.space->SetSourceBytes(piece.stored_bytes());
  fetch.gathered_bytes += piece.ByteSizeLong();
  AddPiece(piece, fetch.resumes, fetch.gathered);
  if (piece.next().empty()) fetch.gathered.applied = *applied;
  return absl::OkStatus();
}

void SnapshotFetcher::RetryWrite(StateId state, Context& context) {
  const auto found = fetches_.find(state);
  if (found != fetches_.end() && found->second.phase == Phase::kWaitingToWrite) WriteOut(state, found->second, context);
}

bool SnapshotFetcher::WriteOut(StateId state, Fetch& fetch, Context& context) {
  const Admission admission = fetch.space->Admit(fetch.part_bytes);
  if (admission == Admission::kNoSpace) {
    GiveUpForSpace(state, context);
    return false;
  }
  if (admission == Admission::kRetry) {
    fetch.phase = Phase::kWaitingToWrite;
    context.After(kRetryUntilMeasured, RetrySnapshotWrite{state});
    return true;
  }
  fetch.phase = Phase::kWriting;
  auto write = [&states = disk_.states, state, hold = fetch.hold, part = fetch.part, import = fetch.import] {
    return WritePart(states, state, *part, import);
  };
  context.RunBlocking(std::move(write), [this, context, state](absl::StatusOr<FetchedState> fetched) mutable {
    const auto found = fetches_.find(state);
    if (found == fetches_.end()) return;
    Fetch& fetch = found->second;
    const absl::Status& written = fetched.status();
    // A damaged store is replaced at the next start, unless the node must stay up for a backup.
    const bool damaged = absl::IsDataLoss(written);
    if (damaged && !absl::IsAborted(disk_.states.GiveUp())) return disk_.exit(written);
    // Otherwise the disk is behind with its flushes, or full, or no thread is free.
    if (!fetch.ends_after_part && (damaged || absl::IsUnavailable(written) || absl::IsResourceExhausted(written))) {
      fetch.phase = Phase::kWaitingToWrite;
      const Duration pause = absl::IsUnavailable(written) ? kRetryWhenBusy : kRetryWhenFull;
      context.After(damaged ? kRetryWhenDamaged : pause, RetrySnapshotWrite{state});
      return;
    }
    if (!written.ok() || fetch.part->applied.has_value()) return End(state, std::move(fetched), context);
    if (fetch.ends_after_part) return End(state, absl::UnavailableError(kGone), context);
    fetch.phase = Phase::kGathering;
    fetch.part = nullptr;
    fetch.has_written = true;
    fetch.progress = context.Now();
    Advance(state, fetch, context);
  });
  return true;
}

void SnapshotFetcher::End(StateId state, absl::StatusOr<FetchedState> outcome, Context& context) {
  Fetch fetch = std::move(fetches_.extract(state).mapped());
  fetch.space = nullptr;  // the next fetch may need it
  if (outcome.ok()) {
    outcome->hold = std::move(fetch.hold);
    cluster_.health().events().Add({NodeEvent::Kind::kSnapshot, ReplicaName(fetch.what.shard, cluster_.self().name),
                                    absl::StrCat("has got its state from ", fetch.peer)});
  } else {
    unfinished_[fetch.what.shard] = {state, std::move(fetch.hold)};
  }
  fetch.reply(std::move(outcome));
  BeginFetches(context);
}

void SnapshotFetcher::Cancel(ShardId shard, Reply<void> reply, Context& context) {
  if (TryCancel(shard, context)) return reply(absl::OkStatus());
  cancelling_[shard] = std::move(reply);
}

bool SnapshotFetcher::TryCancel(ShardId shard, Context& context) {
  std::erase_if(waiting_, [&](const auto& each) { return each.first.shard == shard; });
  // A replica that was restarted may have left a second fetch behind.
  const auto of_shard = [&](const auto& each) { return each.second.what.shard == shard; };
  for (auto fetch = std::ranges::find_if(fetches_, of_shard); fetch != fetches_.end();
       fetch = std::ranges::find_if(fetches_, of_shard)) {
    if (fetch->second.phase == Phase::kWriting) {
      fetch->second.ends_after_part = true;
      return false;
    }
    End(fetch->first, absl::CancelledError("the replica is erased"), context);
  }
  if (beginning_.contains(shard)) return false;
  unfinished_.erase(shard);
  return true;
}

void SnapshotFetcher::OnPeerLost(const std::string& peer, Context& context) {
  std::vector<StateId> ended;
  for (auto& [state, fetch] : fetches_) {
    if (fetch.peer != peer) continue;
    // Another fetch may go on with this state, and must not do so beside a write.
    if (fetch.phase != Phase::kGathering) {
      fetch.ends_after_part = true;
    } else {
      ended.push_back(state);
    }
  }
  for (StateId state : ended) End(state, absl::UnavailableError(kGone), context);
}

void SnapshotFetcher::Tick(Context& context) {
  for (auto& [shard, reply] : std::exchange(cancelling_, {})) Cancel(shard, std::move(reply), context);
  // Users' writes need the space more than a transfer that may never resume.
  if (disk_.space->volumes().value_or(VolumeSpace()).spare_bytes < 0) unfinished_.clear();
  for (auto& [shard, unfinished] : unfinished_) ++unfinished.ticks;
  std::erase_if(unfinished_, [](const auto& each) { return each.second.ticks > kTicksUntilUnfinishedIsDropped; });
  std::vector<StateId> stuck;
  for (auto& [state, fetch] : fetches_) {
    if (fetch.phase != Phase::kGathering) continue;
    if (context.Now() - fetch.progress > Snapshots::kPatience) {
      stuck.push_back(state);
    } else if (context.Now() - fetch.progress > kAskAgain) {
      fetch.window.OnTimeout();
      RequestPieces(state, fetch, context);
    }
  }
  for (StateId state : stuck) End(state, absl::DeadlineExceededError("the other node has stopped answering"), context);
}

}  // namespace troupe
