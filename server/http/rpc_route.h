// Serves and authorizes HTTP requests through the rows of server/api/.
#ifndef TROUPE_SERVER_HTTP_RPC_ROUTE_H_
#define TROUPE_SERVER_HTTP_RPC_ROUTE_H_

#include "absl/status/status.h"
#include "server/api/api.h"
#include "server/http/routes.h"

namespace troupe {

// Applies the filter of the RPC with this path to `request`, which it may change.
absl::Status AuthorizeAs(const char* path, const FilterContext& context, google::protobuf::Message& request);
// Applies the RPC's filter to the parameters that are fields of its request. So a denial precedes any other error.
absl::Status AuthorizeQuery(const ApiMethod& rpc, const FilterContext& context, const HttpRequest& request);

// The function of every route that an HttpBinding declares.
void AnswerWithRpc(const RouteCall& call);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_RPC_ROUTE_H_
