// Reads the request message of an RPC from the parameters of a URL.
#ifndef TROUPE_SERVER_HTTP_QUERY_MESSAGE_H_
#define TROUPE_SERVER_HTTP_QUERY_MESSAGE_H_

#include <google/protobuf/message.h>

#include <utility>

#include "absl/status/status.h"
#include "kvstore/keyspace/limits.h"
#include "server/http/answers.h"
#include "server/http/http_server.h"

namespace troupe {

// The parameters are the message's singular fields of the types string, bool, uint32 and uint64. kInvalidArgument for
// one that is unknown, repeated or malformed.
absl::Status ParseQueryInto(const HttpRequest& request, google::protobuf::Message& message);

// Answers with what `call` gives for the message in the parameters. It is called like a method of a service.
template <typename Request, typename Response, typename Call>
void AnswerQuery(Call call, const HttpRequest& request, HttpServer::Respond respond) {
  Request parsed;
  if (const absl::Status valid = ParseQueryInto(request, parsed); !valid.ok()) {
    return RespondWith(respond, JsonFailure(valid));
  }
  call(std::move(parsed), kDefaultTimeout, RespondInJson<Response>(std::move(respond)));
}

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_QUERY_MESSAGE_H_
