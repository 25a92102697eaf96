// What the request filters of all services are made of.
#ifndef TROUPE_SERVER_API_FILTER_PARTS_H_
#define TROUPE_SERVER_API_FILTER_PARTS_H_

#include <google/protobuf/repeated_field.h>

#include <cstdint>
#include <string>

#include "absl/status/status.h"
#include "kvstore/keyspace/request_id.h"
#include "server/api/api.h"

namespace troupe {

absl::Status Need(const FilterContext& context, AccessKind kind, const std::string& target);
// The same for a service whose errors carry a CallError.
absl::Status NeedForCall(const FilterContext& context, AccessKind kind, const std::string& target);
// The same for what a bidirectional stream is opened for. The stream ends when the caller loses this access.
absl::Status NeedForStream(const FilterContext& context, AccessKind kind, const std::string& target);

// The SHA-256 of `id` and the caller's name.
std::string ScopedDigest(const Principal& principal, const std::string& id);

// Without this, a user could read another's reply by guessing its key, or use the key first. The result is stored, so
// this mapping must not change.
void ScopeIdempotencyKey(const Principal& principal, std::string& key);

// A shard answers a repeated request ID with the first outcome, which may hold a value. So each user gets client IDs of
// its own, and separate ones for the writes that may show a value. A retry maps to the same ID on every node.
template <typename Request>
void ScopeRequestId(const FilterContext& context, Request& request, bool reads) {
  if (!request.has_request_id()) return;
  std::string& client = *request.mutable_request_id()->mutable_client();
  if (client.size() != sizeof(ClientId)) return;  // the service rejects it
  client.assign(ScopedDigest(context.principal, client + (reads ? "r" : "w")), 0, sizeof(ClientId));
}

// A denial is many times the size of the smallest call, so a message with more of them ends its stream instead.
inline constexpr int kMaxDenialsInMessage = 4096;

// Removes the denied calls, and answers them.
template <typename Response, typename Call>
absl::Status AuthorizeEach(const FilterContext& context, google::protobuf::RepeatedPtrField<Call>& calls,
                           absl::Status (*authorize)(const FilterContext&, Call&),
                           void (*add_denial)(Response&, uint64_t id, const absl::Status& reason)) {
  Response denials;
  int kept = 0;
  for (int i = 0; i < calls.size(); ++i) {
    absl::Status status = authorize(context, calls[i]);
    if (status.ok()) {
      calls.SwapElements(kept++, i);
    } else if (i - kept < kMaxDenialsInMessage) {
      add_denial(denials, calls[i].id(), status);
    } else {
      return status;
    }
  }
  if (kept == calls.size()) return absl::OkStatus();
  calls.DeleteSubrange(kept, calls.size() - kept);
  context.call->Send(denials);
  return absl::OkStatus();
}

}  // namespace troupe

#endif  // TROUPE_SERVER_API_FILTER_PARTS_H_
