#include "kvstore/replica/links/snapshot_sender.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"
#include "kvstore/replica/commands/requests.h"
#include "kvstore/replica/links/snapshot_meter.h"
#include "kvstore/replica/replica.h"
#include "kvstore/storage/rows.h"

namespace troupe {
namespace {

// Damage does not pass, so the receiver should not retry at once.
constexpr Duration kPauseAfterDamage = absl::Seconds(1);
// At a low rate pieces are smaller, so that each is due before its receiver asks again.
constexpr uint64_t kMinPiecesPerSecond = 8;

// About what the piece takes in the receiver's memory.
size_t MemoryOfPiece(const StateView::Piece& piece) {
  size_t bytes = 0;
  for (const KeyRecord& row : piece.records) bytes += sizeof(row) + row.key.size() + row.record.value.size();
  for (const AnswersRow& answers : piece.answers) bytes += sizeof(answers) + answers.row.size();
  return bytes;
}

void MoveRows(StateView::Piece& piece, internal::v1::SnapshotFrame& frame) {
  for (KeyRecord& record : piece.records) {
    auto& to = *frame.add_records();
    to.set_key(std::move(record.key));
    to.set_value(std::move(record.record.value));
    to.set_version(record.record.version);
    to.set_expires(record.record.expires);
    to.set_kind(static_cast<uint32_t>(record.kind));
  }
  for (AnswersRow& answers : piece.answers) {
    auto& to = *frame.add_answers();
    to.set_index(answers.index.value());
    to.set_row(std::move(answers.row));
  }
}

}  // namespace

// Answers the requests of one transfer, on one blocking thread at a time.
class SnapshotSender::PieceReader {
 public:
  PieceReader(std::unique_ptr<StateView> view, StateStats stats, StateSize size, uint64_t rate)
      : view_(std::move(view)),
        meter_(stats),
        size_(size),
        piece_bytes_(std::clamp<uint64_t>(rate / kMinPiecesPerSecond, 1, Snapshots::kPieceBytes)) {}

  absl::StatusOr<Frame> Read(const Frame& request, size_t window_bytes) {
    absl::StatusOr<StateView::Piece> piece = view_->Read(request.from(), piece_bytes_);
    if (!piece.ok()) return piece.status();
    const bool same = request.has_piece_hash() && HashOfPiece(*piece) == request.piece_hash();
    share_.reset();
    if (!furthest_.has_value() || request.from() > *furthest_) {
      furthest_ = request.from();
      share_ = meter_.Count(*piece);
    }
    Frame response = request;
    response.set_answer(true);
    response.set_same(same);
    if (!same) MoveRows(*piece, response);
    response.set_next(std::move(piece->next));
    response.set_applied(EncodeApplied(view_->applied()));
    response.set_layout(view_->layout().boundary());
    if (request.from().empty()) response.set_stored_bytes(size_.bytes);
    Announce(window_bytes, response);
    return response;
  }

  const AppliedPoint& applied() const { return view_->applied(); }
  // TransferProgress::share of the piece that was read last. None if that was a retry.
  std::optional<double> share() const { return share_; }

 private:
  // Reads ahead to find where pieces begin. They are not kept, so a slow receiver costs this node no memory.
  void Announce(size_t window_bytes, Frame& response) {
    response.set_piece_bytes(static_cast<uint32_t>(piece_bytes_));
    announced_.erase(announced_.begin(), announced_.upper_bound(response.from()));
    if (announced_.empty()) unannounced_ = response.next();
    size_t bytes = 0;
    for (const auto& [place, size] : announced_) bytes += size;
    for (size_t i = 0; i < Snapshots::kGrowthPerRoundTrip; ++i) {
      if (unannounced_.empty() || bytes >= window_bytes || announced_.size() >= Snapshots::kMaxPiecesInFlight) return;
      absl::StatusOr<StateView::Piece> piece = view_->Read(unannounced_, piece_bytes_);
      if (!piece.ok()) return;  // the request for that piece will find the error
      bytes += announced_[unannounced_] = MemoryOfPiece(*piece);
      response.add_upcoming(std::exchange(unannounced_, std::move(piece->next)));
    }
  }

