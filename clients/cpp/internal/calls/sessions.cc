#include "clients/cpp/internal/calls/sessions.h"

#include <algorithm>
#include <chrono>

#include "absl/strings/str_cat.h"
#include "actor/message/future.h"
#include "clients/cpp/fork_guard.h"
#include "clients/cpp/internal/calls/callback_thread.h"
#include "clients/cpp/internal/connections/node_check.h"
#include "clients/cpp/kv_api.h"
#include "kvstore/keyspace/limits.h"
#include "proto/grpc_cause.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

constexpr Duration kLook = absl::Milliseconds(10);
// The thread looks at the clock for so long after the last call.
constexpr Duration kAwake = absl::Seconds(1);
// A node that is waiting to join closes its stream with kFailedPrecondition. With the usual, shorter backoff, a call
// would circle among several such nodes and never reach the endpoints after them.
constexpr Duration kAvoidWhileJoining = absl::Seconds(5);
// A discovered node that has restarted may be unusable until another node has told its new identity.
constexpr Duration kNodeRefreshInterval = absl::Seconds(5);

constexpr int kMaxEventsBeforeSending = 16;
constexpr int kMaxCallsInMessage = 512;
constexpr size_t kMaxBytesInMessage = 1 << 20;
// What a call's id and timeout need in a message.
constexpr size_t kBytesAroundCall = 64;
// The node's limits, less a few for calls that it still has though they have ended here.
constexpr size_t kMaxCallsOfNode = 4000;
constexpr size_t kMaxWritesOfNode = 1000;

Instant Now() {
  return Instant::FromNanos(
      std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::steady_clock::now().time_since_epoch())
          .count());
}

}  // namespace

Sessions::Sessions(const ClientTarget& target)
    : endpoints_only_(target.options.endpoints_only),
      channels_(std::make_shared<ChannelFactory>(target.options, target.endpoints)) {
  MutexLock lock(mutex_);
  for (const std::string& endpoint : target.endpoints) NodeAt(endpoint).endpoint = true;
}

Sessions::~Sessions() {
  if (!thread_.joinable()) return;
  grpc::Alarm wake;
  Ended ended;
  {
    MutexLock lock(mutex_);
    stopping_ = true;  // no callback can begin another call
    while (!calls_.empty()) End(calls_.begin(), absl::CancelledError("cancelled"), ended);
    for (const std::unique_ptr<Node>& node : nodes_) {
      if (node->stream != nullptr) node->stream->Cancel();
    }
    for (const std::unique_ptr<Node>& node : retired_) node->stream->Cancel();
    wake.Set(&*queue_, std::chrono::system_clock::now(), nullptr);
  }
  Tell(ended);
  JoinCallbackThread(thread_);
}

kv::v1::RequestId* Sessions::IdFieldOf(Call& call) {
  switch (call.request_case()) {
    case Call::kSet:
      return call.mutable_set()->mutable_request_id();
    case Call::kDelete:
      return call.mutable_delete_()->mutable_request_id();
    case Call::kIncrement:
      return call.mutable_increment()->mutable_request_id();
    case Call::kBatchWrite:
      return call.mutable_batch_write()->mutable_request_id();
    case Call::kSetTtl:
      return call.mutable_set_ttl()->mutable_request_id();
    case Call::kTxn:
      return call.mutable_txn()->mutable_request_id();
    case Call::kGet:
    case Call::kBatchGet:
    case Call::kCancel:
    case Call::REQUEST_NOT_SET:
      break;
  }
  return nullptr;
}

Sessions::Node* Sessions::FindNode(const std::string& address) {
  for (const std::unique_ptr<Node>& node : nodes_) {
    if (node->address == address) return node.get();
  }
  return nullptr;
}

Sessions::Node& Sessions::NodeAt(const std::string& address) {
  if (Node* const known = FindNode(address)) return *known;
  nodes_.push_back(std::make_unique<Node>());
  nodes_.back()->address = address;
  return *nodes_.back();
}

std::string Sessions::LeaderOf(uint16_t slot) {
  if (internal::GrpcIsInherited()) return "";  // the parent's thread may have held the lock
  MutexLock lock(mutex_);
  const auto shard = leaders_.lower_bound(slot);
  return shard == leaders_.end() || shard->second.node == nullptr ? "" : shard->second.node->address;
}

std::vector<std::string> Sessions::Addresses() {
  MutexLock lock(mutex_);
  std::vector<std::string> addresses;
  for (const bool left : {false, true}) {
    for (const std::unique_ptr<Node>& node : nodes_) {
      if (node->left == left) addresses.push_back(node->address);
    }
  }
  return addresses;
}

