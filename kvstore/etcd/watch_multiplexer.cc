#include "kvstore/etcd/watch_multiplexer.h"

#include <algorithm>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::etcd {
namespace {

constexpr int64_t kNoWatchId = -1;
constexpr int kProgressSeconds = 5;
// Enough for any page, and for any revision that the feed keeps.
constexpr size_t kFetchBytes = kRecentEventBytes + WatchOutput::kRoundBytes;

constexpr size_t kBytesOfRequest = 256;
// A few small requests of a stream may wait whatever other streams hold.
constexpr size_t kOwnRequestBytes = 1 << 10;
constexpr size_t kBytesOfStream = (2 << 10) + kOwnRequestBytes + WatchOutput::kUnreservedBytes;
constexpr size_t kBytesOfWatch = 768;
constexpr size_t kCopiesOfWatchedKey = 4;

constexpr EtcdError kWatcherStalled{absl::StatusCode::kUnavailable, "the client reads its watch stream too slowly"};
// etcd puts its error into the cancel reason as Go prints it, and Go's client compares that text.
constexpr char kWatchDeniedReason[] = "rpc error: code = PermissionDenied desc = etcdserver: permission denied";

// A watch of the empty key is one of the smallest key.
KeyBounds WatchedKeys(const etcdserverpb::WatchCreateRequest& request) {
  return BoundsOfRange(request.key().empty() ? std::string(1, '\0') : request.key(), request.range_end());
}

// The revision in the header of a response with these events. As in etcd, a watch that has caught up gets the revision
// of its creation. But clients resume from the header, so it stays below any event that is still to be sent.
int64_t HeaderRevision(const EventCursor& cursor, const EventWindow::Selection& selection) {
  const int64_t complete_through = selection.next - 1;
  return std::max(selection.last_event, std::min(cursor.created_revision, complete_through));
}

}  // namespace

class WatchMultiplexer::Session final : public ClientSession<etcdserverpb::WatchRequest> {
 public:
  Session(WatchContext& context, const std::string& keyspace, std::shared_ptr<WatchMultiplexer> stream,
          WatchPermission may_watch)
      : strand_(context.strand),
        shared_memory_(context.requests),
        may_watch_(std::move(may_watch)),
        stream_(std::move(stream)) {
    strand_->Post([stream = stream_, keyspace] {
      ++stream->context_.streams;
      stream->feed_ = &KeyspaceFeed::Join(stream->context_, keyspace, stream);
      stream->registration_ = stream->feed_->Register(kBytesOfStream);
      if (stream->registration_ == nullptr) stream->Finish(kTooManyRequests());
    });
  }

  ~Session() override {
    strand_->Post([stream = std::move(stream_)] {
      --stream->context_.streams;
      stream->Stop();
      stream->feed_->Leave(*stream);
    });
  }

  void Receive(etcdserverpb::WatchRequest request) override {
    if (refused_) return;
    request.DiscardUnknownFields();
    const size_t bytes = kBytesOfRequest + request.SpaceUsedLong();
    ReadReservation memory = shared_memory_.TryReserve(bytes);
    if (memory == nullptr && bytes <= kOwnRequestBytes) memory = own_memory_.TryReserve(bytes);
    refused_ = memory == nullptr;
    if (refused_) return strand_->Post([stream = stream_] { stream->Finish(kTooManyRequests()); });
    const bool denied =
        request.has_create_request() && may_watch_ != nullptr && !may_watch_(WatchedKeys(request.create_request()));
    strand_->Post([stream = stream_, request = std::move(request), memory = std::move(memory), denied]() mutable {
      if (stream->stopped_) return;
      stream->requests_.push_back({std::move(request), std::move(memory), stream->feed_->Synchronize(), denied});
      stream->feed_->Notify(*stream);
    });
  }

  bool Drain() override { return true; }

 private:
  const std::shared_ptr<WatchStrand> strand_;
  const ReadBudget shared_memory_;
  const ReadBudget own_memory_{kOwnRequestBytes};
  const WatchPermission may_watch_;
  std::shared_ptr<WatchMultiplexer> stream_;
  bool refused_ = false;
};

