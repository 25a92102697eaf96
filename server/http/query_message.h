// Reads the request message of an RPC from the parameters of a URL.
#ifndef TROUPE_SERVER_HTTP_QUERY_MESSAGE_H_
#define TROUPE_SERVER_HTTP_QUERY_MESSAGE_H_

#include <google/protobuf/message.h>

#include <cstddef>

#include "absl/status/status.h"
#include "server/http/http_server.h"

namespace troupe {

inline constexpr size_t kMaxQuotedParameterBytes = 100;

// The message may have only singular fields of the types string, bool, uint32 and uint64. kInvalidArgument for a
// parameter that is unknown, repeated or malformed.
absl::Status ParseQueryInto(const HttpRequest& request, google::protobuf::Message& message);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_QUERY_MESSAGE_H_