  const std::unique_ptr<StateView> view_;
  SnapshotMeter meter_;
  const StateSize size_;
  const size_t piece_bytes_;
  std::optional<std::string> furthest_;  // the place of the last piece that was counted
  std::optional<double> share_;
  std::map<std::string, size_t> announced_;  // the places and sizes of those pieces that are not sent yet
  std::string unannounced_;                  // the place after them; empty at the end
};

template <typename Message>
void SnapshotSender::TellReplica(const Key& key, Message message, Context& context) const {
  const std::string name = ReplicaName(static_cast<ShardId>(key.second), cluster_.self().name);
  if (const auto replica = context.system().Lookup<Replica>(name); replica.ok()) replica->Tell(std::move(message));
}

SnapshotSender::Transfer* SnapshotSender::Find(const Key& key, uint64_t id) {
  const auto found = transfers_.find(key);
  return found != transfers_.end() && found->second.id == id ? &found->second : nullptr;
}

void SnapshotSender::OnRequest(const std::string& peer, const Frame& request, Context& context) {
  const Key key(peer, request.shard());
  Transfer* const transfer = Find(key, request.fetch());
  transfer == nullptr ? Open(key, request, context) : Enqueue(key, *transfer, request, context);
}

void SnapshotSender::Open(const Key& key, const Frame& request, Context& context) {
  const std::map<ShardId, Copy> copies = disk_.logs.Copies();
  const auto copy = copies.find(static_cast<ShardId>(request.shard()));
  const bool busy = transfers_.size() - transfers_.count(key) >= Snapshots::kMaxViews;
  if (copy == copies.end() || busy || !request.from().empty()) {
    return Refuse(key, request, absl::ZeroDuration(), context);
  }
  const StateId state = copy->second.state;
  auto open = [&states = disk_.states, state, rate = limits_.rate]() -> absl::StatusOr<std::shared_ptr<PieceReader>> {
    const StateStats stats = states.Stats({state}).value_or(StateStats());
    absl::StatusOr<std::unique_ptr<StateView>> view = states.OpenView(state);
    if (!view.ok()) return view.status();
    return std::make_shared<PieceReader>(*std::move(view), stats, states.Sizes({state})[state], rate);
  };
  auto opened = [this, context, key, request, state](absl::StatusOr<std::shared_ptr<PieceReader>> reader) mutable {
    if (!reader.ok()) return ReadFailed(key, request, {state, reader.status()}, context);
    // Without anything in it, the log alone is enough. The receiver asks again.
    if ((**reader).applied().point.index == raft::LogIndex()) return;
    // A snapshot is of a whole entry, and the next request will find this one applied.
    if ((**reader).applied().partial_requests > 0) return;
    // A request that came twice has opened two views. All pieces must come from one of them.
    if (Find(key, request.fetch()) == nullptr) {
      transfers_[key] = {request.fetch(), state, *std::move(reader), context.Now()};
    }
    Enqueue(key, transfers_.at(key), request, context);
  };
  context.RunBlocking(std::move(open), std::move(opened));
}

void SnapshotSender::Enqueue(const Key& key, Transfer& transfer, const Frame& request, Context& context) {
  transfer.used = context.Now();
  const auto is_same = [&](const Frame& queued) { return queued.from() == request.from(); };
  if (transfer.requests.size() >= Snapshots::kMaxPiecesInFlight || std::ranges::any_of(transfer.requests, is_same)) {
    // Queueing it again would only lengthen the wait.
    Frame keepalive = request;
    keepalive.set_answer(true);
    keepalive.set_from(Snapshots::kKeepalive);
    (void)transport_.Send(key.first, Lane::kBulk, keepalive.SerializeAsString());
    return;
  }
  transfer.requests.push_back(request);
  if (transfer.requests.size() == 1) ReadNext(key, transfer, context);
}

void SnapshotSender::ReadNext(const Key& key, const Transfer& transfer, Context& context) {
  const Frame& request = transfer.requests.front();
  // What is in flight may all wait in this node's transport.
  const size_t window = std::min<uint64_t>(request.window_bytes(), limits_.window_bytes / transfers_.size());
  auto send = [this, context, key, request, reader = transfer.reader](const absl::StatusOr<Frame>& response) mutable {
    Transfer* const current = Find(key, request.fetch());
    if (current == nullptr || current->reader != reader) return;
    if (!response.ok()) {
      current->requests.clear();
      return ReadFailed(key, request, {current->state, response.status()}, context);
    }
    if (const std::optional<double> share = reader->share()) {
      TellReplica(key, TransferProgress{key.first, reader->applied().point.index, *share}, context);
    }
    current->last = response->next().empty();
    PieceToSend piece{key.first, key.second, response->SerializeAsString(), reader};
    const Instant now = context.Now(), at = std::max(now, next_piece_);
    next_piece_ = at + absl::Seconds(1) * static_cast<double>(piece.frame.size()) / static_cast<double>(limits_.rate);
    at == now ? Send(std::move(piece), context) : (void)context.After(at - now, std::move(piece));
  };
  context.RunBlocking([reader = transfer.reader, request, window] { return reader->Read(request, window); },
                      std::move(send));
}

void SnapshotSender::Send(PieceToSend piece, Context& context) {
  (void)transport_.Send(piece.peer, Lane::kBulk, std::move(piece.frame));
  const auto found = transfers_.find({piece.peer, piece.shard});
  if (found == transfers_.end() || found->second.reader != piece.reader.lock()) return;
  Transfer& transfer = found->second;
  transfer.used = context.Now();
  transfer.requests.pop_front();
  if (!transfer.requests.empty()) return ReadNext(found->first, transfer, context);
  if (transfer.last) transfers_.erase(found);
}

void SnapshotSender::Refuse(const Key& key, Frame request, Duration delay, Context& context) {
  request.set_answer(true);
  request.set_error(absl::StrCat(ShardName(static_cast<ShardId>(key.second)), " cannot be copied from here now"));
  context.After(delay, PieceToSend{key.first, key.second, request.SerializeAsString()});
}

// The replica reports damage, and gives way to an intact one if there is any. After other errors the receiver retries.
void SnapshotSender::ReadFailed(const Key& key, const Frame& request, StateDamaged failure, Context& context) {
  if (!absl::IsDataLoss(failure.error)) return;
  transfers_.erase(key);
  TellReplica(key, std::move(failure), context);
  Refuse(key, request, kPauseAfterDamage, context);
}

void SnapshotSender::OnPeerLost(const std::string& peer) {
  std::erase_if(transfers_, [&](const auto& each) { return each.first.first == peer; });
}

void SnapshotSender::Tick(Instant now) {
  std::erase_if(transfers_, [&](const auto& each) { return now - each.second.used > Snapshots::kPatience; });
}

}  // namespace troupe
