// From frames to calls, and from answers to frames. All of this runs under the connection's mutex, except Send and
// Finish.
#include "server/rpc/rpc_calls.h"

#include <glog/logging.h>

#include <algorithm>
#include <cstring>

#include "proto/rpc_status.h"
#include "server/rpc/gunzip.h"
#include "server/rpc/method_stats.h"
#include "server/rpc/overload_errors.h"
#include "server/rpc/response_headers.h"
#include "server/rpc/rpc_wire.h"
#include "server/rpc/transfer_deadline.h"

namespace troupe {
namespace {

constexpr size_t kSmallAnswer = 4 << 10;
// What a stream holds untaken is counted in steps of this.
constexpr size_t kCountedStep = 64 << 10;
constexpr size_t kReadsAtOnce = 64;
// The answers that are made ahead of what the caller takes: enough for a fast network, and little work in vain.
constexpr size_t kAheadOfCaller = 4 << 20;
// A read that takes longer does not use the node, but waits for something, such as the leader of its shard. So it gives
// its place to another.
constexpr Duration kReadUsesNode = absl::Milliseconds(200);
// A read whose turn does not come is refused so long before its caller's deadline, or he would never hear why.
constexpr Duration kAnswerBefore = absl::Milliseconds(300);
// See RpcMethod::resumes_after_reset.
constexpr Duration kTimeUntilReset = absl::Seconds(1);
// nghttp2 sends a WINDOW_UPDATE when half of a window is used, and the other half still holds the largest message.
constexpr int32_t kPeerWindowBytes = 16 << 20;

}  // namespace

nghttp2_session_callbacks* RpcConnection::Callbacks::Make() {
  nghttp2_session_callbacks* callbacks = nullptr;
  CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
  nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, &OnBeginHeaders);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, &OnHeader);
  nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, &OnFrame);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &OnData);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &OnClosed);
  nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, &OnSent);
  return callbacks;
}

int RpcConnection::Callbacks::OnBeginHeaders(nghttp2_session* session, const nghttp2_frame* frame, void* user_data) {
  if (frame->hd.type != NGHTTP2_HEADERS || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
  RpcConnection& connection = Of(user_data);
  connection.mutex_.AssertHeld();
  // The final GOAWAY tells the client that this call was not started, and it may still be in nghttp2's queue.
  if (connection.goaway_.finished()) return 0;
  const int32_t id = frame->hd.stream_id;
  const RpcServer& server = connection.server_;
  const Instant now = EventLoop::Now();
  auto call = std::make_shared<Call>(connection.shared_from_this(), id, now + server.limits_.request_patience);
  if (server.any_authority_) call->rules.emplace();
  if (server.stats_ != nullptr) call->arrived = now;
  nghttp2_session_set_stream_user_data(session, id, call.get());
  connection.calls_.emplace(id, std::move(call));
  connection.WatchSoon();
  return 0;
}

int RpcConnection::Callbacks::OnHeader(nghttp2_session* session, const nghttp2_frame* frame, const uint8_t* name,
                                       size_t name_size, const uint8_t* value, size_t value_size, uint8_t, void*) {
  Call* call = CallOf(session, frame->hd.stream_id);
  if (call == nullptr || frame->headers.cat != NGHTTP2_HCAT_REQUEST) return 0;
  const std::string_view name_text(reinterpret_cast<const char*>(name), name_size);
  const std::string_view value_text(reinterpret_cast<const char*>(value), value_size);
  if (call->rules.has_value()) call->rules->Add(name_text, value_text);
  call->head.Add(name_text, value_text);
  return 0;
}

bool RpcConnection::Callbacks::IsMalformed(const Call& call, const nghttp2_frame& frame) {
  if (!call.rules.has_value() || frame.hd.type != NGHTTP2_HEADERS) return false;
  const bool trailers = frame.headers.cat != NGHTTP2_HCAT_REQUEST;
  return trailers ? (frame.hd.flags & NGHTTP2_FLAG_END_STREAM) == 0 : !call.rules->hold();
}

int RpcConnection::Callbacks::OnFrame(nghttp2_session* session, const nghttp2_frame* frame, void* user_data) {
  RpcConnection& connection = Of(user_data);
  connection.mutex_.AssertHeld();
  if (connection.goaway_.IsAcknowledgement(*frame)) connection.FinishGoaway();
  if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA) return 0;
  Call* call = CallOf(session, frame->hd.stream_id);
  if (call == nullptr) return 0;
  if (IsMalformed(*call, *frame)) {
    return nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, call->id, NGHTTP2_PROTOCOL_ERROR);
  }
  if (frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST) {
    call->given_timeout = call->head.timeout();
    Begin(*call);
  }
  if (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) CallerEnded(*call);
  return 0;
}

