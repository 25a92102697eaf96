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

actor::v1::Call ResponseTo(const pb::QueuedMessage& request, const CallResult& result, bool timed_out = false,
                           const RequestFailure& failure = {}) {
  const absl::Status error = ErrorForRequester(result.status());
  actor::v1::Call call;
  if (!request.reply_method().empty()) {
    call.set_message(request.reply_method());
    const RequestFailure details = request.step() ? failure : RequestFailure();
    call.set_json(result.ok() ? OutcomeAsJson(request.context_json(), result, timed_out)
                              : OutcomeAsJson(request.context_json(), error, timed_out, details));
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

void Outbox::Load(std::vector<pb::QueuedMessage> messages) {
  queue_.Load(std::move(messages));
  direct_.OnLoaded();
}

void Outbox::SendStep(pb::QueuedMessage request, const ActorTime& now) {
  const std::string target = request.call().actor();
  Send(std::move(request), now);
  direct_.Allow(target);
}

void Outbox::OnAttempted(const std::string& target, absl::StatusOr<pb::TurnResults> results) {
  direct_.OnResults(target, std::move(results));
  may_deliver_ = true;
}

std::optional<pb::QueuedMessage> Outbox::TakeDirectOutcome() {
  if (!direct_.has_successes() || record_.commits().full()) return std::nullopt;
  // The step has run, so its outcome is recorded even on a full disk. At most 64 attempts were under way.
  DirectAttempts::Success success = *direct_.TakeSuccess();
  const pb::QueuedMessage& request = queue_.items().at(success.request).message;
  pb::QueuedMessage outcome;
  *outcome.mutable_call() = ResponseTo(request, std::move(success.reply));
  SetTraceContext(*outcome.mutable_call(), TraceContextOf(request.call()));
  outcome.set_sender(request.call().actor());
  outcome.set_response(true);
  outcome.set_request(success.request);
  queue_.Erase(success.request);
  may_deliver_ = true;  // A withdrawal may have waited for the attempt.
  return outcome;
}

void Outbox::Send(pb::QueuedMessage message, const ActorTime& now) {
  if (message.withdrawal() != pb::QueuedMessage::NONE) direct_.Forbid(message.call().actor());
  // A recovery may have set this actor back, and its targets would drop a new message that has an old number.
  if (queue_.status().last() < record_.number_floor()) queue_.mutable_status().set_last(record_.number_floor());
  message.set_sent_ms(now.wall_ms);
  if (message.has_tag()) ExpectOutcome(record_, message);
  if (message.timeout_ms() != 0) requests_.Open(message, TimeoutOutcomeOf(message), now);
  // The sender assigns the ID, so that a backup has it even if the message has not reached its target yet.
  record_.AssignId(message, message.call().actor());
  queue_.Push(std::move(message));
}

void Outbox::Respond(const pb::QueuedMessage& request, const CallResult& result, const ActorTime& now,
                     const RequestFailure& failure) {
  pb::QueuedMessage message;
  *message.mutable_call() = ResponseTo(request, result, /*timed_out=*/false, failure);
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

void Outbox::Advance(const ActorTime& now, std::vector<pb::OwnerCall>& deliveries,
                     std::vector<pb::TurnBatch>& attempts) {
  while (!finished_.empty() && !record_.commits().full()) {
    Finish(finished_.back().first, finished_.back().second, now);
    finished_.pop_back();
  }
  if (retry_ms_ != 0 && !now.IsWaitingFor(retry_ms_)) {
    retry_ms_ = 0;
    failed_.clear();
    may_deliver_ = true;
  }
  if (!std::exchange(may_deliver_, false)) return;
  direct_.Begin(
      now, [this](const std::string& target) { return in_flight_.contains(target); }, attempts);
  BeginDeliveries(deliveries);
}

void Outbox::Finish(const std::string& target, const absl::Status& status, const ActorTime& now) {
  const std::vector<uint64_t> sequences = std::move(in_flight_.extract(target).mapped());
  may_deliver_ = true;
  if (status.ok()) {
    for (const uint64_t sequence : sequences) queue_.Erase(sequence);
    direct_.OnDelivered(target);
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
    if (direct_.Blocks(target)) continue;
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
    bool has_step = false;
    for (const auto& [sequence, item] : queue_.items()) {
      const bool full = sequences.size() == kMaxDeliveryMessages || bytes >= kFullDeliveryBytes;
      if (full || !record_.commits().IsCommitted(item.batch)) break;
      if (item.message.call().actor() != target) continue;
      // A child that has finished answers each start with its result, and one commit must hold all those answers.
      if (item.message.step() && std::exchange(has_step, true)) break;
      *delivery.add_messages() = item.message;
      bytes += item.bytes;
      sequences.push_back(sequence);
    }
    direct_.Annotate(delivery);
  }
}

bool Outbox::active() const {
  return !in_flight_.empty() || std::ranges::any_of(queue_.items(), [this](const auto& entry) {
    return !failed_.contains(entry.second.message.call().actor());
  });
}

bool Outbox::has_deliveries() const {
  return delivering() || std::ranges::any_of(queue_.items(), [this](const auto& entry) {
           const std::string& target = entry.second.message.call().actor();
           return !failed_.contains(target) && !direct_.Blocks(target);
         });
}

}  // namespace troupe::durable
