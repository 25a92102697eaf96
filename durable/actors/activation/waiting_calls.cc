#include "durable/actors/activation/waiting_calls.h"

#include <algorithm>
#include <iterator>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/app/call_router.h"
#include "cluster/app/virtual_calls.h"
#include "cluster/health/capacity.h"
#include "cluster/tracing/trace_context.h"
#include "durable/actors/activation/deletion.h"
#include "durable/actors/activation/receipts.h"
#include "durable/actors/activation/run_driver.h"
#include "durable/actors/activation/turn_runner.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/reserved_types.h"

namespace troupe::durable {
namespace {

constexpr Capacity kCallsOfActor{.what = "calls that wait for an actor",
                                 .of = "actor",
                                 .remedy = "make its handlers faster, or spread the calls over more actors",
                                 .private_names = true};

bool HasReceipt(const pb::OwnerCall& call) {
  return call.kind() == pb::OwnerCall::ASK || call.kind() == pb::OwnerCall::TELL ||
         call.kind() == pb::OwnerCall::DELETE;
}

}  // namespace

size_t WaitingCall::BytesOf(const pb::OwnerCall& call) {
  const size_t payload = call.messages().empty() ? PayloadBytes(call.call()) : call.ByteSizeLong();
  return payload + call.call().traceparent().size() + call.call().tracestate().size();
}

// The handlers of the reserved types have no effects outside their turn.
bool WaitingCall::HandlerMayHaveRun() const {
  return possible_starts > 0 && call.durable() && !IsReservedActorType(TypeOfActor(call.call().actor()));
}

void WaitingCalls::Add(WaitingCall&& call) {
  call.bytes = WaitingCall::BytesOf(call.call);
  // Clients cannot crowd out the calls that accepted messages need, nor a deletion.
  const pb::OwnerCall::Kind kind = call.call.kind();
  const size_t shares =
      kind == pb::OwnerCall::DELIVER || kind == pb::OwnerCall::DELETE || !call.call.callers().empty() ? 2 : 1;
  kCallsOfActor.Report(arrivals_.size() + asks_.size(), shares * kMaxQueueMessages, record_.name());
  kCallsOfActor.Report(bytes_ + call.bytes, shares * kMaxQueueBytes, record_.name());
  if (arrivals_.size() + asks_.size() >= shares * kMaxQueueMessages || bytes_ + call.bytes > shares * kMaxQueueBytes) {
    return call.reply(Undelivered(CallError::MAILBOX_FULL,
                                  absl::StrCat("too many calls are waiting for ", record_.name(), ": retry later")));
  }
  bytes_ += call.bytes;
  if (!call.call.callers().empty()) ++nested_;
  if (call.call.durable()) {
    ++unprepared_;
    return arrivals_.push_back(std::move(call));
  }
  if (call.call.kind() == pb::OwnerCall::TELL) call.reply(actor::v1::Reply());
  asks_.push_back(std::move(call));
}

void WaitingCalls::Admit(Inbox& inbox, TurnRunner& turns, Deletion& deletion, RunDriver& run, const ActorTime& now) {
  const auto carry_out = [&](const pb::OwnerCall& call) {
    if (call.kind() == pb::OwnerCall::SKIP) return turns.Skip(call.number(), now);
    if (call.kind() == pb::OwnerCall::DELETE) return deletion.Accept(call, now);
    if (HasReceipt(call) && run.is_run()) return run.Accept(call);
    const bool was_empty = inbox.empty();
    std::optional<CallResult> result = inbox.Accept(call, now);
    if (call.kind() == pb::OwnerCall::DELIVER && was_empty) turns.AdoptFirstAttempt(call, now);
    return result;
  };
  // The rows of all new calls are read at once, so that each does not wait for a read of its own.
  const auto first_new = std::prev(arrivals_.end(), static_cast<ptrdiff_t>(std::exchange(unprepared_, 0)));
  for (auto next = first_new; next != arrivals_.end(); ++next) {
    if (HasReceipt(next->call)) {
      FindReceipt(record_, next->call, now);
    } else {
      record_.Fetch(RowOf(next->call));
    }
  }
  while (!arrivals_.empty() && !record_.commits().full()) {
    const auto admissible = [&](const WaitingCall& each) {
      return !deletion.blocks_calls() || (each.call.kind() == pb::OwnerCall::DELIVER && deletion.awaits_outbox());
    };
    const auto next = std::ranges::find_if(arrivals_, admissible);
    if (next == arrivals_.end()) return;
    if (next->abandoned()) {
      Remove(arrivals_, next);
    } else if (next->call.kind() == pb::OwnerCall::ASK && !run.is_run()) {
      next->after_inbox = inbox.queue().status().last();
      asks_.splice(asks_.end(), arrivals_, next);
    } else if (std::optional<CallResult> result = carry_out(next->call)) {
      Finish(arrivals_, next, *std::move(result));
    } else {
      return;
    }
  }
}

std::vector<WaitingCall*> WaitingCalls::NestedAsks() {
  std::vector<WaitingCall*> nested;
  for (List* list : {&asks_, &arrivals_}) {
    for (WaitingCall& each : *list) {
      if (!each.call.callers().empty()) nested.push_back(&each);
    }
  }
  return nested;
}

const pb::OwnerCall* WaitingCalls::DeepestAsk() const {
  if (asks_.empty()) return nullptr;
  const auto depth = [](const WaitingCall& ask) { return ask.abandoned() ? -1 : ask.call.callers_size(); };
  return &(nested_ == 0 ? asks_.begin() : std::ranges::max_element(asks_, {}, depth))->call;
}

void WaitingCalls::FailAll(const absl::Status& error) {
  unprepared_ = 0;
  for (List* list : {&asks_, &arrivals_}) {
    while (!list->empty()) Fail(*list, list->begin(), error);
  }
}

WaitingCalls::List::iterator WaitingCalls::Finish(List& list, List::iterator call, CallResult&& result) {
  if (call->call.durable()) {
    record_.commits().AddTrace(TraceContextOf(call->call.call()));
    const bool may_have_run = call->HandlerMayHaveRun();
    if (may_have_run && !result.ok()) result = AfterUndoneTurn(result.status());
    record_.commits().ReplyAfterCommit({std::move(call->reply), std::move(result), may_have_run});
  } else {
    call->reply(std::move(result));
  }
  return Remove(list, call);
}

WaitingCalls::List::iterator WaitingCalls::Fail(List& list, List::iterator call, const absl::Status& error) {
  call->reply(call->HandlerMayHaveRun() ? AfterUndoneTurn(error) : error);
  return Remove(list, call);
}

WaitingCalls::List::iterator WaitingCalls::Remove(List& list, List::iterator call) {
  if (record_.has_fetched()) {
    HasReceipt(call->call) ? ForgetReceiptRows(record_, call->call.call()) : record_.Forget(RowOf(call->call));
  }
  bytes_ -= call->bytes;
  if (!call->call.callers().empty()) --nested_;
  return list.erase(call);
}

std::string WaitingCalls::RowOf(const pb::OwnerCall& call) const {
  return call.kind() == pb::OwnerCall::DELIVER ? record_.keys().Mark(call.sender())
                                               : record_.keys().DeadLetter(call.number());
}

}  // namespace troupe::durable