std::unique_ptr<ClientSession<etcdserverpb::WatchRequest>> WatchMultiplexer::Open(WatchContext& context,
                                                                                  const std::string& keyspace,
                                                                                  bool require_leader,
                                                                                  std::shared_ptr<ClientSink> sink,
                                                                                  WatchPermission may_watch) {
  auto stream = std::make_shared<WatchMultiplexer>(context, require_leader, std::move(sink));
  return std::make_unique<Session>(context, keyspace, std::move(stream), std::move(may_watch));
}

WatchMultiplexer::WatchMultiplexer(WatchContext& context, bool require_leader, std::shared_ptr<ClientSink> sink)
    : context_(context),
      id_(++context.last_stream_id),
      require_leader_(require_leader),
      output_(std::move(sink), context.rounds) {}

void WatchMultiplexer::Answer(Request& request) {
  if (request.message.has_create_request()) {
    Create(std::move(*request.message.mutable_create_request()), request.denied);
  } else if (request.message.has_cancel_request()) {
    Cancel(request.message.cancel_request().watch_id());
  } else if (request.message.has_progress_request()) {
    ++progress_requests_;
  }
}

void WatchMultiplexer::Create(etcdserverpb::WatchCreateRequest request, bool denied) {
  if (request.key().empty()) request.set_key(std::string(1, '\0'));
  const int64_t start = request.start_revision(), now = feed_->revision();
  EventFilter filter{
      .keys = WatchedKeys(request), .prev_kv = request.prev_kv(), .compacted = std::min(feed_->compacted(), now)};
  for (const int excluded : request.filters()) {
    if (excluded == etcdserverpb::WatchCreateRequest::NOPUT) filter.puts = false;
    if (excluded == etcdserverpb::WatchCreateRequest::NODELETE) filter.deletes = false;
  }

  ReadReservation registration = feed_->Register(kBytesOfWatch + kCopiesOfWatchedKey * request.ByteSizeLong());
  int64_t id = request.watch_id();
  etcdserverpb::WatchResponse response = Response(kNoWatchId, now);
  response.set_created(true);
  if (start < 0) {
    response.set_cancel_reason(std::string(kCompacted().message()));
  } else if (denied) {
    response.set_cancel_reason(kWatchDeniedReason);
  } else if (!filter.keys.EndsAfter(filter.keys.begin)) {
    response.set_cancel_reason("mvcc: watcher range is empty");
  } else if (id != 0 && cursors_.contains(id)) {
    response.set_cancel_reason("mvcc: duplicate watch ID provided on the WatchStream");
  } else if (registration == nullptr) {
    response.set_cancel_reason(std::string(kTooManyRequests().message()));
  }
  response.set_canceled(!response.cancel_reason().empty());
  if (response.canceled()) return output_.Send(std::move(response));
  if (id == 0) {
    while (cursors_.contains(next_watch_id_)) ++next_watch_id_;
    id = next_watch_id_++;
  }
  response.set_watch_id(id);
  output_.Send(std::move(response));

  cursors_[id] = std::make_shared<EventCursor>(
      EventCursor{this, id, std::move(request), now, std::move(registration), std::move(filter)});
  EventCursor& cursor = *cursors_[id];
  cursor.next = start == 0 ? now + 1 : start;
  // The feed may already have a part of the next revision.
  cursor.last = feed_->recent().end().index == 0 ? now : now + 1;
  feed_->Add(cursor);
  ++context_.watches;
  if (cursor.idle()) return;
  if (start != 0 && start < feed_->compacted()) cursor.compact_revision = feed_->compacted();
  Schedule(cursor);
}

void WatchMultiplexer::Cancel(int64_t id) {
  const auto found = cursors_.extract(id);
  if (found.empty()) return;
  EventCursor& cursor = *found.mapped();
  if (cursor.compact_revision == 0 && feed_->HasEventsOf(cursor)) SendRecent(cursor);
  Retire(cursor);
  etcdserverpb::WatchResponse response = Response(id, feed_->revision());
  response.set_canceled(true);
  output_.Send(std::move(response));
}

