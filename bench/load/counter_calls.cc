#include "bench/load/counter_calls.h"

#include <algorithm>
#include <chrono>
#include <random>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/counter/v1/counter.pb.h"

namespace troupe::bench {
namespace {

using actor::v1::CallError;
using actor::v1::ServerFrame;

constexpr std::chrono::milliseconds kAvoidFailedNode(500);
constexpr std::chrono::milliseconds kDeadlineCheckInterval(50);
// A node reports a timeout itself. One that is this late with it counts as down.
constexpr std::chrono::seconds kTimeoutGrace(1);
// Shorter waits are slept in steps, or gRPC's rounding would count as latency in an open loop.
constexpr absl::Duration kShortestGrpcWait = absl::Milliseconds(2);
constexpr absl::Duration kSleepStep = absl::Microseconds(50);

uint64_t UnpredictableSeed() {
  std::random_device device;
  return std::uniform_int_distribution<uint64_t>()(device);
}

std::vector<std::string> AddressesOf(const std::vector<LoadNode>& nodes) {
  std::vector<std::string> addresses;
  addresses.reserve(nodes.size());
  for (const LoadNode& node : nodes) addresses.push_back(node.address);
  return addresses;
}

void SetMessage(CounterOp op, actor::v1::Call& call) {
  if (op == CounterOp::kGet || op == CounterOp::kReset) {
    call.set_message(op == CounterOp::kGet ? "troupe.counter.v1.Get" : "troupe.counter.v1.Reset");
    call.set_protobuf("");
    return;
  }
  counter::v1::Add add;
  add.set_n(1);
  call.set_message("troupe.counter.v1.Add");
  (void)add.SerializeToString(call.mutable_protobuf());
}

ServerFrame::Failure FailureOf(CallError::Reason reason, CallError::Delivery delivery, const std::string& message) {
  ServerFrame::Failure failure;
  failure.set_message(message);
  failure.mutable_error()->set_reason(reason);
  failure.mutable_error()->set_delivery(delivery);
  return failure;
}

}  // namespace

CounterCalls::CounterCalls(const CounterTargets& targets)
    : nodes_(targets.nodes),
      mode_(targets.mode),
      random_(UnpredictableSeed()),
      prefix_(absl::StrCat("counter:load-", absl::Hex(random_.Next(), absl::kZeroPad16), "-")),
      ids_([this] { return random_.Next(); }),
      owners_(targets.actors, kNoNode),
      avoid_until_(nodes_.size()),
      streams_(
          AddressesOf(nodes_), targets.client, [this](const ServerFrame& frame) { Receive(frame); },
          [this](size_t node, const absl::Status& status) { StreamEnded(node, status); }) {}

std::string CounterCalls::NameOf(uint32_t actor) const { return absl::StrCat(prefix_, actor); }

void CounterCalls::Begin(const CounterRequest& request, absl::Duration timeout) {
  const SteadyTime now = std::chrono::steady_clock::now();
  const uint64_t frame_id = next_frame_id_++;
  Pending& call = calls_[frame_id];
  call = {.request = request, .id = ids_.Next(), .deadline = now + absl::ToChronoNanoseconds(timeout)};
  Send(frame_id, call, now);
}

std::vector<CounterResult> CounterCalls::Poll(absl::Duration timeout) {
  if (timeout > kShortestGrpcWait) {
    streams_.Poll(std::min(timeout - kShortestGrpcWait, absl::FromChrono(kDeadlineCheckInterval)));
  } else if (!streams_.Poll(absl::ZeroDuration())) {
    std::this_thread::sleep_for(absl::ToChronoNanoseconds(std::min(timeout, kSleepStep)));
  }
  if (const SteadyTime now = std::chrono::steady_clock::now(); now >= next_check_) CheckDeadlines(now);
  return std::exchange(ended_, {});
}

uint16_t CounterCalls::ChooseNode(uint32_t actor, SteadyTime now) {
  const size_t count = nodes_.size();
  const size_t owner = owners_[actor];
  size_t first = random_.Below(count);
  if (owner != kNoNode && mode_ == LoadMode::kLocal) first = owner;
  const bool skip_owner = owner != kNoNode && mode_ == LoadMode::kForward && count > 1;
  if (skip_owner) first = owner + 1 + random_.Below(count - 1);
  for (size_t i = first; i < first + count; ++i) {
    if (now >= avoid_until_[i % count] && !(skip_owner && i % count == owner)) return static_cast<uint16_t>(i % count);
  }
  return skip_owner && now >= avoid_until_[owner] ? owners_[actor] : kNoNode;
}

void CounterCalls::Send(uint64_t frame_id, Pending& call, SteadyTime now) {
  call.node = ChooseNode(call.request.actor, now);
  if (call.node == kNoNode) return;
  actor::v1::ClientFrame& frame = streams_.Add(call.node);
  frame.set_id(frame_id);
  frame.set_timeout_ms(
      static_cast<uint32_t>(std::chrono::ceil<std::chrono::milliseconds>(call.deadline - now).count()));
  actor::v1::Call& wire = call.request.op == CounterOp::kTellAdd ? *frame.mutable_tell() : *frame.mutable_ask();
  wire.set_actor(NameOf(call.request.actor));
  SetMessage(call.request.op, wire);
  wire.mutable_request_id()->set_client(EncodeClientId(call.id.client));
  wire.mutable_request_id()->set_sequence(call.id.sequence);
  wire.mutable_request_id()->set_first_unacked(call.id.first_unacked);
  wire.set_retry(call.maybe_delivered);
}

void CounterCalls::Receive(const ServerFrame& frame) {
  const auto found = calls_.find(frame.id());
  if (found == calls_.end() || found->second.node == kNoNode) return;
  const Pending& call = found->second;
  if (frame.has_failure()) {
    const CallError::Reason reason = frame.failure().error().reason();
    const bool node_failed = reason == CallError::HOST_UNAVAILABLE || reason == CallError::CONNECTION_LOST;
    return node_failed ? RetryOrFail(frame.id(), frame.failure()) : Fail(frame.id(), frame.failure());
  }
  counter::v1::Value value;
  if (!value.ParseFromString(frame.reply().protobuf())) {
    return Fail(frame.id(),
                FailureOf(CallError::MALFORMED, CallError::DELIVERED, "the reply is not a counter's Value"));
  }
  const std::string& owner = frame.has_reply() ? frame.reply().node() : frame.accepted().node();
  const auto known = std::ranges::find(nodes_, owner, &LoadNode::name);
  owners_[call.request.actor] = known == nodes_.end() ? kNoNode : static_cast<uint16_t>(known - nodes_.begin());
  End(frame.id(), {.request = call.request, .value = value.value(), .forwarded = owner != nodes_[call.node].name});
}

void CounterCalls::StreamEnded(size_t node, const absl::Status& status) {
  const ServerFrame::Failure failure =
      FailureOf(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED,
                absl::StrCat(nodes_[node].name, " at ", nodes_[node].address, ": ",
                             absl::IsCancelled(status) ? "no response" : status.ToString()));
  std::vector<uint64_t> lost;
  for (const auto& [frame_id, call] : calls_) {
    if (call.node == node) lost.push_back(frame_id);
  }
  for (const uint64_t frame_id : lost) RetryOrFail(frame_id, failure);
}

void CounterCalls::RetryOrFail(uint64_t frame_id, const ServerFrame::Failure& failure) {
  const SteadyTime now = std::chrono::steady_clock::now();
  Pending& call = calls_.at(frame_id);
  avoid_until_[call.node] = now + kAvoidFailedNode;
  if (now >= call.deadline) return Fail(frame_id, failure);
  call.maybe_delivered |= failure.error().delivery() != CallError::NOT_DELIVERED;
  call.last_failure = failure;
  Send(frame_id, call, now);
}

void CounterCalls::CheckDeadlines(SteadyTime now) {
  next_check_ = now + kDeadlineCheckInterval;
  std::vector<uint64_t> expired;
  for (auto& [frame_id, call] : calls_) {
    if (call.node != kNoNode) {
      if (now > call.deadline + kTimeoutGrace) streams_.Cancel(call.node);
    } else if (now < call.deadline) {
      Send(frame_id, call, now);
    } else {
      expired.push_back(frame_id);
    }
  }
  for (const uint64_t frame_id : expired) {
    Fail(frame_id, calls_.at(frame_id).last_failure.value_or(
                       FailureOf(CallError::HOST_UNAVAILABLE, CallError::NOT_DELIVERED, "no node is reachable")));
  }
}

void CounterCalls::Fail(uint64_t frame_id, ServerFrame::Failure failure) {
  const Pending& call = calls_.at(frame_id);
  if (call.maybe_delivered) failure.mutable_error()->set_delivery(CallError::MAYBE_DELIVERED);
  End(frame_id, {.request = call.request, .failure = std::move(failure)});
}

void CounterCalls::End(uint64_t frame_id, CounterResult result) {
  ids_.Done(calls_.extract(frame_id).mapped().id);
  ended_.push_back(std::move(result));
}

}  // namespace troupe::bench