int RpcConnection::Callbacks::OnData(nghttp2_session* session, uint8_t, int32_t stream, const uint8_t* data,
                                     size_t size, void*) {
  if (Call* call = CallOf(session, stream)) {
    TakeMessages(*call, std::string_view(reinterpret_cast<const char*>(data), size));
    call->connection->mutex_.AssertHeld();
    if (call->from_node || !call->reader.partial()) return 0;
    call->connection->AcknowledgeProgress();
    const Instant latest = EventLoop::Now() + call->connection->server_.limits_.request_patience;
    if (call->method != nullptr) call->give_up = ExtendedByProgress(call->give_up, size, latest);
  }
  return 0;
}

int RpcConnection::Callbacks::OnClosed(nghttp2_session*, int32_t stream, uint32_t, void* user_data) {
  RpcConnection& connection = Of(user_data);
  connection.mutex_.AssertHeld();
  const auto found = connection.calls_.find(stream);
  if (found == connection.calls_.end()) return 0;
  Gone(*found->second);
  connection.calls_.erase(found);
  return 0;
}

int RpcConnection::Callbacks::OnSent(nghttp2_session* session, const nghttp2_frame* frame, void* user_data) {
  RpcConnection& connection = Of(user_data);
  connection.mutex_.AssertHeld();
  connection.goaway_.OnFrameSent(session, *frame);
  const bool ends = (frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
                    (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0;
  // A caller that is still sending is told that nobody listens.
  if (ends && nghttp2_session_get_stream_remote_close(session, frame->hd.stream_id) == 0) {
    nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, frame->hd.stream_id, NGHTTP2_NO_ERROR);
  }
  return 0;
}

void RpcConnection::Callbacks::Begin(Call& call) {
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  const RpcServer& server = connection.server_;
  if (const std::optional<RequestHead::Rejection> rejection = call.head.Check(server.limits_.metadata_bytes)) {
    call.http_status = rejection->http_status;
    return Refuse(call, rejection->status);
  }
  // This comes first, because another cluster's client would take a rejected token for final.
  if (const absl::Status meant = server.CheckCluster(call.head.cluster()); !meant.ok()) return Refuse(call, meant);
  auto method = server.methods_.find(call.head.path());
  const bool known = method != server.methods_.end();
  if (const absl::Status admitted = server.Admit(call.head.path(), call); !admitted.ok()) {
    call.unadmitted = known && method->second.answers_refusal != nullptr && method->second.answers_refusal(admitted);
    if (!call.unadmitted) return Refuse(call, admitted);
  }
  if (!known && !server.open_) {
    if (!server.has_interim_) return Park(call);
    method = server.interim_methods_.find(server.interim_methods_.contains(call.head.path()) ? call.head.path() : "");
  } else if (!known) {
    method = server.later_methods_.find(call.head.path());
    if (method == server.later_methods_.end()) return Refuse(call, absl::UnimplementedError("there is no such method"));
  }
  if (method->second.peer_loop != nullptr) return BeginPeerStream(call, method->second);
  call.waits = method->second.waits();
  call.budget = &call.ChooseBudget(method->second.for_operators);
  const bool watches = method->second.kind == RpcMethod::Kind::kWatch;
  if (call.waits) {
    const bool polls = method->second.kind == RpcMethod::Kind::kLongPoll;
    const Held place = polls && !method->second.counts_as_subscription ? Held::kCalls : Held::kWatches;
    if (polls) call.poll_place = place;
    if (!Take(call, place, 1)) return Refuse(call, TooManyWaitingCalls());
    connection.RaiseStreamLimit();
  } else if (method->second.one_free_per_connection && !connection.calls_.contains(connection.free_call_)) {
    connection.free_call_ = call.id;
  } else if (!Take(call, Held::kCalls, 1) || (watches && !Take(call, Held::kWatches, 1))) {
    return Refuse(call, TooManyCalls());
  }
  if (call.given_timeout != absl::InfiniteDuration()) call.deadline = EventLoop::Now() + call.given_timeout;
  call.method = &method->second;
  if (call.AllowsSlowReader() && !connection.slow_reader_) connection.slow_reader_.emplace(connection.fd_);
  if (call.method->kind == RpcMethod::Kind::kStream) call.give_up = Instant::Never();
}

void RpcConnection::Callbacks::BeginPeerStream(Call& call, const RpcMethod& method) {
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  if (connection.calls_.size() > 1) {
    return Refuse(call, absl::FailedPreconditionError("a stream between nodes needs a connection of its own"));
  }
  if (connection.server_.peer_streams_ >= connection.server_.limits_.peer_streams) {
    return Refuse(call, absl::ResourceExhaustedError("this node has too many streams from other nodes"));
  }
  ++connection.server_.peer_streams_;
  connection.peer_stream_ = &call;
  call.from_node = true;
  call.method = &method;
  call.give_up = Instant::Never();
  for (const int32_t id : {0, call.id}) {
    nghttp2_session_set_local_window_size(connection.session_, NGHTTP2_FLAG_NONE, id, kPeerWindowBytes);
  }
  Hand(call, Message::Kind::kOpen);
}

void RpcConnection::Callbacks::Park(Call& call) {
  call.budget = &call.ChooseBudget(/*for_operators=*/false);
  if (!Take(call, Held::kCalls, 1)) return Refuse(call, TooManyCalls());
  call.parked = Call::Parked{};
  call.since = EventLoop::Now();
  call.give_up = call.since + std::min(call.connection->server_.limits_.open_timeout, call.given_timeout);
}

void RpcConnection::Callbacks::Unpark(Call& call) {
  const Call::Parked parked = *std::exchange(call.parked, std::nullopt);
  const Instant now = EventLoop::Now();
  if (now >= call.give_up) return Refuse(call, absl::UnavailableError("this node was starting; nothing was done"));
  GiveBack(call, Held::kCalls);
  GiveBack(call, Held::kRequestBytes);
  call.given_timeout -= now - call.since;
  call.give_up = now + call.connection->server_.limits_.request_patience;
  Begin(call);
  TakeMessages(call, parked.bytes);
  if (parked.caller_ended) CallerEnded(call);
}

void RpcConnection::Callbacks::TakeMessages(Call& call, std::string_view bytes) {
  if (call.parked) {
    if (!Take(call, Held::kRequestBytes, bytes.size())) return Refuse(call, TooManyRequestBytes());
    call.parked->bytes.append(bytes);
  }
  while (call.method != nullptr) {
    const MessageReader::Event event = call.reader.Read(bytes);
    if (event == MessageReader::Event::kNeedsMore) return;
    event == MessageReader::Event::kPrefix ? StartMessage(call) : MessageCame(call);
  }
}

void RpcConnection::Callbacks::StartMessage(Call& call) {
  const RpcLimits& limits = call.connection->server_.limits_;
  if (call.whole) return Refuse(call, absl::InternalError("this method takes one message"));
  const absl::Status readable = call.from_node ? call.reader.CheckStart(limits.peer_message_bytes, /*gzip=*/false)
                                               : call.reader.CheckStart(limits.message_bytes, call.head.gzip());
  const bool own_error = call.reader.start().size > limits.message_bytes && !call.method->request_too_large.ok();
  if (!readable.ok()) return Refuse(call, own_error ? call.method->request_too_large : readable);
  if (!call.from_node && !Take(call, Held::kRequestBytes, call.reader.start().size)) {
    return Refuse(call, TooManyRequestBytes());
  }
  if (const absl::Status size = call.CheckAnonymousRequestSize(); !size.ok()) return Refuse(call, size);
  if (call.from_node || call.method->kind != RpcMethod::Kind::kStream) return;
  call.give_up = EventLoop::Now() + limits.request_patience;
  call.connection->mutex_.AssertHeld();
  call.connection->WatchSoon();
}

void RpcConnection::Callbacks::MessageCame(Call& call) {
  if (call.method->kind == RpcMethod::Kind::kAnswers) return Hand(call, Message::Kind::kData);
  if (call.method->kind == RpcMethod::Kind::kStream) {
    call.give_up = Instant::Never();
    // From here on the stream counts its messages itself. A compressed one may have to wait, and counts until then.
    if (!call.reader.start().compressed) GiveBack(call, Held::kRequestBytes, call.reader.start().size);
    return Hand(call, Message::Kind::kData);
  }
  call.whole = true;
}

void RpcConnection::Callbacks::CallerEnded(Call& call) {
  if (call.parked) call.parked->caller_ended = true;
  if (call.method == nullptr) return;
  call.give_up = Instant::Never();
  if (call.reader.partial()) return Refuse(call, absl::InternalError("the request ends in the middle of a message"));
  const RpcMethod::Kind kind = call.method->kind;
  if (kind == RpcMethod::Kind::kAnswers || kind == RpcMethod::Kind::kStream) return Hand(call, Message::Kind::kEnd);
  if (!call.whole) return Refuse(call, absl::InternalError("the request is not whole"));
  if (call.method->kind == RpcMethod::Kind::kUnary) {
    RpcServer& server = call.connection->server_;
    if (server.refusing_) return Refuse(call, absl::UnavailableError("this node is stopping; nothing was done"));
    call.counted = true;
    call.deadline = Instant::Never();
    MutexLock lock(server.mutex_);
    ++server.unary_calls_;
  }
  if (!call.method->answers_may_be_large) return Hand(call, Message::Kind::kData);
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  call.since = EventLoop::Now();
  call.give_up = call.since + std::min(connection.server_.limits_.answer_patience,
                                       std::max(call.given_timeout - kAnswerBefore, call.given_timeout / 2));
  connection.waiting_reads_.emplace(call.id, call.shared_from_this());
  connection.WatchSoon();
  BeginReads(connection);
}

// Other connections may have taken all the room. Even then a caller who takes his answers can go on, with one read at a
// time.
bool RpcConnection::Callbacks::MayBeginRead(const RpcConnection& connection) {
  connection.mutex_.AssertHeld();
  const size_t not_taken = connection.budget_.held(Held::kAnswerBytes);
  if (connection.reads_ == 0 && not_taken == 0) return true;
  return connection.reads_ < kReadsAtOnce &&
         not_taken + (connection.reads_ + 1) * connection.answer_size_ <= kAheadOfCaller &&
         connection.budget_.HasRoom(Held::kAnswerBytes, kLargeAnswer);
}

void RpcConnection::Callbacks::BeginReads(RpcConnection& connection) {
  connection.mutex_.AssertHeld();
  if (connection.session_ == nullptr) return;
  const bool will_be_seen = connection.taking_in_ || !connection.messages_.empty();
  while (!connection.waiting_reads_.empty() && MayBeginRead(connection)) {
    const CallPtr call = connection.waiting_reads_.extract(connection.waiting_reads_.begin()).mapped();
    ++connection.reads_;
    call->reads = true;
    call->give_up = Instant::Never();
    const Instant now = EventLoop::Now();
    call->given_timeout -= now - std::exchange(call->since, now);
    Hand(*call, Message::Kind::kData);
  }
  if (will_be_seen || connection.messages_.empty()) return;
  connection.RunOnLoop(&RpcConnection::CallHandlersOrEnd);
}

void RpcConnection::Callbacks::Hand(Call& call, Message::Kind kind) {
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  call.handed = true;
  const bool data = kind == Message::Kind::kData;
  connection.messages_.push_back({call.shared_from_this(), call.method, data ? call.reader.TakeMessage() : "", kind,
                                  data && call.reader.start().compressed});
}

bool RpcConnection::Callbacks::Take(Call& call, Held kind, size_t amount) {
  if (!call.budget->Take(kind, amount)) {
    // The Python SDK connects with one health check for each waiting call, and takes a refusal for success.
    if (!call.IsHealthCheck()) ++call.connection->server_.refused_as_too_much_;
    return false;
  }
  call.held[static_cast<size_t>(kind)] += amount;
  return true;
}

void RpcConnection::Callbacks::GiveBack(Call& call, Held kind, size_t at_most) {
  size_t& held = call.held[static_cast<size_t>(kind)];
  const size_t amount = std::min(held, at_most);
  held -= amount;
  if (amount > 0) call.budget->Give(kind, amount);
}

bool RpcConnection::Callbacks::CountUntaken(Call& call, size_t message_bytes) {
  if (call.from_node || call.AllowsSlowReader()) return true;
  const size_t held = call.held[static_cast<size_t>(Held::kStreamBytes)], untaken = call.out.size() + message_bytes;
  // Subscriptions are so many that they get less for free.
  const size_t uncounted = call.waits && message_bytes > kSmallAnswer ? 0 : kCountedStep;
  return untaken <= held + uncounted || Take(call, Held::kStreamBytes, untaken - held);
}

void RpcConnection::Callbacks::Refuse(Call& call, const absl::Status& status) {
  if (!call.ended && !call.has_gone) call.connection->server_.ReportRefusal(call.head.path(), status.code());
  call.method = nullptr;
  call.parked.reset();
  call.answered = true;
  (void)call.reader.TakeMessage();  // frees what was buffered
  // An overload is known by its RetryInfo.
  Answer(call, "", call.handed || !absl::IsUnavailable(status) ? status : AsRefusal(status));
}

void RpcConnection::Callbacks::Answer(Call& call, std::string bytes, const std::optional<absl::Status>& end) {
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  if (end) CountEnd(call, *end);
  if (call.has_gone || call.ended || connection.session_ == nullptr) return;
  if (call.out.empty()) {
    call.out = std::move(bytes);
  } else {
    call.out.append(bytes);
  }
  call.not_taken = call.out.size() - call.out_sent;
  if (end) {
    call.ended = true;
    call.status = connection.server_.Translated(*end);
    connection.ReconnectIfCutOff(call);
  }
  // Each answer must be taken in time, whatever is sent after it.
  if (end || (call.take_by == Instant::Never() && !call.from_node)) {
    call.take_by = std::min(call.take_by, call.NextTakeBy());
    connection.WatchSoon();
  }
  if (call.begun_answer) {
    nghttp2_session_resume_data(connection.session_, call.id);
    return;
  }
  call.begun_answer = true;
  const ClusterNames cluster = connection.server_.cluster();
  if (end && !end->ok() && call.out.empty()) {
    return SubmitTrailersOnly(connection.session_, call.id, cluster, call.http_status, call.status);
  }
  SubmitHeaders(connection.session_, call.id, cluster, {.source = {.ptr = &call}, .read_callback = &Read});
}

ssize_t RpcConnection::Callbacks::Read(nghttp2_session* session, int32_t, uint8_t* buffer, size_t size, uint32_t* flags,
                                       nghttp2_data_source* source, void*) {
  Call& call = *static_cast<Call*>(source->ptr);
  const size_t now = std::min(size, call.out.size() - call.out_sent);
  std::memcpy(buffer, call.out.data() + call.out_sent, now);
  call.out_sent += now;
  call.not_taken = call.out.size() - call.out_sent;
  if (now > 0 && !call.ended && !call.from_node) call.take_by = call.NextTakeBy();
  if (call.out_sent < call.out.size()) {
    if (call.ended) call.take_by = ExtendedByProgress(call.take_by, now, call.NextTakeBy());
    // A stream may always have something left to send, and must not grow for that.
    if (call.out_sent >= call.out.size() / 2 && !call.ended) call.out.erase(0, std::exchange(call.out_sent, 0));
    return static_cast<ssize_t>(now);
  }
  if (call.ended) {
    *flags |= NGHTTP2_DATA_FLAG_EOF | NGHTTP2_DATA_FLAG_NO_END_STREAM;
    SubmitTrailers(session, call.id, call.status);
    return static_cast<ssize_t>(now);
  }
  std::string().swap(call.out);  // frees the memory, which is no longer counted
  call.out_sent = 0;
  GiveBack(call, Held::kStreamBytes);
  call.take_by = Instant::Never();
  if (call.when_taken) call.connection->loop_->Post(std::exchange(call.when_taken, nullptr));
  return now == 0 ? static_cast<ssize_t>(NGHTTP2_ERR_DEFERRED) : static_cast<ssize_t>(now);
}

void RpcConnection::Callbacks::CountEnd(Call& call, const absl::Status& status) {
  const std::optional<Instant> arrived = std::exchange(call.arrived, std::nullopt);
  if (!arrived.has_value()) return;
  const RpcServer& server = call.connection->server_;
  const absl::StatusCode code = call.has_gone ? status.code() : server.Translated(status).code();
  server.stats_->Count(call.head.path(), code, EventLoop::Now() - *arrived);
}

void RpcConnection::Callbacks::Gone(Call& call) {
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  call.has_gone = true;
  call.parked.reset();
  if (call.from_node) {
    --connection.server_.peer_streams_;
    connection.peer_stream_ = nullptr;
  }
  if (connection.waiting_reads_.erase(call.id) > 0) call.answered = true;  // no handler ever sees it
  if (!call.counted || call.answered) CountEnd(call, absl::CancelledError());
  std::string().swap(call.out);
  call.out_sent = 0;
  call.not_taken = 0;
  // The stream holds the call. It may end here and now, but not under this lock.
  if (call.work != nullptr) connection.loop_->Post([work = std::move(call.work)]() mutable { work = nullptr; });
  if (call.stream != nullptr || call.when_taken) {
    connection.loop_->Post([stream = std::move(call.stream), then = std::exchange(call.when_taken, nullptr)]() mutable {
      then = nullptr;
      stream = nullptr;
    });
  }
  for (size_t i = 0; i < kHeldKinds; ++i) {
    if (call.poll_place != static_cast<Held>(i)) GiveBack(call, static_cast<Held>(i));  // see ~Call
  }
  LeaveIfDone(call);
}

void RpcConnection::Callbacks::LookAt(Call& call, Instant now) {
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  if (call.reads && now - call.since > kReadUsesNode) {
    call.reads = false;
    --connection.reads_;
    // Its answer may never come. If it still counted as a large one, the reads behind it would begin four at a time.
    connection.answer_size_ /= 2;
  }
  if (now >= call.deadline) {
    call.deadline = Instant::Never();
    if (!call.ended) return Refuse(call, absl::DeadlineExceededError("the deadline of the call has passed"));
  }
  if (now < call.give_up && now < call.take_by) return;
  if (call.parked) return Refuse(call, absl::UnavailableError("this node is starting; nothing was done"));
  if (connection.waiting_reads_.erase(call.id) > 0) {
    ++connection.server_.refused_as_too_much_;
    return Refuse(call, TooManyAnswers());
  }
  const bool resumes = call.ResumesAfterReset();
  nghttp2_submit_rst_stream(connection.session_, NGHTTP2_FLAG_NONE, call.id,
                            resumes ? NGHTTP2_INTERNAL_ERROR : NGHTTP2_CANCEL);
  if (resumes) Gone(call);  // already now, since a blocked socket holds the reset back
}

// A call whose caller has gone stays counted until its handler comes back, since that uses the node.
void RpcConnection::Callbacks::LeaveIfDone(Call& call) {
  if (!call.answered) return;
  RpcConnection& connection = *call.connection;
  connection.mutex_.AssertHeld();
  if (std::exchange(call.reads, false)) --connection.reads_;
  BeginReads(connection);
  if (!call.counted || !call.has_gone) return;
  call.counted = false;
  MutexLock lock(connection.server_.mutex_);
  if (--connection.server_.unary_calls_ == 0) connection.server_.changed_.NotifyAll();
}

Instant RpcConnection::Call::NextTakeBy() const {
  if (ended && ResumesAfterReset()) return EventLoop::Now() + kTimeUntilReset;
  return EventLoop::Now() + (AllowsSlowReader() ? kSlowReaderPatience : connection->server_.limits_.answer_patience);
}

void RpcConnection::Call::Send(const google::protobuf::MessageLite& message) { SendFramed(WriteMessage(message)); }

void RpcConnection::Call::SendBytes(std::string_view serialized) { SendFramed(WriteMessage(serialized)); }

void RpcConnection::Call::SendFramed(std::string bytes) {
  MutexLock lock(connection->mutex_);
  if (has_gone || ended) return;
  if (recalled.has_value()) bytes.erase(0, bytes.size() - *std::exchange(recalled, std::nullopt));
  if (Callbacks::CountUntaken(*this, bytes.size())) {
    Callbacks::Answer(*this, std::move(bytes), std::nullopt);
  } else {
    Callbacks::Answer(*this, "", TooManyAnswers());
  }
  connection->FlushAnswer();
}

absl::StatusOr<std::string> RpcConnection::Call::Decompress(const std::string& compressed) {
  return Gunzip(compressed, connection->server_.limits_.message_bytes, [this](size_t bytes) {
    MutexLock lock(connection->mutex_);
    if (has_gone) return absl::CancelledError("the caller has gone");
    return Callbacks::Take(*this, Held::kRequestBytes, bytes) ? absl::OkStatus() : TooManyRequestBytes();
  });
}

void RpcConnection::Call::ReleaseRequestBytes(size_t bytes) {
  MutexLock lock(connection->mutex_);
  Callbacks::GiveBack(*this, Held::kRequestBytes, bytes);
}

void RpcConnection::Call::WhenTaken(std::function<void()> then) {
  MutexLock lock(connection->mutex_);
  if (has_gone) return;
  if (out.empty()) return connection->loop_->Post(std::move(then));
  when_taken = std::move(then);
}

bool RpcConnection::Call::Recall() {
  MutexLock lock(connection->mutex_);
  if (not_taken == 0) return false;
  // One byte stays, to show when the caller can take more.
  recalled = not_taken.exchange(1) - 1;
  out.substr(std::exchange(out_sent, 0), 1).swap(out);
  Callbacks::GiveBack(*this, Held::kStreamBytes);
  return true;
}

void RpcConnection::Call::KeepUntilOver(std::shared_ptr<void> its_work) {
  MutexLock lock(connection->mutex_);
  if (!has_gone) work = std::move(its_work);
}

void RpcConnection::Call::Finish(const absl::Status& end, const google::protobuf::MessageLite* message) {
  std::string bytes = message != nullptr && end.ok() ? WriteMessage(*message) : "";
  MutexLock lock(connection->mutex_);
  answered = true;
  if (connection->goaway_deferred_ && !has_gone && connection->calls_.size() == 1) {
    connection->goaway_.Begin(connection->session_);
  }
  if (reads) connection->answer_size_ = std::max(bytes.size(), connection->answer_size_ / 2);
  // Answers to writes are small and always fit; a large one is a read's, and may be asked for again.
  if (!has_gone && bytes.size() > kSmallAnswer && !Callbacks::Take(*this, Held::kAnswerBytes, bytes.size())) {
    const bool own_error = method != nullptr && !method->reply_dropped.ok();
    Callbacks::Answer(*this, "", own_error ? method->reply_dropped : TooManyAnswers());
  } else {
    Callbacks::Answer(*this, std::move(bytes), end);
  }
  Callbacks::LeaveIfDone(*this);
  connection->FlushAnswer();
}

}  // namespace troupe
