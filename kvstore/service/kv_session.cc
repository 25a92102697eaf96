#include "kvstore/service/kv_session.h"

#include <algorithm>
#include <map>
#include <random>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/health/capacity.h"
#include "cluster/tracing/tracer.h"
#include "kvstore/keyspace/limits.h"
#include "proto/rpc_status.h"

namespace troupe {
namespace {

// A caller who leaves so much untaken does not listen.
constexpr size_t kMostUntaken = 24 << 20;
// While answers are small, many reads are under way at once. So a value that turns out to be large is not read yet:
// such reads take turns.
constexpr size_t kSmallValue = ReadKeyBatch::kSmallValueBytes;
// A batch has at least so much room, whatever came before.
constexpr size_t kExpectedOfBatch = 512 << 10;
// The same for a write that returns a value. Unlike a read, it cannot be repeated if that turns out to be large.
constexpr size_t kExpectedOfWrite = 64 << 10;
// A message may have every call that can be under way, and as many cancellations.
constexpr int kMostInMessage = 2 * kMaxSessionCalls;
constexpr Capacity kCallsOfSession{.what = "calls of a session",
                                   .remedy = "send fewer at once, or spread them over more clients"};

absl::Status TooMuch(const char* what) {
  return absl::ResourceExhaustedError(absl::StrCat(what, "; nothing was done, try again in a moment"));
}

// KvService fails with kUnavailable or kResourceExhausted only if it has done nothing.
std::string SessionError(const absl::Status& status) { return EncodeStatus(WithRetryHint(AsRefusal(status))); }

bool IsRead(const kv::v1::SessionRequest::Call& call) {
  using Call = kv::v1::SessionRequest::Call;
  return call.request_case() == Call::kGet || call.request_case() == Call::kBatchGet;
}

// Such calls wait until their answers fit into what is read ahead of the caller. A transaction's results are small.
bool ReturnsValues(const kv::v1::SessionRequest::Call& call) {
  return IsRead(call) || (call.has_set() && call.set().return_previous());
}

// Guesses the size of the call's answer from that of the latest ones, which a new session lacks. Only a get may then be
// optimistic, since it leaves out a value that turns out to be large.
size_t ExpectedBytesOf(const kv::v1::SessionRequest::Call& call, std::optional<size_t> latest) {
  if (call.has_get()) return std::max<size_t>(latest.value_or(kSmallValue), 1);
  return std::max(latest.value_or(kMaxValueBytes), call.has_batch_get() ? kExpectedOfBatch : kExpectedOfWrite);
}

// That of the unary method which does the same.
std::string_view SessionSpanName(const kv::v1::SessionRequest::Call& call) {
  using Call = kv::v1::SessionRequest::Call;
  switch (call.request_case()) {
    case Call::kGet:
      return "troupe.kv.v1.KvService/Get";
    case Call::kSet:
      return "troupe.kv.v1.KvService/Set";
    case Call::kDelete:
      return "troupe.kv.v1.KvService/Delete";
    case Call::kIncrement:
      return "troupe.kv.v1.KvService/Increment";
    case Call::kBatchGet:
      return "troupe.kv.v1.KvService/BatchGet";
    case Call::kBatchWrite:
      return "troupe.kv.v1.KvService/BatchWrite";
    case Call::kSetTtl:
      return "troupe.kv.v1.KvService/SetTtl";
    case Call::kTxn:
      return "troupe.kv.v1.KvService/Txn";
    case Call::kCancel:
    case Call::REQUEST_NOT_SET:
      break;
  }
  return "troupe.kv.v1.KvService/Session";
}

// A clone of a node has the same node ID. This is no seeded randomness, since no decision of a node depends on it.
const std::string& OwnProcessId() {
  static const auto* const id = [] {
    std::random_device random;
    const uint64_t bits = std::uniform_int_distribution<uint64_t>()(random);
    return new std::string(absl::StrCat(absl::Hex(bits, absl::kZeroPad16)));
  }();
  return *id;
}

kv::v1::Routes::Identity IdentityOf(const ClusterMap::Node& node, const std::string& own_name) {
  kv::v1::Routes::Identity identity;
  identity.set_node_id(node.id);
  if (node.name == own_name) identity.set_process_id(OwnProcessId());
  return identity;
}

}  // namespace

KvSession::KvSession(KvService& service, SessionBudget& budget, SessionCaller caller)
    : service_(service), budget_(budget), caller_(std::move(caller)) {}

KvSession::~KvSession() {
  MutexLock lock(mutex_);
  for (const auto& [id, call] : calls_) {
    budget_.calls -= 1;
    budget_.bytes -= call.bytes;
  }
}

void KvSession::Take(const kv::v1::SessionRequest& request) {
  {
    MutexLock lock(mutex_);
    if (ended_) return;
  }
  if (request.calls_size() > kMostInMessage) {
    return EndWith(absl::InvalidArgumentError(
        absl::StrCat("a message has at most ", kMostInMessage, " calls, and this one has ", request.calls_size())));
  }
  for (const Call& call : request.calls()) {
    if (call.request_case() == Call::kCancel) {
      Cancel(call.cancel());
      continue;
    }
    if (absl::Status admitted = Admit(call); !admitted.ok()) {
      Answer refusal;
      refusal.set_id(call.id());
      refusal.set_error(SessionError(admitted));
      MutexLock lock(mutex_);
      answers_bytes_ += refusal.error().size();
      *answers_.add_answers() = std::move(refusal);
      continue;
    }
    if (call.request_case() == Call::REQUEST_NOT_SET) {
      MutexLock lock(mutex_);
      told_routes_ = 0;
    }
    if (ReturnsValues(call)) {
      MutexLock lock(mutex_);
      waiting_reads_.push_back(call);
      if (!IsRead(call)) calls_[call.id()].deadline = service_.router().executor().Now() + TimeoutOf(call.timeout_ms());
    } else {
      Begin(call, TimeoutOf(call.timeout_ms()));
    }
  }
  BeginReads();
  Flush();
}

void KvSession::Cancel(uint64_t id) {
  MutexLock lock(mutex_);
  if (std::erase_if(waiting_reads_, [id](const Call& each) { return each.id() == id; }) > 0) {
    (void)Release(id);
  } else if (const auto call = calls_.find(id); call != calls_.end()) {
    call->second.cancelled = true;
  }
}

KvSession::UnderWay KvSession::Release(uint64_t id) {
  const UnderWay call = calls_.extract(id).mapped();
  expected_ -= call.expected;
  writes_ -= call.writes;
  budget_.calls -= 1;
  budget_.bytes -= call.bytes;
  return call;
}

absl::Status KvSession::Admit(const Call& call) {
  const size_t bytes = call.ByteSizeLong();
  MutexLock lock(mutex_);
  if (calls_.contains(call.id())) {
    return absl::InvalidArgumentError(absl::StrCat("another call in flight has the id ", call.id()));
  }
  const bool writes = !IsRead(call);
  // A client may keep its own window full.
  if (calls_.size() >= kMaxSessionCalls || (writes && writes_ >= kMaxSessionWrites)) kCallsOfSession.ReportRefusal();
  if (calls_.size() >= kMaxSessionCalls) return TooMuch("this session has too many calls in flight");
  if (writes && writes_ >= kMaxSessionWrites) return TooMuch("this session has too many writes in flight");
  if (budget_.calls >= budget_.limits.calls || budget_.bytes + bytes > budget_.limits.bytes) {
    return TooMuch("the sessions of this node have too much data in flight");
  }
  budget_.calls += 1;
  budget_.bytes += bytes;
  writes_ += writes;
  calls_.emplace(call.id(), UnderWay{.bytes = bytes, .writes = writes});
  return absl::OkStatus();
}

// Makes the function that takes the answer of a call.
template <typename Response>
Done<Response> KvSession::Into(uint64_t id, Response* (Answer::*field)(), const TraceSpan& span) {
  return [self = shared_from_this(), id, field, span](absl::StatusOr<Response> response) {
    span.End(response.status());
    Answer answer;
    answer.set_id(id);
    if (response.ok()) {
      *(answer.*field)() = *std::move(response);
    } else {
      answer.set_error(SessionError(response.status()));
    }
    self->Finish(id, std::move(answer));
  };
}

TraceSpan KvSession::StartSpan(const Call& call) const {
  // Clients send an empty call to learn the routes, and its error would look like a failure in a trace.
  if (call.request_case() == Call::REQUEST_NOT_SET) return {};
  return service_.router().tracer().StartRequest(caller_.traceparent, SessionSpanName(call));
}

void KvSession::Begin(const Call& call, Duration timeout) {
  const uint64_t id = call.id();
  const TraceSpan span = StartSpan(call);
  const TraceScope scope(span.ContextOr(caller_.traceparent));
  switch (call.request_case()) {
    case Call::kSet:
      return service_.Set(call.set(), timeout, Into(id, &Answer::mutable_set, span));
    case Call::kDelete:
      return service_.Delete(call.delete_(), timeout, Into(id, &Answer::mutable_delete_, span));
    case Call::kIncrement:
      return service_.Increment(call.increment(), timeout, Into(id, &Answer::mutable_increment, span));
    case Call::kBatchGet:
      return service_.BatchGet(call.batch_get(), timeout, Into(id, &Answer::mutable_batch_get, span));
    case Call::kBatchWrite:
      return service_.BatchWrite(call.batch_write(), timeout, Into(id, &Answer::mutable_batch_write, span));
    case Call::kSetTtl:
      return service_.SetTtl(call.set_ttl(), timeout, Into(id, &Answer::mutable_set_ttl, span));
    case Call::kTxn:
      return service_.Txn(call.txn(), timeout, Into(id, &Answer::mutable_txn, span));
    case Call::kGet:
    case Call::kCancel:
    case Call::REQUEST_NOT_SET:
      return Into(id, &Answer::mutable_get, span)(absl::InvalidArgumentError("the call has no request"));
  }
}

bool KvSession::MayBeginRead(size_t expected) const {
  const size_t ahead = caller_.untaken() + answers_bytes_ + expected_;
  return ahead == 0 || ahead + expected <= budget_.limits.read_ahead_bytes;
}

std::optional<std::pair<KvSession::Call, Duration>> KvSession::TakeWaitingRead() {
  ReleasableMutexLock lock(mutex_);
  if (waiting_reads_.empty() || ended_) return std::nullopt;
  const size_t expected = ExpectedBytesOf(waiting_reads_.front(), answer_size_);
  if (!MayBeginRead(expected)) {
    // The reads under way go on when they end; without any, the caller has to take something first.
    if (expected_ > 0 || std::exchange(waits_until_taken_, true)) return std::nullopt;
    lock.Unlock();
    ResumeReadsWhenTaken();
    return std::nullopt;
  }
  Call call = std::move(waiting_reads_.front());
  waiting_reads_.pop_front();
  UnderWay& under_way = calls_[call.id()];
  // A write must not begin after its caller has given up.
  const Duration timeout =
      under_way.writes ? under_way.deadline - service_.router().executor().Now() : TimeoutOf(call.timeout_ms());
  if (timeout > absl::ZeroDuration()) expected_ += under_way.expected = expected;
  return std::pair(std::move(call), timeout);
}

void KvSession::BeginReads() {
  std::vector<SmallGet> together;
  while (auto next = TakeWaitingRead()) {
    auto& [call, timeout] = *next;
    if (timeout <= absl::ZeroDuration()) {
      Into(call.id(), &Answer::mutable_get, TraceSpan())(TooMuch("the earlier calls of this session took too long"));
    } else if (call.has_get()) {
      BeginGet(std::move(call), timeout, together);
    } else {
      Begin(call, timeout);
    }
  }
  if (!together.empty()) service_.GetEach(std::move(together));
}

void KvSession::ResumeReadsWhenTaken() {
  caller_.when_taken([weak = weak_from_this()] {
    const std::shared_ptr<KvSession> self = weak.lock();
    if (self == nullptr) return;
    {
      MutexLock lock(self->mutex_);
      self->waits_until_taken_ = false;
    }
    self->BeginReads();
  });
}

void KvSession::BeginGet(Call call, Duration timeout, std::vector<SmallGet>& together) {
  const TraceSpan span = StartSpan(call);
  const TraceScope scope(span.ContextOr(caller_.traceparent));
  ReleasableMutexLock lock(mutex_);
  const bool expects_small_value = ExpectedBytesOf(call, answer_size_) <= kSmallValue;
  lock.Unlock();
  Done<kv::v1::GetResponse> done = Into(call.id(), &Answer::mutable_get, span);
  if (!expects_small_value) return service_.Get(call.get(), timeout, std::move(done));

  kv::v1::GetRequest request = call.get();
  auto finish = [self = shared_from_this(), call = std::move(call), span,
                 done = std::move(done)](absl::StatusOr<kv::v1::GetResponse> response) mutable {
    if (!absl::IsOutOfRange(response.status()) || !self->ReadAgain(call)) return done(std::move(response));
    span.End();  // the second read has its own
  };
  // A shared message has neither a consistency nor a trace of its own.
  if (request.has_consistency() || span) return service_.GetUpTo(kSmallValue, request, timeout, std::move(finish));
  together.push_back({std::move(*request.mutable_key()), timeout, std::move(finish)});
}

bool KvSession::ReadAgain(const Call& call) {
  {
    MutexLock lock(mutex_);
    UnderWay& under_way = calls_[call.id()];
    if (under_way.cancelled || ended_) return false;
    expected_ -= std::exchange(under_way.expected, 0);
    answer_size_ = kMaxValueBytes;
    waiting_reads_.push_front(call);
  }
  BeginReads();
  return true;
}

void KvSession::Finish(uint64_t id, Answer answer) {
  const size_t bytes = answer.ByteSizeLong();
  UnderWay call;
  {
    MutexLock lock(mutex_);
    call = Release(id);
    if (call.expected > 0) answer_size_ = std::max(bytes, answer_size_.value_or(0) / 4 * 3);
    if (!call.cancelled && !ended_) {
      answers_bytes_ += bytes;
      *answers_.add_answers() = std::move(answer);
    }
  }
  if (call.expected > 0) BeginReads();
  // What else this turn answers shall leave with it.
  if (!caller_.at_end_of_turn(shared_from_this())) Flush();
}

void KvSession::Flush() {
  ReleasableMutexLock lock(mutex_);
  if (flushing_ || ended_) return;
  flushing_ = true;
  while (answers_.answers_size() > 0 && !ended_) {
    kv::v1::SessionResponse response;
    response.Swap(&answers_);
    answers_bytes_ = 0;
    AddRoutesIfNew(response);
    MutexUnlock unlock(mutex_);
    caller_.send(response);
  }
  flushing_ = false;
  absl::Status why;
  if (caller_.untaken() > kMostUntaken) {
    why = absl::ResourceExhaustedError("this session has ended: its client does not read the responses");
  } else if (!abandoned_ && (!said_all_ || !calls_.empty())) {
    return;
  }
  lock.Unlock();
  EndWith(why);
}

void KvSession::EndWith(const absl::Status& why) {
  {
    MutexLock lock(mutex_);
    if (std::exchange(ended_, true)) return;
  }
  caller_.end(why);
}

void KvSession::End() {
  {
    MutexLock lock(mutex_);
    said_all_ = true;
  }
  Flush();
}

void KvSession::Abandon(const absl::Status& error) {
  {
    MutexLock lock(mutex_);
    abandoned_ = true;
    for (auto& [id, call] : calls_) {
      if (std::exchange(call.cancelled, true)) continue;
      Answer& answer = *answers_.add_answers();
      answer.set_id(id);
      answer.set_error(EncodeStatus(error));
    }
  }
  Flush();
}

void KvSession::AddRoutesIfNew(kv::v1::SessionResponse& response) {
  const Routes& known = service_.router().routes();
  const uint64_t epoch = known.epoch();
  if (epoch == told_routes_ || !known.knows_shards()) return;
  told_routes_ = epoch;
  kv::v1::Routes& routes = *response.mutable_routes();
  routes.set_epoch(epoch);
  const std::shared_ptr<const ClusterMap> map = known.shared_map();
  const std::string& own_name = service_.router().tracer().node();
  std::map<uint32_t, uint32_t> places;  // by node number
  const auto place_of = [&](uint32_t number) -> uint32_t {
    const auto [place, is_new] = places.emplace(number, 0);
    if (!is_new) return place->second;
    const ClusterMap::Node* node = map->Find(number);
    if (node == nullptr || node->state == ClusterMap::NodeState::kRemoved) return 0;
    const std::string address = known.AddressOf(MakeReplicaId(number, 0));
    if (address.empty()) return 0;
    routes.add_nodes(address);
    *routes.add_identities() = IdentityOf(*node, own_name);
    return place->second = static_cast<uint32_t>(routes.nodes_size());
  };
  const ShardMap shards = known.shard_map();
  for (const ShardId shard : shards.shards()) {
    kv::v1::Routes::Shard& out = *routes.add_shards();
    out.set_last_slot(shards.RangeOf(shard).last);
    const Routes::Leader leader = known.LeaderWithTerm(shard);
    if (leader.replica != raft::kNobody) out.set_leader(place_of(NodeOf(leader.replica)));
    if (out.leader() != 0) out.set_term(leader.term.value());
  }
  // Nodes that lead nothing at the moment may take calls, too.
  for (const ClusterMap::Node& node : map->nodes) {
    (void)place_of(node.number);
    // The last node with this name has replaced any others.
    if (node.name == own_name) *routes.mutable_sender() = IdentityOf(node, own_name);
  }
}

}  // namespace troupe
