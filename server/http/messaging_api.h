// The routes that read a durable topic's records and a state pool's document. They are not plain bindings of their
// RPCs, for the reasons below. The caller must have checked the access to the `topic` or `pool` of the query.
#ifndef TROUPE_SERVER_HTTP_MESSAGING_API_H_
#define TROUPE_SERVER_HTTP_MESSAGING_API_H_

#include "server/http/http_server.h"

namespace troupe {

class DurableTopics;
class StatePools;

// A Fetch that never waits. Its responses are large, so it must count against the limit on running requests, which a
// long poll does not.
void AnswerTopicRecords(const DurableTopics& topics, const HttpRequest& request, HttpServer::Respond respond);

// GetState and ListStateKeys. Their `path` is a list, so that parameter is repeated for each key.
void AnswerPoolState(const StatePools& pools, const HttpRequest& request, HttpServer::Respond respond);
void AnswerPoolKeys(const StatePools& pools, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_MESSAGING_API_H_
