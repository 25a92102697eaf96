#include "kvstore/etcd/keyspace_feed.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/watch_multiplexer.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::etcd {
namespace {

// Even an empty page shows that there is a leader.
constexpr int kPollSeconds = 2;
constexpr int kLeaderlessSeconds = 5;
// Watches that resume one after the other enter the scan in groups. Otherwise each would begin it again.
constexpr Duration kAdmissionPeriod = absl::Milliseconds(100);

bool CannotBeServed(const absl::Status& error) {
  return absl::IsFailedPrecondition(error) || error == kKeyspaceClosed();
}

bool EndsHistory(const absl::Status& error) { return CannotBeServed(error) || error == kKeyspaceReplaced(); }

}  // namespace

KeyspaceFeed& KeyspaceFeed::Join(WatchContext& context, const std::string& keyspace,
                                 const std::shared_ptr<WatchMultiplexer>& stream) {
  std::shared_ptr<KeyspaceFeed>& feed = context.feeds[keyspace];
  if (feed == nullptr) {
    feed = std::make_shared<KeyspaceFeed>(context, keyspace);
    context.strand->Post([feed] { feed->Tick(); });
  }
  feed->streams_[stream->id()] = stream;
  return *feed;
}

void KeyspaceFeed::Leave(const WatchMultiplexer& stream) {
  to_notify_.erase(stream.id());
  streams_.erase(stream.id());
}

ReadReservation KeyspaceFeed::Register(size_t bytes) const { return context_.registrations->Reserve(keyspace_, bytes); }

void KeyspaceFeed::Notify(WatchMultiplexer& stream) { to_notify_[stream.id()] = &stream; }

void KeyspaceFeed::Add(EventCursor& cursor) {
  cursor.indexed = cursors_.Add(cursor.filter.keys, &cursor);
  cursor.last_incomplete = recent_.LastIncomplete(cursor.filter, cursor.next);
  if (cursor.filter.prev_kv) prev_kv_keys_.Add(cursor.filter.keys);
}

void KeyspaceFeed::Remove(const EventCursor& cursor) {
  cursors_.Remove(cursor.indexed);
  if (cursor.filter.prev_kv) prev_kv_keys_stale_ = true;
}

bool KeyspaceFeed::HasEventsOf(const EventCursor& cursor) const {
  return cursor.next >= recent_.first() && cursor.next > cursor.last_incomplete;
}

void KeyspaceFeed::Locate(const std::shared_ptr<EventCursor>& cursor) {
  scan_.Join(cursor, std::min(cursor->last, revision()));
  // Posted, so that the cursors which fall behind in the same round are admitted together.
  if (!std::exchange(admission_due_, true)) context_.strand->Post([self = shared_from_this()] { self->AdmitToScan(); });
}

void KeyspaceFeed::AdmitToScan() {
  admission_due_ = scan_.Admit();
  if (!admission_due_) return;
  Read();
  Executor& executor = context_.node.executor();
  executor.RunAt(executor.Now() + kAdmissionPeriod, context_.strand->Bind(weak_from_this(), [this] { AdmitToScan(); }));
}

uint64_t KeyspaceFeed::Synchronize() {
  wanted_ = started_ + 1;
  Read();
  return wanted_;
}

void KeyspaceFeed::Read() {
  const KeyspaceClient leader = context_.node.leader();
  if (confirmed_ < wanted_ && head_read_ == nullptr && !confirms_at_.has_value()) {
    ++started_;
    head_read_ = std::make_shared<bool>();
    EtcdRangeQuery query;
    query.set_incarnation(incarnation_);
    leader.ReadRange(keyspace_, std::move(query), kMaxTimeout)
        .Then(context_.strand->Bind(head_read_, [this](const auto& page) { OnHead(page); }));
  }
  if (is_following() && poll_ == nullptr) {
    poll_ = std::make_shared<bool>();
    EtcdEventQuery query;
    *query.mutable_from() = recent_.end().ToProto();
    query.set_incarnation(incarnation_);
    for (const KeyBounds& keys : prev_kv_keys_.ranges()) *query.add_prev_kv_keys() = BoundsToProto(keys);
    query.set_prev_kv(!query.prev_kv_keys().empty());
    // A keyspace that does not exist yet may appear by a restore, whose history is not news.
    query.set_resumes(incarnation_ != 0);
    leader.ReadEvents(keyspace_, std::move(query), absl::Seconds(kPollSeconds), kMaxTimeout)
        .Then(context_.strand->Bind(poll_, [this](const auto& page) { OnEvents(page); }));
  }
  if (std::optional<EtcdEventQuery> query = scan_.NextQuery()) {
    query->set_incarnation(incarnation_);
    leader.ReadEvents(keyspace_, *std::move(query), absl::ZeroDuration(), kMaxTimeout)
        .Then(context_.strand->Bind(weak_from_this(), [this](const auto& page) { OnLocated(page); }));
  }
}

