// Adapts a service's ClientSession to a streaming RPC method, with heartbeats in both directions.
#ifndef TROUPE_SERVER_API_DUPLEX_METHOD_H_
#define TROUPE_SERVER_API_DUPLEX_METHOD_H_

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cluster/streams/client_stream.h"
#include "server/api/api.h"

namespace troupe {

// The calls of a ClientSession, which they own. `receive` returns false if it cannot parse the request.
struct UntypedSession {
  std::function<bool(const std::string&)> receive;
  std::function<bool()> drain;
};
using OpenSession = std::function<UntypedSession(std::shared_ptr<ClientSink>)>;

// Sends an empty message every 2 s, and ends the stream with UNAVAILABLE after 10 s without a message from the client,
// or when the node stops. A client that closes its side ends it with OK.
std::unique_ptr<RpcStream> UntypedDuplex(const ApiCall& call, const OpenSession& open);

// The session does not see the client's heartbeats.
template <typename Service, typename Request>
std::unique_ptr<RpcStream> Duplex(
    const ApiCall& call, Service& service,
    std::unique_ptr<ClientSession<Request>> (Service::*open)(std::shared_ptr<ClientSink>)) {
  return UntypedDuplex(call, [&](std::shared_ptr<ClientSink> sink) {
    const std::shared_ptr session = (service.*open)(std::move(sink));
    const auto receive = [session](const std::string& bytes) {
      Request request;
      if (!request.ParseFromString(bytes)) return false;
      session->Receive(std::move(request));
      return true;
    };
    return UntypedSession{receive, [session] { return session->Drain(); }};
  });
}

}  // namespace troupe

#endif  // TROUPE_SERVER_API_DUPLEX_METHOD_H_