std::optional<kv::v1::Routes::Identity> Sessions::ExpectedAt(const std::string& address) {
  MutexLock lock(mutex_);
  const Node& node = NodeAt(address);
  return node.endpoint ? std::nullopt : std::optional(node.identity);
}

void Sessions::RefreshNodes() {
  {
    MutexLock lock(mutex_);
    if (Now() < next_refresh_) return;
    next_refresh_ = Now() + kNodeRefreshInterval;
  }
  // ListMembers needs a permission that applications rarely have. Routes come with any answer, even with the rejection
  // of an empty call.
  Begin(Call(), /*slot=*/0, kDefaultTimeout, [this](const absl::StatusOr<Answer>& answer) {
    MutexLock lock(mutex_);
    if (IsRetryable(answer.status())) next_refresh_ = Instant();
  });
}

void Sessions::Begin(Call call, uint16_t slot, Duration timeout, Done done) {
  if (absl::Status usable = channels_->Check(); !usable.ok()) return done(std::move(usable));
  std::unique_ptr<const WriteIds::Id> write_id;
  if (kv::v1::RequestId* const field = IdFieldOf(call)) {
    write_id = ids_.Take();
    write_id->Fill(*field);
  }
  const Instant now = Now();
  const size_t bytes = call.ByteSizeLong() + kBytesAroundCall;
  if (bytes > kMaxRequestBytes) {
    return done(absl::InvalidArgumentError(
        absl::StrCat("the request has ", bytes, " bytes; at most ", kMaxRequestBytes, " are allowed")));
  }
  Ended ended;
  {
    ReleasableMutexLock lock(mutex_);
    if (stopping_ || calls_.size() >= kMaxCalls) {
      const absl::Status why = stopping_ ? absl::CancelledError("cancelled")
                                         : absl::ResourceExhaustedError("this client has too many calls under way");
      lock.Unlock();
      return done(why);
    }
    if (!queue_.has_value()) {
      queue_.emplace();
      wake_.emplace();
      thread_ = std::thread([this] { Run(); });
    }
    const uint64_t id = ++last_call_;
    UnderWay& added = calls_[id];
    added.writes = call.request_case() != Call::kGet && call.request_case() != Call::kBatchGet;
    added.call = std::move(call);
    added.id = std::move(write_id);
    added.bytes = bytes;
    added.slot = slot;
    added.begun = added.round_began = now;
    added.deadline = now + (added.writes ? std::min(timeout, kWritesComeAgain) : timeout);
    added.done = std::move(done);
    last_begun_ = now;
    if (!Assign(id, added, now)) {
      End(calls_.find(id), WhyNoAnswer(added), ended);
    } else if (added.node != nullptr && std::this_thread::get_id() != thread_.get_id()) {
      // The own thread sends when it has heard all answers, so that the calls that follow on them leave together.
      Send(*added.node);
    }
    if (std::exchange(sleeps_, false)) wake_->Set(&*queue_, std::chrono::system_clock::now(), nullptr);
  }
  Tell(ended);
}

void Sessions::CancelCalls() {
  Ended ended;
  {
    MutexLock lock(mutex_);
    while (!calls_.empty()) End(calls_.begin(), absl::CancelledError("cancelled"), ended);
  }
  Tell(ended);
}

void Sessions::Tell(Ended& ended) {
  if (ended.empty()) return;
  for (auto& [done, answer] : ended) {
    if (channels_->uses_tls() && NoNodeAnswered(answer.status())) answer = ExplainNoAnswer(answer.status());
    done(std::move(answer));
  }
  MutexLock lock(mutex_);
  telling_ -= ended.size();
  if (calls_.empty() && telling_ == 0) none_under_way_.NotifyAll();
}

bool Sessions::AwaitNone(Duration timeout) {
  MutexLock lock(mutex_);
  return none_under_way_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout),
                                 [this]() TROUPE_REQUIRES(mutex_) { return calls_.empty() && telling_ == 0; });
}

void Sessions::Run() {
  internal::MarkCallbackThread();
  bool shut_down = false;
  int events_since_sending = 0;
  while (true) {
    std::chrono::system_clock::time_point until = std::chrono::system_clock::time_point::max();
    {
      MutexLock lock(mutex_);
      const bool streams =
          std::any_of(nodes_.begin(), nodes_.end(), [](const auto& n) { return n->stream != nullptr; });
      if (stopping_ && !streams && ending_.empty() && retired_.empty() && !std::exchange(shut_down, true))
        queue_->Shutdown();
      sleeps_ = calls_.empty() && Now() - last_begun_ > kAwake;
      if (!sleeps_) until = std::chrono::system_clock::now() + absl::ToChronoMilliseconds(kLook);
    }
    if (events_since_sending > 0) until = {};  // only polls
    void* tag = nullptr;
    bool ok = false;
    const grpc::CompletionQueue::NextStatus next = queue_->AsyncNext(&tag, &ok, until);
    if (next == grpc::CompletionQueue::SHUTDOWN) return;
    Ended ended;
    {
      MutexLock lock(mutex_);
      sleeps_ = false;
      if (tag != nullptr) Take(*static_cast<NodeStream::Tag*>(tag), ok, ended);
      if (const Instant now = Now(); now >= next_look_) {
        next_look_ = now + kLook;
        LookAtCalls(now, ended);
      }
    }
    Tell(ended);
    MutexLock lock(mutex_);
    // Other answers may have arrived too. The calls that follow on all of them then leave in fewer messages.
    const bool expects_more = tag != nullptr && !sent_.empty();
    if (expects_more && ++events_since_sending < kMaxEventsBeforeSending) continue;
    events_since_sending = 0;
    SendAll();
  }
}

