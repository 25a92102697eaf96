#include "server/grpc/health_service.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "grpc/health/v1/health.pb.h"

namespace troupe {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

absl::Status WatchEnded() { return absl::UnavailableError("this node is stopping"); }

HealthCheckResponse Tell(bool serving) {
  HealthCheckResponse response;
  response.set_status(serving ? HealthCheckResponse::SERVING : HealthCheckResponse::NOT_SERVING);
  return response;
}

}  // namespace

void HealthService::AddTo(std::map<std::string, RpcMethod>& methods) {
  methods["/grpc.health.v1.Health/Check"] = {
      .handle = [this](const auto& call, const std::string& request) { Check(call, request); }};
  methods["/grpc.health.v1.Health/Watch"] = {
      .kind = RpcMethod::Kind::kWatch,
      .handle = [this](const auto& call, const std::string& request) { Watch(call, request); },
      .one_free_per_connection = true};
}

void HealthService::SetServing(const std::string& service, bool serving) {
  MutexLock lock(mutex_);
  if (stopping_ && serving) return;
  if (std::exchange(serving_.at(service), serving) == serving) return;
  for (const Watcher& watcher : watchers_) {
    if (watcher.service == nullptr || *watcher.service != service) continue;
    if (const std::shared_ptr<RpcCall> call = watcher.call.lock()) call->Send(Tell(serving));
  }
}

void HealthService::SetNoneServing() {
  std::vector<std::string> services;
  {
    MutexLock lock(mutex_);
    stopping_ = true;
    for (const auto& [service, serving] : serving_) services.push_back(service);
  }
  for (const std::string& service : services) SetServing(service, false);
}

void HealthService::EndWatches() {
  MutexLock lock(mutex_);
  watches_ended_ = true;
  for (const Watcher& watcher : std::exchange(watchers_, {})) {
    if (const std::shared_ptr<RpcCall> call = watcher.call.lock()) call->Finish(WatchEnded());
  }
}

void HealthService::Check(const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  HealthCheckRequest request;
  if (!request.ParseFromString(bytes))
    return call->Finish(absl::InvalidArgumentError("cannot parse the request as HealthCheckRequest"));
  std::optional<bool> serving;
  {
    MutexLock lock(mutex_);
    if (const auto known = serving_.find(request.service()); known != serving_.end()) serving = known->second;
  }
  if (!serving.has_value()) return call->Finish(absl::NotFoundError("there is no such service"));
  const HealthCheckResponse response = Tell(*serving);
  call->Finish(absl::OkStatus(), &response);
}

void HealthService::Watch(const std::shared_ptr<RpcCall>& call, const std::string& bytes) {
  HealthCheckRequest request;
  if (!request.ParseFromString(bytes))
    return call->Finish(absl::InvalidArgumentError("cannot parse the request as HealthCheckRequest"));
  MutexLock lock(mutex_);
  const auto known = serving_.find(request.service());
  const bool is_known = known != serving_.end();
  HealthCheckResponse response = Tell(is_known && known->second);
  if (!is_known) response.set_status(HealthCheckResponse::SERVICE_UNKNOWN);
  call->Send(response);
  if (watches_ended_) return call->Finish(WatchEnded());
  if (watchers_.size() >= prune_at_) {
    std::erase_if(watchers_, [](const Watcher& watcher) { return watcher.call.expired(); });
    prune_at_ = 2 * watchers_.size() + 1;
  }
  watchers_.push_back({is_known ? &known->first : nullptr, call});
}

}  // namespace troupe