void WatchMultiplexer::Retire(EventCursor& cursor) {
  if (std::exchange(cursor.canceled, true)) return;
  feed_->Remove(cursor);
  unlocated_.erase(cursor.id);
  --context_.watches;
}

void WatchMultiplexer::Finish(const absl::Status& status) {
  if (!stopped_) output_.sink().Finish(status);
  Stop();
}

void WatchMultiplexer::Stop() {
  stopped_ = true;
  for (const auto& [id, cursor] : std::exchange(cursors_, {})) Retire(*cursor);
  requests_.clear();
  fetch_ = nullptr;
}

void WatchMultiplexer::Offer(EventCursor& cursor, const etcdserverpb::Event& event) {
  const int64_t revision = event.kv().mod_revision();
  const bool deleted = event.type() == etcdserverpb::Event::DELETE;
  if (revision < cursor.next || !cursor.filter.Matches(event.kv().key(), deleted)) return;
  if (cursor.idle()) cursor.next = revision;
  cursor.last = revision;
  if (cursor.filter.WantsPrevious(revision) && LacksPrevious(event)) cursor.last_incomplete = revision;
  Schedule(cursor);
}

void WatchMultiplexer::CancelBelow(int64_t revision, int64_t compact_revision) {
  for (const auto& [id, cursor] : cursors_) {
    if (cursor->next >= revision) continue;
    cursor->compact_revision = compact_revision;
    Schedule(*cursor);
  }
}

void WatchMultiplexer::Tick(bool leaderless) {
  if (leaderless && require_leader_) return Finish(kNoLeader());
  if (fetch_ != nullptr && fetch_->memory == nullptr && !leaderless) {
    if (!delivery_.has_value()) behind_.push_back(fetch_->cursor);
    fetch_ = nullptr;
    feed_->Notify(*this);
  }
  if (++seconds_ % kProgressSeconds != 0) return;
  for (const auto& [id, cursor] : cursors_) {
    if (!cursor->request.progress_notify() || !std::exchange(cursor->quiet, true)) continue;
    cursor->progress_due = true;
    Schedule(*cursor);
  }
}

void WatchMultiplexer::Schedule(EventCursor& cursor) {
  if (std::exchange(cursor.queued, true)) return;
  unlocated_.erase(cursor.id);
  ready_.push_back(cursors_.at(cursor.id));
  feed_->Notify(*this);
}

void WatchMultiplexer::Pump() {
  if (blocked_ || stopped_ || (delivery_.has_value() && !Deliver())) return;
  output_.BeginRound();
  ready_.splice(ready_.end(), ahead_);
  while (output_.Reserve(0) && Step()) {
  }
  // The cursors that are left need the room of what was sent.
  if (output_.EndRound() || !ready_.empty()) return PumpWhenRead();
  FetchNext();
  if (!requests_.empty() || !ahead_.empty()) feed_->Notify(*this);
}

void WatchMultiplexer::PumpWhenRead() {
  if (std::exchange(blocked_, true)) return;
  output_.sink().WhenRead(context_.strand->Bind(weak_from_this(), [this] {
    blocked_ = false;
    output_.OnRead();
    // Here too, or a busy cursor would keep the others from catching up.
    FetchNext();
    Pump();
  }));
}

bool WatchMultiplexer::Step() {
  if (progress_requests_ > 0 && ready_.empty() && behind_.empty() && unlocated_.empty() && fetch_ == nullptr) {
    SendProgress();
  } else if (!requests_.empty() && feed_->IsConfirmed(requests_.front().ticket)) {
    Answer(requests_.front());
    requests_.pop_front();
  } else if (!ready_.empty() && Serve(ready_.front())) {
    ready_.pop_front();
  } else {
    return false;
  }
  return true;
}

