// Calls exposed actors from outside the cluster, through any of its nodes.
//
//   troupe::ActorClient client({"127.0.0.1:7101"});
//   absl::StatusOr<Value> value = client.Ask<Value>("calculator", add).Wait();
//
//   Threads:  any. Callbacks run on the client's I/O thread, and must neither block nor destroy the client.
//   Failover: a call moves to the next endpoint only if its message was certainly not delivered and another node may do
//             better. It tries each endpoint at most once.
//   Retries:  a message to a virtual actor (TYPE:ID) is retried until its timeout, which is at most a minute, and a
//             durable actor applies it once. For any other type, retries end once it may have been delivered. A
//             handler's error is never retried. If no endpoint can be reached at all, the call fails after one round.
//   Order:    concurrent calls may reach the actor in any order.
//   Limits:   1 MiB per payload, and 4,096 calls in flight.
//
// Read next: actor_api.h.
#ifndef TROUPE_CLIENTS_CPP_ACTOR_CLIENT_H_
#define TROUPE_CLIENTS_CPP_ACTOR_CLIENT_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "clients/cpp/actor_api.h"
#include "clients/cpp/client_options.h"
#include "clients/cpp/fork_guard.h"

namespace troupe {

class ActorClient final : public ActorApi {
 public:
  // Each endpoint is host:port; see ClientOptions for an empty list. Nothing is connected before the first call.
  explicit ActorClient(std::vector<std::string> endpoints);
  ActorClient(std::vector<std::string> endpoints, ClientOptions options);
  ActorClient(const ActorClient&) = delete;
  ActorClient& operator=(const ActorClient&) = delete;
  // Cancels the calls in flight.
  ~ActorClient() override;

  Future<actor::v1::LookupResponse> Lookup(std::string_view name, const ActorCallOptions& options = {}) override;

  // Fails the calls in flight with CANCELLED. Later calls are not affected.
  void CancelCalls();

 private:
  class Dispatcher;

  Future<actor::v1::Reply> SendAsk(actor::v1::Call call, absl::Duration timeout) override;
  Future<actor::v1::Accepted> SendTell(actor::v1::Call call, absl::Duration timeout) override;

  const internal::ClientPtr<Dispatcher> dispatcher_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_ACTOR_CLIENT_H_