Sessions::Node* Sessions::OwnerOf(const NodeStream* stream) {
  for (const auto* nodes : {&nodes_, &retired_}) {
    for (const std::unique_ptr<Node>& node : *nodes) {
      if (node->stream.get() == stream) return node.get();
    }
  }
  return nullptr;
}

void Sessions::Take(const NodeStream::Tag& tag, bool ok, Ended& ended) {
  const NodeStream::Event event = tag.stream->Take(tag, ok);
  Node* const owner = OwnerOf(tag.stream);
  if (owner == nullptr) {
    // The node has another stream by now, or none.
    if (event == NodeStream::Event::kMessage) tag.stream->ReadNext();
    if (event == NodeStream::Event::kEnded) {
      std::erase_if(ending_, [&](const auto& stream) { return stream.get() == tag.stream; });
    }
    return;
  }
  Node& node = *owner;
  switch (event) {
    case NodeStream::Event::kNone:
      break;
    case NodeStream::Event::kOpen:
      node.open = true;
      node.heard = Now();
      if (node.check == Check::kPending) BeginCheck(node);
      break;
    case NodeStream::Event::kWritten:
      node.writing = false;
      break;
    case NodeStream::Event::kMessage:
      TakeMessage(node, tag.stream->message(), ended);
      tag.stream->ReadNext();
      break;
    case NodeStream::Event::kEnded:
      Lost(node, ended);
      std::erase_if(retired_, [&](const auto& each) { return each.get() == owner; });
      break;
  }
}

void Sessions::BeginCheck(Node& node) {
  node.writing = true;
  node.stream->Write(RoutesRequest());
  // A node that does not answer this is silent, and no longer connecting.
  for (const uint64_t id : node.outbox) {
    const auto call = calls_.find(id);
    if (call != calls_.end() && call->second.node == &node) call->second.look_at = node.heard + call->second.patience;
  }
}

void Sessions::TakeMessage(Node& node, kv::v1::SessionResponse& message, Ended& ended) {
  if (node.check == Check::kPending) {
    node.check = IsExpectedNode(node.identity, message.routes().sender()) ? Check::kPassed : Check::kFailed;
  }
  if (node.check == Check::kFailed) return node.stream->Cancel();
  if (node.reconnecting || node.retired) message.clear_routes();
  const Instant now = Now();
  node.heard = now;
  node.avoid_until = Instant();
  node.avoid_for = absl::ZeroDuration();
  if (!node.retired && node.calls > 0) answered_last_ = &node;
  if (message.has_routes()) TakeRoutes(node, message.routes());
  for (Answer& answer : *message.mutable_answers()) {
    const auto sent = sent_.find(answer.id());
    if (sent == sent_.end()) continue;
    --node.calls;
    node.writes -= sent->second.writes;
    const auto call = calls_.find(sent->second.call);
    sent_.erase(sent);
    if (call == calls_.end()) continue;  // it has ended, by its deadline or through another node
    call->second.CloseAt(&node);
    if (answer.response_case() != Answer::kError) {
      const bool rest = answer.has_batch_write() && MayTryRestAgain(call->second, *answer.mutable_batch_write(), now);
      if (!rest) End(call, std::move(answer), ended);
      continue;
    }
    const absl::Status error = DecodeStatus(answer.error());
    if (IsIdInUse(error) && call->second.id != nullptr && !call->second.may_have_written()) {
      RetryUnderNewId(call->second, now);
      continue;
    }
    if (MayTryAgain(call->second, error, now)) continue;
    End(call, call->second.may_have_written() ? AfterUnknown(error) : error, ended);
  }
}

