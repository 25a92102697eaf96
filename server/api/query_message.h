// Reads the request message of an RPC from the parameters of a URL.
#ifndef TROUPE_SERVER_API_QUERY_MESSAGE_H_
#define TROUPE_SERVER_API_QUERY_MESSAGE_H_

#include <set>
#include <string>

#include "absl/status/status.h"
#include "server/api/api.h"

namespace troupe {

// The message's singular fields of the types string, bytes, bool, uint32 and uint64.
std::set<std::string> ParameterNames(const google::protobuf::Message& message);
// Skips unknown parameters. kInvalidArgument for a malformed one, but the others are read all the same.
absl::Status ReadQuery(const UrlQuery& query, google::protobuf::Message& message);

}  // namespace troupe

#endif  // TROUPE_SERVER_API_QUERY_MESSAGE_H_