bool WatchMultiplexer::Serve(const Cursor& cursor) {
  if (cursor->canceled) return true;
  if (cursor->compact_revision != 0) {
    // As in etcd, this header has no revision, and the ID stays taken until the client cancels it.
    etcdserverpb::WatchResponse response = Response(cursor->id, 0);
    response.set_canceled(true);
    response.set_compact_revision(cursor->compact_revision);
    output_.Send(std::move(response));
    Retire(*cursor);
  } else if (cursor->idle()) {
    cursor->queued = false;
    if (std::exchange(cursor->progress_due, false) && cursor->request.start_revision() <= feed_->revision()) {
      output_.Send(Response(cursor->id, feed_->revision()));
    }
  } else if (cursor->next > feed_->revision()) {
    ahead_.push_back(cursor);
  } else if (!feed_->HasEventsOf(*cursor)) {
    CatchUp(cursor);
  } else if (SendRecent(*cursor)) {
    ready_.push_back(cursor);
  } else if (output_.has_unread()) {
    return false;
  } else {
    behind_.push_back(cursor);
  }
  return true;
}

void WatchMultiplexer::CatchUp(const Cursor& cursor) {
  EventBacklog& backlog = cursor->backlog;
  backlog.DropBelow(cursor->next);
  if (backlog.first_revision() > cursor->next) {
    cursor->next = backlog.first_revision();
    ready_.push_back(cursor);
  } else if (backlog.end().revision > cursor->next) {
    behind_.push_back(cursor);
  } else {
    cursor->queued = false;
    unlocated_.insert(cursor->id);
    feed_->Locate(cursor);
  }
}

bool WatchMultiplexer::SendRecent(EventCursor& cursor) {
  const int64_t through = std::min(cursor.last, feed_->revision());
  for (const size_t max_bytes : {WatchOutput::kRoundBytes, WatchOutput::kUnreservedBytes}) {
    const EventWindow::Selection selection = feed_->recent().Select(cursor.filter, cursor.next, through, max_bytes);
    if (!output_.Reserve(selection.bytes)) continue;
    MoveCursor(cursor, selection.next, selection.events.size());
    if (selection.events.empty()) return true;
    output_.Send(Response(cursor.id, HeaderRevision(cursor, selection)), selection, cursor.request.fragment());
    return true;
  }
  return false;
}

void WatchMultiplexer::MoveCursor(EventCursor& cursor, int64_t next, size_t events_sent) {
  cursor.next = next;
  cursor.backlog.DropBelow(next);
  if (events_sent == 0) return;
  cursor.quiet = false;
  cursor.progress_due = false;
  context_.events_sent += events_sent;
}

void WatchMultiplexer::SendProgress() {
  --progress_requests_;
  bool watching = false;
  for (const auto& [id, cursor] : cursors_) {
    if (cursor->canceled) continue;
    if (cursor->request.start_revision() > feed_->revision()) return;
    watching = true;
  }
  if (watching) output_.Send(Response(kNoWatchId, feed_->revision()));
}

etcdserverpb::WatchResponse WatchMultiplexer::Response(int64_t watch_id, int64_t revision) const {
  etcdserverpb::WatchResponse response;
  *response.mutable_header() = feed_->header();
  response.mutable_header()->set_revision(revision);
  response.set_watch_id(watch_id);
  return response;
}

void WatchMultiplexer::FetchNext() {
  if (stopped_ || fetch_ != nullptr || delivery_.has_value() || behind_.empty()) return;
  BeginFetch(behind_.front());
  behind_.pop_front();
}

void WatchMultiplexer::BeginFetch(const Cursor& cursor) {
  fetch_ = std::make_shared<Fetch>(
      Fetch{cursor, std::make_unique<ReplyMemory>(context_.fetches), EventWindow(cursor->next)});
  ReserveForFetch();
}

// It needs no deadline: the holders' reads have one, and their deliveries are preempted.
void WatchMultiplexer::ReserveForFetch() {
  fetch_->memory->Resize(fetch_->events.bytes() + kFetchBytes, context_.node.executor(), Instant::Never())
      .Then(context_.strand->Bind(
          fetch_, [this](const absl::Status& reserved) { reserved.ok() ? FetchPage() : Finish(kNoLeader()); }));
}

