#include "server/etcd/probes.h"

#include <utility>

#include "kvstore/keyspace/limits.h"
#include "server/etcd/alarm.h"
#include "server/etcd/gateway_routes.h"
#include "server/http/answers.h"
#include "server/node/node.h"
#include "support/text.h"

namespace troupe::etcd {
namespace {

HttpAnswer ProbeAnswer(bool as_json, const absl::Status& health) {
  const std::string reason(health.message());
  HttpAnswer answer =
      as_json
          ? JsonAnswer(JsonObject().Text("health", health.ok() ? "true" : "false").Text("reason", reason).ToString())
          : TextAnswer(200, health.ok() ? "ok" : reason);
  if (health.ok()) return answer;
  answer.code = 503;
  answer.headers["Connection"] = "close";
  return answer;
}

bool NeedsQuorum(const HttpRequest& probe) {
  if (probe.path == "/health") return probe.Query("serializable") != "true";
  return probe.path == "/readyz" && !probe.HasParameter("exclude", "linearizable_read");
}

}  // namespace

void EtcdProbes::Serve(const HttpRequest& request, const HttpServer::Respond& respond) {
  const bool is_health = request.path == "/health";
  const auto answer = [respond, is_health](const absl::Status& health) {
    RespondWith(respond, ProbeAnswer(is_health, health));
  };
  if (node_.health().workers().hung()) return answer(absl::UnavailableError("the worker threads hang"));
  if (!NeedsQuorum(request)) return answer(absl::OkStatus());
  if (!node_ready_) return answer(absl::UnavailableError("this node is not ready; see `troupe status`"));
  const absl::StatusOr<std::string> keyspace = guard_.KeyspaceOfProbe(request.peer, GatewayCredential(request));
  if (!keyspace.ok()) return answer(keyspace.status());
  const bool needs_space = is_health && !request.HasParameter("exclude", "NOSPACE");
  ReadStatus(*keyspace, [answer, needs_space](const absl::StatusOr<etcdserverpb::StatusResponse>& status) {
    answer(needs_space && status.ok() && HasNoSpace(*status) ? absl::ResourceExhaustedError("ALARM NOSPACE")
                                                             : status.status());
  });
}

void EtcdProbes::ReadStatus(const std::string& keyspace, Reader reader) {
  {
    MutexLock lock(mutex_);
    std::vector<Reader>& readers = readers_[keyspace];
    readers.push_back(std::move(reader));
    if (readers.size() > 1) return;
  }
  node_.etcd().Status(keyspace, {}, kDefaultTimeout, [self = shared_from_this(), keyspace](const auto& status) {
    for (Reader& each : self->TakeReaders(keyspace)) each(status);
  });
}

std::vector<EtcdProbes::Reader> EtcdProbes::TakeReaders(const std::string& keyspace) {
  MutexLock lock(mutex_);
  return std::move(readers_.extract(keyspace).mapped());
}

}  // namespace troupe::etcd
