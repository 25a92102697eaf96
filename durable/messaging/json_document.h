// Reads and changes the document of a state pool, which is a JSON object in compact form.
#ifndef TROUPE_DURABLE_MESSAGING_JSON_DOCUMENT_H_
#define TROUPE_DURABLE_MESSAGING_JSON_DOCUMENT_H_

#include <string>

#include "absl/status/statusor.h"
#include "troupe/messaging/v1/state_pools.pb.h"

namespace troupe {

// Checks a client's JSON object, and returns it as a document.
absl::StatusOr<std::string> MakeJsonDocument(const std::string& json);

// Returns an empty string if there is no value at the request's path.
absl::StatusOr<std::string> ReadJsonDocument(const std::string& document,
                                             const messaging::v1::GetStateRequest& request);

// Returns the document after the request's operations, and adds their sums to `response`.
absl::StatusOr<std::string> UpdateJsonDocument(const std::string& document,
                                               const messaging::v1::UpdateStateRequest& request,
                                               messaging::v1::UpdateStateResponse& response);

}  // namespace troupe

#endif  // TROUPE_DURABLE_MESSAGING_JSON_DOCUMENT_H_
