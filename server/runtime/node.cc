#include "server/runtime/node.h"

#include <glog/logging.h>

#include <tuple>
#include <utility>

#include "cluster/app/app_host.h"
#include "server/runtime/node_runtime.h"

namespace troupe {
namespace {

absl::Status StopAndRelease(std::unique_ptr<NodeRuntime> runtime) {
  absl::Status stopped = runtime->StopServing();
  stopped.Update(runtime->StopActors());
  // Calls or actors that did not finish still refer to it.
  if (!stopped.ok()) std::ignore = runtime.release();
  return stopped;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Node>> Node::Start(NodeOptions options, const App& app) {
  const absl::StatusOr<ParsedConfig> parsed = CompleteNodeConfig(options.config);
  if (!parsed.ok()) return parsed.status();
  options.config = parsed->config;
  auto runtime = std::make_unique<NodeRuntime>(std::move(options), app);
  absl::Status status = runtime->Open(*parsed, app);
  if (!status.ok()) return status;
  status = runtime->AwaitReady();
  if (status.ok()) status = runtime->StartApp();
  if (status.ok()) status = runtime->Serve();
  if (status.ok()) return std::unique_ptr<Node>(new Node(std::move(runtime)));
  StopAndRelease(std::move(runtime)).IgnoreError();
  return status;
}

Node::Node(std::unique_ptr<NodeRuntime> runtime)
    : runtime_(std::move(runtime)),
      address_(runtime_->address()),
      http_address_(runtime_->http_address()),
      decommission_watcher_([runtime = runtime_.get()] { runtime->StopServingOnceDecommissioned(); }) {}

Node::~Node() {
  const absl::Status stopped = Stop();
  LOG_IF(ERROR, !stopped.ok()) << stopped.message();
}

absl::Status Node::Stop() {
  if (runtime_ == nullptr) return absl::OkStatus();
  CHECK(decommission_watcher_.get_id() != std::this_thread::get_id()) << "on_decommissioned must not call Stop";
  runtime_->EndWaitForDecommission();
  decommission_watcher_.join();
  return StopAndRelease(std::move(runtime_));
}

ActorRegistry& Node::actors() {
  CHECK(runtime_ != nullptr) << "the node has stopped";
  return runtime_->node().app_host().registry();
}

}  // namespace troupe
