#include "clients/cpp/messaging/worker_pool.h"

#include <algorithm>
#include <cstddef>

#include "absl/strings/str_cat.h"
#include "clients/cpp/internal/messaging/draining_reader.h"
#include "clients/cpp/internal/messaging/handler_pool.h"
#include "proto/rpc_status.h"
#include "troupe/messaging/v1/worker_pools.grpc.pb.h"

namespace troupe {
namespace {

constexpr size_t kMaxTaskResultBytes = 1 << 20;
constexpr absl::Duration kLongestSubmit = absl::Minutes(10);

// One call of Serve. Handlers that are left from a broken stream still count against the size.
class ResumingWorker final : public DrainingReader<messaging::v1::WorkRequest, messaging::v1::WorkResponse> {
 public:
  ResumingWorker(const std::string& pool, const WorkerPoolRef::Handler& handler, const ServeOptions& options)
      : DrainingReader("/troupe.messaging.v1.WorkerPoolService/Work", "the worker's stream", options.drain,
                       options.cancel),
        handler_(handler),
        options_(options),
        pool_(options.size) {
    request_.mutable_open()->set_pool(pool);
    request_.mutable_open()->set_size(options.size);
  }

 private:
  bool OnResponse(messaging::v1::WorkResponse& response, ClientStream& stream) override {
    if (response.opened()) MarkOpen();
    for (messaging::v1::PoolTask& wire : *response.mutable_tasks()) {
      const size_t bytes = wire.data().size();
      WorkerTask task{std::move(*wire.mutable_data()), wire.id(), wire.attempt(), wire.traceparent(), wire.tracestate(),
                      stream.sender()->closed()};
      auto run = [this, sender = stream.sender(), token = wire.token(), task = std::move(task)] {
        if (!task.cancelled.stop_requested()) sender->Write(Handle(task, token));
      };
      pool_.Add({"", bytes, std::move(run)});
    }
    return true;
  }

  bool OnBreak(const absl::Status& /*error*/, bool /*was_open*/) override { return !options_.drain.stop_requested(); }

  void Drain(ClientStream::Sender& sender) override {
    messaging::v1::WorkRequest request;
    request.set_drain(true);
    if (!std::exchange(draining_, true)) sender.Write(request);
  }

  messaging::v1::WorkRequest Handle(const WorkerTask& task, uint64_t token) const {
    WorkerPoolRef::Result result = CallHandler(handler_, task);
    if (result.ok() && result->size() > kMaxTaskResultBytes) {
      result = absl::OutOfRangeError(
          absl::StrCat("the result has ", result->size(), " bytes, and the limit is ", kMaxTaskResultBytes));
    }
    messaging::v1::WorkRequest request;
    messaging::v1::TaskResult& wire = *request.add_results();
    wire.set_token(token);
    wire.set_code(static_cast<int>(result.status().code()));
    wire.set_error(SendableErrorText(std::string(result.status().message())));
    if (result.ok()) wire.set_data(*std::move(result));
    return request;
  }

  const WorkerPoolRef::Handler& handler_;
  const ServeOptions& options_;
  bool draining_ = false;
  HandlerPool pool_;  // the last member, since its jobs use the others
};

}  // namespace

WorkerPoolRef::Result WorkerPoolRef::Submit(const std::string& data, absl::Duration timeout) const {
  absl::StatusOr<std::vector<Result>> results = SubmitAll({&data, 1}, timeout);
  if (!results.ok()) return results.status();
  return std::move(results->front());
}

absl::StatusOr<std::vector<WorkerPoolRef::Result>> WorkerPoolRef::SubmitAll(std::span<const std::string> tasks,
                                                                            absl::Duration timeout) const {
  messaging::v1::SubmitRequest request;
  request.set_pool(name_);
  const std::string batch = RandomDeliveryId();
  for (const std::string& data : tasks) {
    messaging::v1::PoolTask& task = *request.add_tasks();
    task.set_data(data);
    task.set_id(absl::StrCat(batch, "-", request.tasks_size()));
  }
  auto response = calls_->Call(&messaging::v1::WorkerPoolService::Stub::Submit, request,
                               AtLeastOnceFailover(std::min(timeout, kLongestSubmit)));
  if (!response.ok()) return response.status();
  if (response->results_size() != request.tasks_size())
    return absl::InternalError("the response lacks a task's result");
  std::vector<Result> results;
  results.reserve(tasks.size());
  for (messaging::v1::TaskResult& wire : *response->mutable_results()) {
    results.push_back(wire.code() == 0 ? Result(std::move(*wire.mutable_data()))
                                       : StatusFromWire(wire.code(), wire.error()));
  }
  return results;
}

absl::Status WorkerPoolRef::Serve(const Handler& handler, const ServeOptions& options, absl::Duration timeout) const {
  if (absl::Status valid = HandlerPool::CheckSize("size", options.size); !valid.ok()) return valid;
  return ResumingWorker(name_, handler, options).Run(calls_->target(), timeout);
}

}  // namespace troupe
