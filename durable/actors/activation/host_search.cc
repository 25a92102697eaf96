#include "durable/actors/activation/host_search.h"

#include <utility>

#include "cluster/app/call_error.h"

namespace troupe::durable {
namespace {

// The host that came closest to running the turn explains best why none did.
int ClosenessOf(const absl::Status& refusal) {
  if (refusal.ok()) return 0;
  const CallError::Reason reason = ErrorOfCall(refusal).reason();
  if (reason == CallError::SUSPENDED) return 1;
  if (reason == CallError::UNKNOWN_MESSAGE) return 2;
  return reason == CallError::OVERLOADED ? 4 : 3;
}

}  // namespace

void HostSearch::Constrain(const std::string& message, pb::TurnBatch& batch) {
  if (message != message_) {
    Reset();
    message_ = message;
  }
  if (!refused_by_.empty()) *batch.mutable_refused_by() = refused_by_;
  batch.set_impatient(durable_ && !all_are_busy_ && batch.crashes() == 0);
  if (batch.turns().empty()) batch.add_required_messages(message);
  if (pinned() && !ignoring_pins_) batch.mutable_required_messages()->Add(pins_.begin(), pins_.end());
}

void HostSearch::OnRefused(pb::HostId host, absl::Status refusal) {
  *refused_by_.Add() = std::move(host);
  if (ClosenessOf(refusal) > ClosenessOf(refusal_)) refusal_ = std::move(refusal);
}

void HostSearch::OnAccepted() {
  if (ignoring_pins_) pins_.clear();
  if (!durable_ && !refused_by_.empty()) pins_.insert(message_);
  Reset();
}

absl::Status HostSearch::OnNoHostLeft() {
  absl::Status refusal = refusal_;
  // A host refuses for overload only after a wait, and is worth waiting for again.
  const bool overloaded = ErrorOfCall(refusal).reason() == CallError::OVERLOADED;
  const bool without_pins = !overloaded && pinned() && !ignoring_pins_;
  Reset();
  ignoring_pins_ = without_pins;
  all_are_busy_ = overloaded;
  return overloaded || without_pins ? absl::OkStatus() : refusal;
}

void HostSearch::Reset() {
  refused_by_.Clear();
  refusal_ = absl::OkStatus();
  ignoring_pins_ = false;
  all_are_busy_ = false;
}

}  // namespace troupe::durable
