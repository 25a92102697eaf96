#include "server/http/lease_api.h"

#include <utility>

#include "kvstore/leases/lease_service.h"
#include "server/http/query_message.h"

namespace troupe {
namespace {

template <typename Request, typename Response>
void AnswerAsOwner(LeaseService& service, void (LeaseService::*method)(const Request&, Duration, Done<Response>),
                   const Principal& principal, const HttpRequest& request, HttpServer::Respond respond) {
  const auto call = [&](Request parsed, Duration timeout, Done<Response> done) {
    parsed.set_owner(VisibleLeaseOwner(principal));
    (service.*method)(parsed, timeout, std::move(done));
  };
  AnswerQuery<Request, Response>(call, request, std::move(respond));
}

}  // namespace

void AnswerAboutLeases(LeaseService& service, const Principal& principal, const HttpRequest& request,
                       HttpServer::Respond respond) {
  const auto answer = [&](auto method) { AnswerAsOwner(service, method, principal, request, std::move(respond)); };
  request.path.ends_with("/leases") ? answer(&LeaseService::List) : answer(&LeaseService::Describe);
}

}  // namespace troupe
