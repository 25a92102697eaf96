// What callers are told when they exceed their budgets (call_budget.h).
#ifndef TROUPE_SERVER_RPC_OVERLOAD_ERRORS_H_
#define TROUPE_SERVER_RPC_OVERLOAD_ERRORS_H_

#include "absl/status/status.h"
#include "proto/rpc_status.h"

namespace troupe {

inline absl::Status TooManyAnswers() {
  return WithRetryHint(
      absl::ResourceExhaustedError("this caller has too many unread responses; read them, and try again in a moment"));
}

inline absl::Status TooManyCalls() {
  return WithRetryHint(
      absl::ResourceExhaustedError("this node has too many calls in flight; nothing was done, try again in a moment"));
}

inline absl::Status TooManyRequestBytes() {
  return WithRetryHint(
      absl::ResourceExhaustedError("this node is receiving too much data; nothing was done, try again in a moment"));
}

inline absl::Status TooManyWaitingCalls() {
  return WithRetryHint(absl::ResourceExhaustedError(
      "this caller has too many watches or waiting lock calls on this node; end some, or use another node"));
}

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_OVERLOAD_ERRORS_H_
