#include "durable/actors/activation/outbox.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/request_outcomes.h"
#include "durable/actors/json_messages.h"

namespace troupe::durable {
namespace {

constexpr size_t kMaxDeliveries = 64;
constexpr size_t kMaxDeliveryMessages = 128;
// A delivery that has this much takes no further message.
constexpr size_t kFullDeliveryBytes = 128 << 10;
constexpr Duration kLongestDeliveryBackoff = absl::Seconds(5);

// An outcome has only one text, and a workflow or a saga makes it its own error, which callers read. So PublicErrorText
// must find just the text that the handler chose, which a group of errors or a wrapped error does not begin with.
absl::Status ErrorForRequester(const absl::Status& error) {
  const std::string text = CauseOf(error);
  const std::string chosen = ErrorOfCall(error).public_message();
  const bool is_separable =
      chosen.empty() || PublicErrorText(error.code(), text) == PublicErrorText(error.code(), chosen);
  return {error.code(), is_separable ? text : absl::StrCat(chosen, kCausedBy, text)};
}

actor::v1::Call ResponseTo(const pb::QueuedMessage& request, const CallResult& result, bool timed_out = false) {
  const absl::Status error = ErrorForRequester(result.status());
  actor::v1::Call call;
  if (!request.reply_method().empty()) {
    call.set_message(request.reply_method());
    call.set_json(OutcomeAsJson(request.context_json(), result.ok() ? result : CallResult(error), timed_out));
    return call;
  }
  actor::v1::Response response;
  response.set_tag(request.tag());
  response.set_timed_out(timed_out);
  response.set_code(result.status().raw_code());
  response.set_error(std::string(error.message()));
  if (result.ok()) *response.mutable_reply() = *result;
  call.set_message(response.GetTypeName());
  call.set_protobuf(response.SerializeAsString());
  return call;
}

actor::v1::Call TimeoutOutcomeOf(const pb::QueuedMessage& request) {
  const std::string text = absl::StrCat(request.call().actor(), " has not replied within ",
                                        absl::FormatDuration(absl::Milliseconds(request.timeout_ms())),
                                        "; the request may still take effect");
  return ResponseTo(request, absl::DeadlineExceededError(text), /*timed_out=*/true);
}

}  // namespace

void Outbox::Send(pb::QueuedMessage message, const ActorTime& now) {
  message.set_sent_ms(now.wall_ms);
  if (message.has_tag()) ExpectOutcome(record_, message);
  if (message.timeout_ms() != 0) requests_.Open(message, TimeoutOutcomeOf(message), now);
  // The sender assigns the ID, so that a backup has it even if the message has not reached its target yet.
  record_.AssignId(message, message.call().actor());
  queue_.Push(std::move(message));
}

void Outbox::Respond(const pb::QueuedMessage& request, const CallResult& result, const ActorTime& now) {
  pb::QueuedMessage message;
  *message.mutable_call() = ResponseTo(request, result);
  message.mutable_call()->set_actor(request.sender());
  message.set_response(true);
  message.set_request(request.request());
  if (request.has_deadline()) *message.mutable_deadline() = request.deadline();
  SetTraceContext(*message.mutable_call(), TraceContextOf(request.call()));
  Send(std::move(message), now);
}

absl::Status Outbox::CheckCongestion() const {
  if (congested_.empty()) return absl::OkStatus();
  return Undelivered(CallError::MAILBOX_FULL, absl::StrCat("the inbox of ", congested_, " is full, and ",
                                                           record_.name(), " feeds it: retry later"));
}

absl::Status Outbox::CheckSpace() const {
  if (!queue_.full()) return absl::OkStatus();
  // Any caller gets this text, so it must not quote the outbox's stored error, which needs the permission inspect.
  return Undelivered(CallError::MAILBOX_FULL,
                     absl::StrCat("the outbox of ", record_.name(), " is full, with ", queue_.items().size(),
                                  " messages: retry later; `troupe actor describe` shows why"));
}

void Outbox::Advance(const ActorTime& now, std::vector<pb::OwnerCall>& deliveries) {
  while (!finished_.empty() && !record_.commits().full()) {
    Finish(finished_.back().first, finished_.back().second, now);
    finished_.pop_back();
  }
  if (retry_ms_ != 0 && !now.IsWaitingFor(retry_ms_)) {
    retry_ms_ = 0;
    failed_.clear();
    may_deliver_ = true;
  }
  if (std::exchange(may_deliver_, false)) BeginDeliveries(deliveries);
}

void Outbox::Finish(const std::string& target, const absl::Status& status, const ActorTime& now) {
  const std::vector<uint64_t> sequences = std::move(in_flight_.extract(target).mapped());
  may_deliver_ = true;
  if (status.ok()) {
    for (const uint64_t sequence : sequences) queue_.Erase(sequence);
    record_.stats().delivered += sequences.size();
    if (!failed_.empty()) return;
    queue_.mutable_status().clear_failures();
    queue_.mutable_status().clear_error();
    return;
  }
  // A wait for a target writes nothing but its first failure.
  if (queue_.status().failures() == 0) {
    queue_.mutable_status().set_failures(1);
    queue_.mutable_status().set_error(absl::StrCat("cannot deliver to ", target, ": ", CauseOf(status)));
  }
  failed_.insert(target);
  if (retry_ms_ == 0) retry_ms_ = now.After(queue_.Backoff(now, kLongestDeliveryBackoff));
}

std::set<std::string> Outbox::SelectTargets() {
  const auto& items = queue_.items();
  std::set<std::string> targets;
  auto next = items.upper_bound(last_selected_);
  for (size_t i = 0; i < items.size() && in_flight_.size() + targets.size() < kMaxDeliveries; ++i, ++next) {
    if (next == items.end()) next = items.begin();
    const std::string& target = next->second.message.call().actor();
    if (!record_.commits().IsCommitted(next->second.batch) || in_flight_.contains(target) || failed_.contains(target))
      continue;
    if (targets.insert(target).second) last_selected_ = next->first;
  }
  return targets;
}

void Outbox::BeginDeliveries(std::vector<pb::OwnerCall>& deliveries) {
  for (const std::string& target : SelectTargets()) {
    pb::OwnerCall& delivery = deliveries.emplace_back();
    delivery.set_kind(pb::OwnerCall::DELIVER);
    delivery.mutable_call()->set_actor(target);
    delivery.set_sender(record_.name());
    std::vector<uint64_t>& sequences = in_flight_[target];
    size_t bytes = 0;
    for (const auto& [sequence, item] : queue_.items()) {
      const bool full = sequences.size() == kMaxDeliveryMessages || bytes >= kFullDeliveryBytes;
      if (full || !record_.commits().IsCommitted(item.batch)) break;
      if (item.message.call().actor() != target) continue;
      *delivery.add_messages() = item.message;
      bytes += item.bytes;
      sequences.push_back(sequence);
    }
  }
}

bool Outbox::active() const {
  return !in_flight_.empty() || std::ranges::any_of(queue_.items(), [this](const auto& entry) {
    return !failed_.contains(entry.second.message.call().actor());
  });
}

}  // namespace troupe::durable
