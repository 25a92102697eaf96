#include "kvstore/etcd/watch_multiplexer.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "kvstore/etcd/model/errors.h"
#include "kvstore/keyspace/limits.h"
#include "support/invariants.h"

namespace troupe::etcd {
namespace {

constexpr int64_t kNoWatchId = -1;
constexpr int kProgressSeconds = 5;
// Enough for any page, and for any revision that the feed keeps.
constexpr size_t kFetchBytes = kRecentEventBytes + WatchOutput::kRoundBytes;

// Estimates of the memory that requests, streams and watches take, which is charged to the budgets in WatchContext.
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

EventFilter FilterForWatch(const etcdserverpb::WatchCreateRequest& request, int64_t compacted) {
  EventFilter filter{.keys = WatchedKeys(request), .prev_kv = request.prev_kv(), .compacted = compacted};
  for (const int excluded : request.filters()) {
    if (excluded == etcdserverpb::WatchCreateRequest::NOPUT) filter.puts = false;
    if (excluded == etcdserverpb::WatchCreateRequest::NODELETE) filter.deletes = false;
  }
  return filter;
}

// The revision in the header of a response with these events. As in etcd, a watch that has caught up gets the revision
// of its creation. But clients resume from the header, so it stays below any event that is still to be sent.
int64_t HeaderRevision(const EventCursor& cursor, const EventWindow::Selection& selection) {
  const int64_t complete_through = selection.next - 1;
  return std::max(selection.last_event, std::min(cursor.created_revision, complete_through));
}

}  // namespace

// The side of the stream that the server calls, outside the strand. It touches the stream only through posted work.
class WatchMultiplexer::Session final : public WatchSession {
 public:
  Session(WatchContext& context, const std::string& keyspace, std::shared_ptr<WatchMultiplexer> stream)
      : strand_(context.strand), shared_memory_(context.requests), stream_(std::move(stream)) {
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
    if (memory == nullptr) {
      // The whole stream ends, because clients match responses by order, and so no single request can be left out.
      refused_ = true;
      strand_->Post([stream = stream_] { stream->Finish(kTooManyRequests()); });
      return;
    }
    strand_->Post([stream = stream_, request = std::move(request), memory = std::move(memory)]() mutable {
      if (stream->stopped_) return;
      stream->requests_.push_back(
          {.message = std::move(request), .memory = std::move(memory), .ticket = stream->feed_->Synchronize()});
      stream->feed_->Notify(*stream);
    });
  }

  void SetPermission(WatchPermission may_watch) override {
    strand_->Post([stream = stream_, may_watch = std::move(may_watch)] { stream->SetPermission(may_watch); });
  }

  // The watches go on after the client has closed its side of the stream.
  bool Drain() override { return true; }

