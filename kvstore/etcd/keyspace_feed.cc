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

ReadReservation KeyspaceFeed::Register(size_t bytes) const {
  std::pair both(registrations_.TryReserve(bytes), context_.registrations.TryReserve(bytes));
  return both.first != nullptr && both.second != nullptr ? std::make_shared<decltype(both)>(std::move(both)) : nullptr;
}

void KeyspaceFeed::Notify(WatchMultiplexer& stream) { to_notify_[stream.id()] = &stream; }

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
    query.set_prev_kv(true);
    // A keyspace that does not exist yet may appear by a restore, whose history is not news.
    query.set_resumes(incarnation_ != 0);
    leader.ReadEvents(keyspace_, std::move(query), absl::Seconds(kPollSeconds), kMaxTimeout)
        .Then(context_.strand->Bind(poll_, [this](const auto& page) { OnEvents(page); }));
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
    cursors_.VisitCandidates(event.kv().key(), [&event](EventCursor* cursor) { cursor->stream.Offer(*cursor, event); });
  }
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
  Advance();
  Executor& executor = context_.node.executor();
  executor.RunAt(executor.Now() + absl::Seconds(1), context_.strand->Bind(weak_from_this(), [this] { Tick(); }));
}

}  // namespace troupe::etcd