void Sessions::Lost(Node& node, Ended& ended) {
  const bool reconnecting = std::exchange(node.reconnecting, false) ||
                            channels_->HasNewCredentials(node.stream->status(), node.stream->channel());
  absl::Status why = reconnecting ? absl::UnavailableError("reconnecting") : node.stream->status();
  // Whatever an unconfirmed node says is no answer to a call.
  if (node.check != Check::kPassed) {
    why = absl::UnavailableError(node.check == Check::kFailed || IsNotApplied(why) ? kUnconfirmedNode : why.message());
  }
  const bool was_open = node.ready();
  // A node sends at least one message before it ends a session that it has admitted.
  const bool turned_away = was_open && !reconnecting && !node.stream->has_received();
  const bool has_served = was_open && node.stream->has_received();
  node.stream.reset();
  node.open = node.writing = false;
  const Instant now = Now();
  if (absl::IsUnimplemented(why)) {
    for (auto call = calls_.begin(); call != calls_.end();) {
      const auto next = std::next(call);
      if (call->second.node == &node) End(call, why, ended);
      call = next;
    }
  }
  // A node that was there and has gone may be back at once.
  if (!was_open || channels_->cluster().IsForeign(node.address) || !(absl::IsUnavailable(why) || IsAccessError(why))) {
    const std::string cause = GrpcCause(why.message());
    Failed(node, cause.empty() ? "no answer" : cause, now);
    // A proxy may reset a stream that has carried too much.
    node.closed_early = WasClosedEarly(cause) || (has_served && !absl::IsFailedPrecondition(why));
  }
  if (absl::IsFailedPrecondition(why)) node.avoid_until = now + kAvoidWhileJoining;
  const bool nothing_done = turned_away && (IsAccessError(why) || IsPolicyUnavailable(why) || IsNotApplied(why));
  for (auto sent = sent_.begin(); sent != sent_.end();) {
    if (sent->second.node != &node) {
      ++sent;
      continue;
    }
    if (const auto call = calls_.find(sent->second.call); call != calls_.end()) {
      call->second.CloseAt(&node);
      call->second.maybe_done |= !nothing_done;
    }
    sent = sent_.erase(sent);
  }
  node.calls = node.writes = 0;
  node.outbox.clear();
  for (auto call = calls_.begin(); call != calls_.end();) {
    const auto next = std::next(call);
    if (call->second.node == &node) {
      if (std::optional<absl::Status> result = AfterStreamEnd(call->first, call->second, why, turned_away, now)) {
        End(call, *std::move(result), ended);
      }
    }
    call = next;
  }
}

void Sessions::SendAll() {
  for (const std::unique_ptr<Node>& node : nodes_) Send(*node);
}

void Sessions::Send(Node& node) {
  const bool wanted = std::exchange(node.wanted, false);
  if (stopping_ || (node.outbox.empty() && !wanted)) return;
  if (node.stream == nullptr) {
    node.stream = std::make_unique<NodeStream>(channels_->Connect(node.address), *queue_);
    node.check = node.endpoint ? Check::kPassed : Check::kPending;
  }
  if (!node.open || node.writing || node.reconnecting || node.check != Check::kPassed) return;
  if (channels_->IsOutdated(node.stream->channel())) {
    // Lost sends the unanswered calls again, as after a broken connection. Waiting for them would delay all others.
    node.reconnecting = true;
    return node.stream->Cancel();
  }
  const Instant now = Now();
  kv::v1::SessionRequest request;
  size_t bytes = 0;
  while (!node.outbox.empty() && request.calls_size() < kMaxCallsInMessage) {
    const auto found = calls_.find(node.outbox.front());
    if (found == calls_.end() || found->second.node != &node || found->second.IsOpenAt(&node)) {
      node.outbox.pop_front();
      continue;
    }
    UnderWay& call = found->second;
    if (node.calls >= kMaxCallsOfNode || (call.writes && node.writes >= kMaxWritesOfNode)) break;
    if (bytes > 0 && bytes + call.bytes > kMaxBytesInMessage) break;
    node.outbox.pop_front();
    const uint64_t id = ++last_sent_;
    sent_[id] = {found->first, &node, call.writes};
    ++node.calls;
    node.writes += call.writes;
    call.open_at.push_back(&node);
    call.asked = node.address;
    call.last_error = absl::OkStatus();
    call.look_at = now + call.patience;
    Call& out = *request.add_calls();
    out = call.call;
    out.set_id(id);
    out.set_timeout_ms(static_cast<uint32_t>(std::max<int64_t>(1, absl::ToInt64Milliseconds(call.deadline - now))));
    bytes += call.bytes;
  }
  if (request.calls_size() == 0) return;
  node.writing = true;
  node.stream->Write(request);
}

void Sessions::End(Calls::iterator call, absl::StatusOr<Answer> answer, Ended& ended) {
  ended.emplace_back(std::move(call->second.done), std::move(answer));
  calls_.erase(call);
  ++telling_;
}

}  // namespace troupe