 private:
  const std::shared_ptr<WatchStrand> strand_;
  const ReadBudget shared_memory_;
  const ReadBudget own_memory_{kOwnRequestBytes};
  std::shared_ptr<WatchMultiplexer> stream_;
  bool refused_ = false;  // set when a request finds no memory; all later ones are ignored
};

std::unique_ptr<WatchSession> WatchMultiplexer::Open(WatchContext& context, const std::string& keyspace,
                                                     bool require_leader, std::shared_ptr<ClientSink> sink,
                                                     WatchPermission may_watch) {
  auto stream = std::make_shared<WatchMultiplexer>(context, require_leader, std::move(sink), std::move(may_watch));
  return std::make_unique<Session>(context, keyspace, std::move(stream));
}

WatchMultiplexer::WatchMultiplexer(WatchContext& context, bool require_leader, std::shared_ptr<ClientSink> sink,
                                   WatchPermission may_watch)
    : context_(context),
      id_(++context.last_stream_id),
      require_leader_(require_leader),
      may_watch_(std::move(may_watch)),
      output_(std::move(sink), context.rounds) {}

void WatchMultiplexer::SetPermission(WatchPermission may_watch) {
  may_watch_ = std::move(may_watch);
  for (const auto& [id, cursor] : cursors_) {
    if (cursor->canceled || MayWatch(cursor->filter.keys)) continue;
    // A delivery may have stopped in the middle of a response, which must be completed. ReportDenied follows it.
    if (!delivery_.has_value() || cursor != run_.cursor) Retire(*cursor);
    denied_.push_back(cursor);
  }
  if (!denied_.empty()) Pump();
}

void WatchMultiplexer::Answer(Request& request) {
  if (request.message.has_create_request()) {
    Create(std::move(*request.message.mutable_create_request()));
  } else if (request.message.has_cancel_request()) {
    Cancel(request.message.cancel_request().watch_id());
  } else if (request.message.has_progress_request()) {
    ++progress_requests_;
  }
}

void WatchMultiplexer::Create(etcdserverpb::WatchCreateRequest request) {
  // FetchPage passes this key to the leader, which would take an empty one for all keys, and ignore `range_end`.
  if (request.key().empty()) request.set_key(std::string(1, '\0'));
  const int64_t now = feed_->revision();
  // The feed may learn of a compaction before it has the events up to that revision. Those after `now` are new to this
  // watch, so the compaction must not cost them their previous values.
  EventFilter filter = FilterForWatch(request, std::min(feed_->compacted(), now));
  ReadReservation registration = feed_->Register(kBytesOfWatch + kCopiesOfWatchedKey * request.ByteSizeLong());

  // As in etcd, a refused watch is reported as both created and canceled, and the stream goes on.
  etcdserverpb::WatchResponse response = Response(kNoWatchId, now);
  response.set_created(true);
  if (std::string reason = ReasonToRefuse(request, filter.keys, registration); !reason.empty()) {
    response.set_cancel_reason(std::move(reason));
    response.set_canceled(true);
    output_.Send(std::move(response));
    return;
  }
  const int64_t id = request.watch_id() != 0 ? request.watch_id() : AssignWatchId();
  response.set_watch_id(id);
  output_.Send(std::move(response));

  cursors_[id] = std::make_shared<EventCursor>(EventCursor{.stream = this,
                                                           .id = id,
                                                           .request = std::move(request),
                                                           .created_revision = now,
                                                           .registration = std::move(registration),
                                                           .filter = std::move(filter)});
  StartCursor(*cursors_[id]);
}

std::string WatchMultiplexer::ReasonToRefuse(const etcdserverpb::WatchCreateRequest& request, const KeyBounds& keys,
                                             const ReadReservation& registration) const {
  if (request.start_revision() < 0) return std::string(kCompacted().message());
  if (!MayWatch(keys)) return kWatchDeniedReason;
  if (!keys.EndsAfter(keys.begin)) return "mvcc: watcher range is empty";
  if (request.watch_id() != 0 && cursors_.contains(request.watch_id())) {
    return "mvcc: duplicate watch ID provided on the WatchStream";
  }
  if (registration == nullptr) return std::string(kTooManyRequests().message());
  return "";
}

// Skips the IDs that the client has chosen for other watches.
int64_t WatchMultiplexer::AssignWatchId() {
  while (cursors_.contains(next_watch_id_)) ++next_watch_id_;
  return next_watch_id_++;
}

void WatchMultiplexer::StartCursor(EventCursor& cursor) {
  const int64_t start = cursor.request.start_revision();
  const int64_t now = cursor.created_revision;
  cursor.next = start == 0 ? now + 1 : start;
  // The feed may already have a part of the next revision. It will not offer those events again, so the cursor must
  // read that revision in any case.
  const bool has_partial_revision = feed_->recent().end().index != 0;
  cursor.last = has_partial_revision ? now + 1 : now;
  feed_->Add(cursor);
  ++context_.watches;
  if (cursor.idle()) return;
  // A watch must not start below the compacted revision, even if the feed still has its events.
  if (start != 0 && start < feed_->compacted()) cursor.compact_revision = feed_->compacted();
  Schedule(cursor);
}

void WatchMultiplexer::Cancel(int64_t id) {
  const auto found = cursors_.extract(id);
  if (found.empty()) return;
  EventCursor& cursor = *found.mapped();
  // Events that were written before the request go out ahead of its response, as far as they are at hand and fit.
  if (cursor.compact_revision == 0 && feed_->HasEventsOf(cursor) && MayWatch(cursor.filter.keys)) SendRecent(cursor);
  Retire(cursor);
  etcdserverpb::WatchResponse response = Response(id, feed_->revision());
  response.set_canceled(true);
  output_.Send(std::move(response));
}

void WatchMultiplexer::Retire(EventCursor& cursor) {
  if (cursor.canceled) return;
  cursor.canceled = true;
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
  denied_.clear();
  fetch_ = nullptr;
}

void WatchMultiplexer::Offer(EventCursor& cursor, const etcdserverpb::Event& event) {
  const int64_t revision = event.kv().mod_revision();
  const bool deleted = event.type() == etcdserverpb::Event::DELETE;
  if (revision < cursor.next || !cursor.filter.Matches(event.kv().key(), deleted)) return;
  // The revisions since the last event had nothing for an idle cursor. Skipping them keeps it within the recent events.
  if (cursor.idle()) cursor.next = revision;
  cursor.last = revision;
  // The poll may have begun before this watch asked for previous values. The cursor must then read from the leader.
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
  if (!leaderless) RetryFailedFetch();
  ++seconds_;
  if (seconds_ % kProgressSeconds == 0) ScheduleProgressNotifications();
}

void WatchMultiplexer::RetryFailedFetch() {
  if (fetch_ == nullptr || fetch_->memory != nullptr) return;
  // If the fetch was to rebuild a delivery, Deliver begins the next one.
  if (!delivery_.has_value()) behind_.push_back(fetch_->cursor);
  fetch_ = nullptr;
  feed_->Notify(*this);
}

// A watch with `progress_notify` gets a notification after each whole period in which it was sent no event.
void WatchMultiplexer::ScheduleProgressNotifications() {
  for (const auto& [id, cursor] : cursors_) {
    if (!cursor->request.progress_notify()) continue;
    const bool was_quiet = cursor->quiet;
    cursor->quiet = true;
    if (!was_quiet) continue;
    cursor->progress_due = true;
    Schedule(*cursor);
  }
}

void WatchMultiplexer::Schedule(EventCursor& cursor) {
  if (cursor.queued) return;
  cursor.queued = true;
  unlocated_.erase(cursor.id);
  ready_.push_back(cursors_.at(cursor.id));
  feed_->Notify(*this);
}

void WatchMultiplexer::Pump() {
  if (blocked_ || stopped_) return;
  // A delivery may have stopped in the middle of a response, so nothing else can be sent until it is complete.
  if (delivery_.has_value() && !Deliver()) return;

  output_.BeginRound();
  ready_.splice(ready_.end(), ahead_);
  while (output_.Reserve(/*event_bytes=*/0)) {
    if (!Step()) break;
  }
  const bool must_be_read = output_.EndRound();
  // The cursors that are left need the room of what was sent.
  if (must_be_read || !ready_.empty() || !denied_.empty()) return PumpWhenRead();
  FetchNext();
  // These wait for the feed to advance, and it pumps only the streams that have asked for it.
  if (!requests_.empty() || !ahead_.empty()) feed_->Notify(*this);
}

void WatchMultiplexer::PumpWhenRead() {
  if (blocked_) return;
  blocked_ = true;
  output_.sink().WhenRead(context_.strand->Bind(weak_from_this(), [this] {
    blocked_ = false;
    output_.OnRead();
    // Pump starts a fetch only when no cursor is ready. Without this call, a busy cursor would keep the others from
    // catching up.
    FetchNext();
    Pump();
  }));
}

bool WatchMultiplexer::Step() {
  // This comes first, so that a denied watch gets no further events, and no progress response seems to speak for it.
  if (!denied_.empty()) {
    ReportDenied(denied_.front());
    denied_.pop_front();
  } else if (progress_requests_ > 0 && AllCaughtUp()) {
    // A progress response promises that no event up to its revision will follow, so it waits for all watches.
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

// The cursors in `ahead_` lack only a revision that the feed has not completed.
bool WatchMultiplexer::AllCaughtUp() const {
  return ready_.empty() && behind_.empty() && unlocated_.empty() && fetch_ == nullptr;
}

bool WatchMultiplexer::Serve(const Cursor& cursor) {
  if (cursor->canceled) return true;
  if (Invariants::enabled()) {
    CHECK(cursor->queued) << "otherwise Schedule would queue the cursor twice";
    CHECK(!delivery_.has_value()) << "nothing else is sent during a delivery";
  }
  if (cursor->compact_revision != 0) {
    CancelAsCompacted(*cursor);
  } else if (cursor->idle()) {
    cursor->queued = false;
    SendProgressIfDue(*cursor);
  } else if (cursor->next > feed_->revision()) {
    // The events of a revision are sent together, so the cursor waits until the feed has the rest.
    ahead_.push_back(cursor);
  } else if (!feed_->HasEventsOf(*cursor)) {
    CatchUp(cursor);
  } else if (!MayWatch(cursor->filter.keys)) {
    // The events may have been written after the permission was withdrawn, and before SetPermission tells of that.
    ReportDenied(cursor);
  } else if (SendRecent(*cursor)) {
    // The other cursors get a turn before this one continues, or is found to be idle.
    ready_.push_back(cursor);
  } else if (output_.has_unread()) {
    // The revision does not fit now, but may once the client has read what was sent.
    return false;
  } else {
    // This client has nothing left to read, so others hold the memory, perhaps for ever. A fetch can wait for memory.
    behind_.push_back(cursor);
  }
  return true;
}

// As in etcd, this header has no revision, and the ID stays taken until the client cancels it.
void WatchMultiplexer::CancelAsCompacted(EventCursor& cursor) {
  etcdserverpb::WatchResponse response = Response(cursor.id, /*revision=*/0);
  response.set_canceled(true);
  response.set_compact_revision(cursor.compact_revision);
  output_.Send(std::move(response));
  Retire(cursor);
}

void WatchMultiplexer::ReportDenied(const Cursor& cursor) {
  Retire(*cursor);
  // A cursor is listed twice if the permission has changed twice during its delivery.
  if (cursors_.erase(cursor->id) == 0) return;
  etcdserverpb::WatchResponse response = Response(cursor->id, /*revision=*/0);
  response.set_canceled(true);
  response.set_cancel_reason(kWatchDeniedReason);
  output_.Send(std::move(response));
}

void WatchMultiplexer::SendProgressIfDue(EventCursor& cursor) {
  if (!cursor.progress_due) return;
  cursor.progress_due = false;
  // A client resumes from the header's revision. A watch that starts in the future gets no notification, or it would
  // resume before its start.
  if (cursor.request.start_revision() <= feed_->revision()) output_.Send(Response(cursor.id, feed_->revision()));
}

void WatchMultiplexer::CatchUp(const Cursor& cursor) {
  EventBacklog& backlog = cursor->backlog;
  backlog.DropBelow(cursor->next);
  if (backlog.first_revision() > cursor->next) {
    // The scan has found nothing up to there. Skipping ahead may bring the cursor within the feed's recent events.
    cursor->next = backlog.first_revision();
    ready_.push_back(cursor);
  } else if (backlog.end().revision > cursor->next) {
    // The scan has covered the whole next revision, which may have events for this watch.
    behind_.push_back(cursor);
  } else {
    // It is not known where the next events are. A shared scan finds out, so that not every watch reads all history.
    cursor->queued = false;
    unlocated_.insert(cursor->id);
    feed_->Locate(cursor);
  }
}

bool WatchMultiplexer::SendRecent(EventCursor& cursor) {
  const int64_t through = std::min(cursor.last, feed_->revision());
  // If there is no memory for a full response, a small one may still fit into the bytes that need no reservation.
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

// One response speaks for all watches of the stream. The request goes unanswered if there is no watch, or if one starts
// in the future, for the reason given in SendProgressIfDue.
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
  if (Invariants::enabled()) {
    CHECK(fetch_ == nullptr) << "the cursor of a replaced fetch would never be served again";
    CHECK(!delivery_.has_value() || cursor == run_.cursor) << "a fetch during a delivery rebuilds that delivery";
  }
  fetch_ = std::make_shared<Fetch>(Fetch{.cursor = cursor,
                                         .memory = std::make_unique<ReplyMemory>(context_.fetches),
                                         .events = EventWindow(cursor->next)});
  ReserveForFetch();
}

// The wait needs no deadline: those who hold the memory have one for their reads, and their deliveries are preempted.
void WatchMultiplexer::ReserveForFetch() {
  fetch_->memory->Resize(fetch_->events.bytes() + kFetchBytes, context_.node.executor(), Instant::Never())
      .Then(context_.strand->Bind(fetch_, [this](const absl::Status& reserved) {
        // Without a deadline, the wait fails only when the executor stops.
        if (!reserved.ok()) return Finish(kNoLeader());
        FetchPage();
      }));
}

void WatchMultiplexer::FetchPage() {
  const EventCursor& cursor = *fetch_->cursor;
  const int64_t through = delivery_.has_value() ? run_.through : cursor.backlog.end().revision - 1;
  // If the feed has the events, the fetch was only for the memory.
  if (cursor.ended() || feed_->HasEventsOf(cursor)) return EndFetch();
  // No events have been located, as when the feed dropped them during the wait. An empty run makes the cursor ready
  // again, and CatchUp then locates them.
  if (through < cursor.next) return EndFetch();

  EtcdEventQuery query;
  cursor.backlog.Narrow(query, through);
  *query.mutable_from() = fetch_->events.end().ToProto();
  query.set_incarnation(feed_->incarnation());
  query.set_key(cursor.request.key());
  query.set_range_end(cursor.request.range_end());
  query.set_prev_kv(cursor.request.prev_kv());
  // The watch was accepted earlier, so it may read compacted history until that is purged.
  query.set_resumes(true);
  context_.node.leader()
      .ReadEvents(feed_->keyspace(), std::move(query), absl::ZeroDuration(), kMaxTimeout)
      .Then(context_.strand->Bind(fetch_, [this](const auto& page) { OnFetched(page); }));
}

void WatchMultiplexer::OnFetched(const absl::StatusOr<EtcdEventPage>& page) {
  EventCursor& cursor = *fetch_->cursor;
  if (!page.ok()) {
    // The fetch stays until Tick retries it, but must not keep memory from other streams meanwhile.
    *fetch_ = {.cursor = fetch_->cursor, .memory = nullptr, .events = EventWindow(cursor.next)};
    return;
  }
  context_.events_scanned += page->scanned();
  fetch_->events.Append(*page, cursor.filter);
  // A new run needs one whole revision. A rebuild needs all revisions of its run, to give the same responses.
  const int64_t needed_through = delivery_.has_value() ? run_.through : cursor.next;
  if (page->compacted()) {
    cursor.compact_revision = page->head().compacted();
  } else if (fetch_->events.last() < needed_through) {
    if (fetch_->events.bytes() <= context_.node.max_reply_bytes()) return ReserveForFetch();
    // The revision exceeds the reply limit. Reporting a compaction makes clients list again. After any other error they
    // would retry the same revision forever.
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
    // As in Serve. The run of a canceled cursor is empty.
    if (!cursor.canceled && !MayWatch(cursor.filter.keys)) {
      Retire(*fetch->cursor);
      denied_.push_back(fetch->cursor);
    }
    // The run never goes beyond the feed, or a later progress notification would name a revision below its events.
    int64_t through = std::min(events.last(), feed_->revision());
    // The feed may have much more than one response holds, and the other cursors wait during the whole run.
    if (recent) through = events.Select(cursor.filter, cursor.next, through, WatchOutput::kRoundBytes).next - 1;
    run_ = {.cursor = fetch->cursor, .response = Response(cursor.id, /*revision=*/0), .through = through};
    delivery_.emplace(context_, output_.sink());
  }
  // A rebuild differs if the events were purged in the meantime. The client may have half of a response, which cannot
  // be completed then, so the stream must end.
  if (!delivery_->Load(SerializeRun(events), std::move(fetch->memory))) return Finish(kWatcherStalled());
  // A delivery sends only when the client has read all. That was so before the rebuild, and nothing was sent since.
  if (rebuilds) {
    Pump();
  } else {
    PumpWhenRead();
  }
}

// Returns the responses of `run_`, and shortens the run to what they cover.
std::vector<std::string> WatchMultiplexer::SerializeRun(const EventWindow& events) {
  EventCursor& cursor = *run_.cursor;
  std::vector<std::string> messages;
  int64_t next = cursor.next;
  run_.events = 0;
  while (next <= run_.through && !cursor.ended()) {
    const EventWindow::Selection selection = events.Select(cursor.filter, next, run_.through, WatchOutput::kRoundBytes);
    if (selection.bytes > context_.node.max_reply_bytes()) {
      // A revision above the reply limit cancels the watch, as in OnFetched. The revisions before it are sent first.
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
  switch (delivery_->SendNext()) {
    case WatchDelivery::Outcome::kSent:
      PumpWhenRead();
      return false;
    case WatchDelivery::Outcome::kNeedsLoad:
      // The delivery was preempted, and its responses must be rebuilt.
      if (fetch_ == nullptr) BeginFetch(run_.cursor);
      return false;
    case WatchDelivery::Outcome::kComplete:
      break;
  }
  delivery_.reset();
  MoveCursor(*run_.cursor, run_.through + 1, run_.events);
  ready_.push_back(std::move(run_.cursor));
  return true;
}

}  // namespace troupe::etcd
