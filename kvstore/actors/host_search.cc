#include "kvstore/actors/host_search.h"

#include <utility>

#include "cluster/app/call_error.h"

namespace troupe::durable {
namespace {

// The host that came closest to running the turn explains best why none did.
int ClosenessOf(const absl::Status& refusal) {
  if (refusal.ok()) return 0;
  const CallError::Reason reason = ErrorOfCall(refusal).reason();
  if (reason == CallError::SUSPENDED) return 1;
  return reason == CallError::UNKNOWN_MESSAGE ? 2 : 3;
}

}  // namespace

void HostSearch::Constrain(const std::string& message, pb::TurnBatch& batch) {
  if (message != message_) {
    Reset();
    message_ = message;
  }
  if (!refused_by_.empty()) *batch.mutable_refused_by() = refused_by_;
  if (batch.turns().empty()) batch.set_required_message(message);
  if (pinned() && !ignoring_pin_) batch.set_required_message(pin_);
}

void HostSearch::OnRefused(pb::HostId host, absl::Status refusal) {
  *refused_by_.Add() = std::move(host);
  if (ClosenessOf(refusal) > ClosenessOf(refusal_)) refusal_ = std::move(refusal);
}

void HostSearch::OnAccepted() {
  if (!durable_ && (!pinned() || ignoring_pin_)) pin_ = refused_by_.empty() ? "" : message_;
  Reset();
}

absl::Status HostSearch::OnNoHostLeft() {
  const absl::Status refusal = refusal_;
  const bool again = pinned() && !ignoring_pin_;
  Reset();
  ignoring_pin_ = again;
  return again ? absl::OkStatus() : refusal;
}

void HostSearch::Reset() {
  refused_by_.Clear();
  refusal_ = absl::OkStatus();
  ignoring_pin_ = false;
}

}  // namespace troupe::durable
