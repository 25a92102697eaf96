// A simulated client. Like an SDK, it stays with one node while that works, and retries under one request ID.
#ifndef TROUPE_TESTS_PROGRESS_CALLER_H_
#define TROUPE_TESTS_PROGRESS_CALLER_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kvstore/store/task_runner.h"
#include "tests/progress/environment.h"
#include "tests/sim/harness/sim_cluster.h"

namespace troupe::sim {

class Caller {
 public:
  // Its tasks run on `executor`, which is no node's.
  Caller(SimCluster& cluster, Executor& executor, const Environment& environment, int number)
      : cluster_(cluster),
        executor_(executor),
        environment_(environment),
        number_(number),
        random_(cluster.simulator().StreamFor(absl::StrCat("caller ", number))) {}

  // From now on, each attempt goes to a random one of the first `nodes`.
  void Roam(int nodes) { roams_over_ = nodes; }

  // Both retry until the call succeeds, or fails for good.
  template <typename Service, typename Request, typename Response>
  Task<Response> Call(Service& (TroupeNode::*service)(),
                      void (Service::*method)(const Request&, Duration, Done<Response>), Request request) {
    if constexpr (requires { request.mutable_request_id(); }) {
      if (!request.has_request_id()) *request.mutable_request_id() = NewRequestId();
    }
    return Retry<Response>([=](TroupeNode& node, Duration timeout, Done<Response> done) {
      ((node.*service)().*method)(request, timeout, std::move(done));
    });
  }
  template <typename Response>
  Task<Response> Retry(std::function<void(TroupeNode&, Duration, Done<Response>)> send) {
    for (int attempt = 1;; ++attempt) {
      Response response;
      Future<void> sent = AtNode([&](TroupeNode& node, const Finish& finish) {
        send(node, environment_.Timeout(), [&response, finish](absl::StatusOr<Response> answer) {
          finish(answer.status(), [&] { response = std::move(answer).value_or(Response()); });
        });
      });
      const absl::Status status = co_await std::move(sent);
      if (status.ok()) co_return std::move(response);
      const absl::Status retries = co_await BackOff(status, attempt);
      if (!retries.ok()) co_return status;
    }
  }

  // Ends the future of AtNode. `store` may be null. It runs first, and only if the future is still awaited.
  using Finish = std::function<void(const absl::Status& status, const std::function<void()>& store)>;
  // Runs `send` with this caller's node, outside of any actor.
  Future<void> AtNode(std::function<void(TroupeNode&, const Finish&)> send);
  Task<> Sleep(Duration duration) { return SleepUntil(executor_, executor_.Now() + duration); }

  kv::v1::RequestId NewRequestId();
  // Distinct keys from those that all callers share.
  std::vector<std::string> SharedKeys(int count);
  std::string OwnKey() const { return absl::StrCat("own/", number_); }
  const Environment& environment() const { return environment_; }
  Random& random() { return random_; }
  // For a failure that the client gets over by itself.
  void NoteError(absl::Status error) { errors_.push_back(std::move(error)); }
  const std::vector<absl::Status>& errors() const { return errors_; }
  // The errors that were retried since the last call.
  std::vector<absl::Status> TakeErrors() { return std::exchange(errors_, {}); }

 private:
  // Fails if the error is permanent.
  Task<absl::Status> BackOff(absl::Status error, int attempt);

  SimCluster& cluster_;
  Executor& executor_;
  const Environment& environment_;
  const int number_;
  Random random_;
  int roams_over_ = 0;
  uint64_t sequence_ = 0;
  std::vector<absl::Status> errors_;
};

}  // namespace troupe::sim

#endif  // TROUPE_TESTS_PROGRESS_CALLER_H_
