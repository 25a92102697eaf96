// The connections and request IDs that a MessagingClient shares with its topics and pools. Thread-safe.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_MESSAGING_CALLS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_MESSAGING_CALLS_H_

#include <cstddef>
#include <string>
#include <type_traits>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "clients/cpp/internal/calls/retrying_calls.h"
#include "clients/cpp/internal/calls/write_ids.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

class MessagingCalls : public RetryingCalls {
 public:
  explicit MessagingCalls(const ClientTarget& target);

  // For streams, which have connections of their own.
  const ClientTarget& target() const { return target_; }

  // Retries under one request ID, so that the change takes effect once.
  template <typename Stub, typename Request, typename Response>
  absl::StatusOr<Response> Change(grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&, Response*),
                                  std::type_identity_t<Request> request, absl::Duration timeout) {
    return ids_.SendOnce(timeout, [&](const WriteIds::Id& id, absl::Duration left) {
      id.Fill(*request.mutable_request_id());
      return Call(method, request, ChangeFailover(request.ByteSizeLong(), left));
    });
  }

 private:
  static FailoverOptions ChangeFailover(size_t request_bytes, absl::Duration timeout);

  const ClientTarget target_;
  WriteIds ids_;
};

// For a call that waits for handlers. A retry may run them again, so it stays with a node for as long as that answers.
FailoverOptions AtLeastOnceFailover(absl::Duration timeout);
// For a message or task, so that it keeps its ID in such a retry.
std::string RandomDeliveryId();

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_MESSAGING_CALLS_H_