void WatchMultiplexer::FetchPage() {
  const EventCursor& cursor = *fetch_->cursor;
  const int64_t through = delivery_.has_value() ? run_.through : cursor.backlog.end().revision - 1;
  if (cursor.ended() || feed_->HasEventsOf(cursor) || through < cursor.next) return EndFetch();
  EtcdEventQuery query;
  cursor.backlog.Narrow(query, through);
  *query.mutable_from() = fetch_->events.end().ToProto();
  query.set_incarnation(feed_->incarnation());
  query.set_key(cursor.request.key());
  query.set_range_end(cursor.request.range_end());
  query.set_prev_kv(cursor.request.prev_kv());
  query.set_resumes(true);
  context_.node.leader()
      .ReadEvents(feed_->keyspace(), std::move(query), absl::ZeroDuration(), kMaxTimeout)
      .Then(context_.strand->Bind(fetch_, [this](const auto& page) { OnFetched(page); }));
}

void WatchMultiplexer::OnFetched(const absl::StatusOr<EtcdEventPage>& page) {
  EventCursor& cursor = *fetch_->cursor;
  if (!page.ok()) {
    *fetch_ = {fetch_->cursor, nullptr, EventWindow(cursor.next)};
    return;
  }
  context_.events_scanned += page->scanned();
  fetch_->events.Append(*page, cursor.filter);
  if (page->compacted()) {
    cursor.compact_revision = page->head().compacted();
  } else if (fetch_->events.last() < (delivery_.has_value() ? run_.through : cursor.next)) {
    if (fetch_->events.bytes() <= context_.node.max_reply_bytes()) return ReserveForFetch();
    // This makes clients list again. After any other error they would retry the same revision forever.
    cursor.compact_revision = cursor.next + 1;
  }
  EndFetch();
}

void WatchMultiplexer::EndFetch() {
  const std::shared_ptr<Fetch> fetch = std::move(fetch_);
  const EventCursor& cursor = *fetch->cursor;
  const bool recent = feed_->HasEventsOf(cursor);
  const EventWindow& events = recent ? feed_->recent() : fetch->events;
  const bool rebuilds = delivery_.has_value();
  if (!rebuilds) {
    // Never beyond the feed, whose revision a later progress notification names.
    int64_t through = std::min(events.last(), feed_->revision());
    if (recent) through = events.Select(cursor.filter, cursor.next, through, WatchOutput::kRoundBytes).next - 1;
    run_ = {fetch->cursor, Response(cursor.id, 0), through};
    delivery_.emplace(context_, output_.sink());
  }
  // A rebuild differs if the events were compacted in the meantime.
  if (!delivery_->Load(SerializeRun(events), std::move(fetch->memory))) return Finish(kWatcherStalled());
  rebuilds ? Pump() : PumpWhenRead();
}

std::vector<std::string> WatchMultiplexer::SerializeRun(const EventWindow& events) {
  EventCursor& cursor = *run_.cursor;
  std::vector<std::string> messages;
  int64_t next = cursor.next;
  run_.events = 0;
  while (next <= run_.through && !cursor.ended()) {
    const EventWindow::Selection selection = events.Select(cursor.filter, next, run_.through, WatchOutput::kRoundBytes);
    if (selection.bytes > context_.node.max_reply_bytes()) {
      if (messages.empty()) cursor.compact_revision = selection.last_event + 1;
      break;
    }
    next = selection.next;
    if (selection.events.empty()) break;
    run_.events += selection.events.size();
    run_.response.mutable_header()->set_revision(HeaderRevision(cursor, selection));
    SerializeWatchResponse(run_.response, selection, cursor.request.fragment(), messages);
  }
  run_.through = next - 1;
  return messages;
}

bool WatchMultiplexer::Deliver() {
  const WatchDelivery::Outcome outcome = delivery_->SendNext();
  if (outcome == WatchDelivery::Outcome::kSent) PumpWhenRead();
  if (outcome == WatchDelivery::Outcome::kNeedsLoad && fetch_ == nullptr) BeginFetch(run_.cursor);
  if (outcome != WatchDelivery::Outcome::kComplete) return false;
  delivery_.reset();
  MoveCursor(*run_.cursor, run_.through + 1, run_.events);
  ready_.push_back(std::move(run_.cursor));
  return true;
}

}  // namespace troupe::etcd
