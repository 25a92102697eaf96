#include "tests/progress/actor_client.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe::sim {
namespace {

actor::v1::Call Encode(const ActorClient::Call& planned) {
  const PlannedMessage& message = planned.message;
  actor::v1::Call call;
  call.set_actor(message.actor);
  call.set_message(message.kind == PlannedMessage::Kind::kRead ? "read" : "write");
  call.set_json(absl::StrCat(message.number));
  call.mutable_callers()->Add(planned.callers.begin(), planned.callers.end());
  if (!message.writes()) {
    call.set_read_only(planned.may_run_again);
  } else if (planned.callers.empty()) {
    *call.mutable_request_id() = CallIdOf(/*client=*/1, message.number + 1, /*first_unacked=*/1);
  } else {
    call.set_idempotency_key(call.json());
  }
  return call;
}

}  // namespace

void ActorClient::Begin(Call call) {
  history_.OnCalled(call.message);
  Attempt(open_.insert(open_.end(), OpenCall{std::move(call)}));
}

std::string ActorClient::AnyNode() {
  std::vector<std::string> nodes = cluster_.ReadyNodes();
  std::erase(nodes, stopping_node_);
  return nodes.at(random_.Below(nodes.size()));
}

void ActorClient::Attempt(Handle open) {
  const Call& call = open->call;
  if (call.cancelled()) {
    open_.erase(open);
    return;
  }
  if (!call.callers.empty()) ++actors_[call.callers.back()].asks;
  const auto begin = call.message.is_tell() ? &ActorCluster::BeginTell : &ActorCluster::BeginAsk;
  (cluster_.*begin)(
      AnyNode(), Encode(call), Timeout(), [this, open, began = cluster_.Now()](durable::CallResult result) {
        // The node may be in its destructor.
        cluster_.After(absl::ZeroDuration(), [this, open, began, result] { OnResult(open, began, result); });
      });
}

void ActorClient::OnResult(Handle open, Instant began, const durable::CallResult& result) {
  const Call& call = open->call;
  if (!call.callers.empty()) {
    Activity& caller = actors_[call.callers.back()];
    --caller.asks;
    // After a fault, an attempt may live on in another node until its deadline.
    const Instant ended = findings_.CalmSince(began) ? cluster_.Now() : began + Timeout();
    caller.waited_until = std::max(caller.waited_until, ended + 2 * env_.Step());
  }
  if (result.ok()) {
    history_.OnAnswered(call.message, std::strtoull(result->json().c_str(), nullptr, 10));
    if (!call.cancelled()) call.done();
    open_.erase(open);
    return;
  }
  if (findings_.CalmSince(began)) CheckError(call, began, result.status());
  open->last_error = result.status();
  open->pause = std::min(2 * open->pause, kLongestRetryPause);
  cluster_.After(open->pause * (50 + random_.Below(50)) / 100, [this, open] { Attempt(open); });
}

void ActorClient::CheckError(const Call& call, Instant began, const absl::Status& error) {
  const PlannedMessage& message = call.message;
  const bool nested = !call.callers.empty();
  if (absl::IsDeadlineExceeded(error) && message.is_ask()) {
    // It may have waited behind its target's other messages.
    const Instant half_time = began + Timeout() / 2;
    if (!nested || actors_[message.actor].invoked >= half_time || HasWaitedSince(message.actor, half_time)) return;
    return findings_.Fail("nested ask", message.ToString(), " timed out while its target had no place");
  }
  const bool adds_to_queues = message.kind == PlannedMessage::Kind::kTell || !message.sends.empty();
  if (absl::IsResourceExhausted(error) && adds_to_queues && env_.messages >= env_.queue_limit) return;
  if (absl::IsResourceExhausted(error) && message.kind == PlannedMessage::Kind::kTell && env_.inbox_capacity != 0)
    return;
  findings_.Fail("failed call", message.ToString(), " failed in a calm period: ", error.message());
}

bool ActorClient::HasWaitedSince(const std::string& actor, Instant time) const {
  const auto found = actors_.find(actor);
  return found != actors_.end() && (found->second.asks > 0 || found->second.waited_until >= time);
}

std::string ActorClient::DescribeOpenCalls() const {
  std::string text = absl::StrCat(open_.size(), " open calls");
  int left = 4;
  for (auto open = open_.begin(); open != open_.end() && left > 0; ++open, --left) {
    absl::StrAppend(&text, "; ", open->call.message.ToString());
    if (!open->last_error.ok()) absl::StrAppend(&text, " (", open->last_error.message(), ")");
  }
  return text;
}

}  // namespace troupe::sim