void KeyspaceFeed::OnHead(const absl::StatusOr<EtcdRangePage>& page) {
  head_read_ = nullptr;
  if (page.ok()) {
    if (!is_following()) {
      recent_ = EventWindow(page->head().revision() + 1);
      incarnation_ = page->head().incarnation();
    }
    Observe(page->head(), page->term());
    confirms_at_ = page->head().revision();
    Advance();
  } else if (is_following()) {
    if (EndsHistory(page.status())) Restart();
  } else if (CannotBeServed(page.status())) {
    silent_seconds_ = 0;
    for (const auto& [id, stream] : streams_) stream->Finish(page.status());
  }
}

void KeyspaceFeed::OnEvents(const absl::StatusOr<EtcdEventPage>& page) {
  poll_ = nullptr;
  if (!page.ok()) {
    if (EndsHistory(page.status())) Restart();
    return;
  }
  incarnation_ = page->head().incarnation();
  Observe(page->head(), page->term());
  if (page->compacted()) {
    for (const auto& [id, stream] : streams_) stream->CancelBelow(compacted_, compacted_);
    recent_ = EventWindow(compacted_);
    return Advance();
  }
  recent_.Append(*page);
  for (const etcdserverpb::Event& event : page->events()) {
    cursors_.VisitCandidates(event.kv().key(),
                             [&event](EventCursor* cursor) { cursor->stream->Offer(*cursor, event); });
  }
  Advance();
}

void KeyspaceFeed::OnLocated(const absl::StatusOr<EtcdEventPage>& page) {
  for (const HistoryScan::Cursor& cursor : scan_.OnPage(page)) cursor->stream->Schedule(*cursor);
  if (!page.ok()) return;
  context_.events_scanned += page->scanned();
  Advance();
}

void KeyspaceFeed::Observe(const EtcdHead& head, uint64_t term) {
  silent_seconds_ = 0;
  compacted_ = std::max(compacted_, head.compacted());
  header_ = context_.node.Header(head, std::max(term, header_.raft_term()));
}

void KeyspaceFeed::Restart() {
  for (const auto& [id, stream] : streams_) stream->CancelBelow(std::numeric_limits<int64_t>::max(), revision() + 1);
  recent_ = EventWindow(1);
  incarnation_ = 0;
  compacted_ = 0;
  poll_ = nullptr;
  head_read_ = nullptr;
  confirmed_ = 0;
  confirms_at_.reset();
  Advance();
}

void KeyspaceFeed::Advance() {
  if (confirms_at_.has_value() && *confirms_at_ <= revision()) {
    confirmed_ = started_;
    confirms_at_.reset();
  }
  for (const auto& [id, stream] : std::exchange(to_notify_, {})) stream->Pump();
  recent_.Trim(std::min(kRecentEventBytes, context_.node.max_reply_bytes() / context_.feeds.size()));
  // Only now, so that the events which were written during a long round share the next one.
  Read();
}

void KeyspaceFeed::Tick() {
  if (streams_.empty()) {
    context_.feeds.erase(keyspace_);
    return;
  }
  // Ticks are counted instead of time, so that a pause of this node is not held against the leader.
  const bool leaderless = ++silent_seconds_ > kPollSeconds + kLeaderlessSeconds;
  for (const auto& [id, stream] : streams_) stream->Tick(leaderless);
  if (std::exchange(prev_kv_keys_stale_, false)) RebuildPrevKvKeys();
  Advance();
  Executor& executor = context_.node.executor();
  executor.RunAt(executor.Now() + absl::Seconds(1), context_.strand->Bind(weak_from_this(), [this] { Tick(); }));
}

void KeyspaceFeed::RebuildPrevKvKeys() {
  prev_kv_keys_ = {};
  cursors_.VisitAll([this](const EventCursor* cursor) {
    if (cursor->filter.prev_kv) prev_kv_keys_.Add(cursor->filter.keys);
  });
}

}  // namespace troupe::etcd
