#include "tests/sim/actors/worker_fixture.h"

#include <glog/logging.h>
#include <google/protobuf/text_format.h>

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "durable/actors/actor_limits.h"
#include "durable/actors/virtual_runtime.h"

namespace troupe::sim {

using actor::v1::HostRequest;
using actor::v1::InvocationResult;

struct FakeWorker::Run {
  actor::v1::Invocation invocation;
  std::string state;
  Instant began = {};
  int next = 0;
  InvocationResult result = {};
};

void FakeWorker::Connect(const std::string& node, const std::string& open) {
  HostRequest request;
  CHECK(google::protobuf::TextFormat::ParseFromString(open, request.mutable_open())) << open;
  if (open.find("concurrency:") == std::string::npos) request.mutable_open()->set_concurrency(1024);
  for (const HostRequest::Type& type : request.open().types()) {
    if (type.durable()) durable_types_.insert(type.name());
  }
  session_ = cluster_.node(node)->virtual_actors().OpenWorker(shared_from_this());
  session_->Receive(std::move(request));
}

void FakeWorker::Drain() {
  HostRequest request;
  request.set_drain(true);
  session_->Receive(std::move(request));
}

void FakeWorker::After(Duration pause, std::function<void()> action) {
  cluster_.After(pause, [self = shared_from_this(), action = std::move(action)] {
    if (self->alive()) action();
  });
}

void FakeWorker::Send(std::string_view bytes) {
  actor::v1::HostResponse response;
  CHECK(response.ParseFromString(std::string(bytes)));
  opened |= response.opened();
  accepts_requests |= response.accepts_requests();
  accepts_job_options |= response.accepts_job_options();
  passivated += response.passivated_size();
  for (const uint64_t instance : response.passivated()) cancelled += static_cast<int>(running_.count(instance));
  for (const uint64_t instance : response.passivated()) instances.erase(instance);
  invocations += response.invocations_size();
  for (const actor::v1::Invocation& invocation : response.invocations()) {
    instances.insert(invocation.instance());
    running_.insert(invocation.instance());
    most_at_once = std::max(most_at_once, running_.size());
    const std::string& state = invocation.state_json();
    const auto run = std::make_shared<Run>(Run{invocation, state.empty() ? "0" : state, cluster_.Now() + delay});
    After(delay, [this, run] { Continue(run); });
  }
}

void FakeWorker::Continue(const std::shared_ptr<Run>& run) {
  if (!reads_state && !run->invocation.state_json().empty()) {
    run->result.set_state_error("unknown field");
    return Report(*run, /*more=*/false);
  }
  if (!decodes_arguments) {
    InvocationResult::Turn& failed = *run->result.add_turns();
    failed.set_code(static_cast<int>(absl::StatusCode::kInvalidArgument));
    failed.set_error("unknown field");
    failed.set_undecodable(true);
    return Report(*run, /*more=*/false);
  }
  const bool slice_is_over = cluster_.Now() - run->began >= kBatchSlice;
  if (run->next == run->invocation.turns_size() || slice_is_over) return Report(*run, /*more=*/false);
  const actor::v1::Invocation::Turn& turn = run->invocation.turns(run->next++);
  ++turns;
  if (turn.read_only()) ++read_only_turns;
  traceparents.push_back(turn.traceparent());
  bookings.push_back(turn.has_booking() ? std::optional(turn.booking()) : std::nullopt);
  const auto finish = [this, run](InvocationResult::Turn done) {
    if (done.code() == 0 && !done.state_json().empty()) run->state = done.state_json();
    if (done.reply_json().empty()) done.set_reply_json(run->state.substr(0, 20));
    if (done.passivate()) run->next = run->invocation.turns_size();
    *run->result.add_turns() = std::move(done);
    Continue(run);
  };
  InvocationResult::Turn done;
  if (turn.method() == "crash") return After(absl::Milliseconds(std::stoll(turn.json())), [this] { Kill(); });
  if (turn.method() == "sleep") {
    if (run->invocation.turns_size() > 1) Report(*run, /*more=*/true);
    done.set_state_json(absl::StrCat(std::stoll(run->state) + 1));
    return After(absl::Milliseconds(std::stoll(turn.json())), [finish, done] { finish(done); });
  }
  if (turn.method() == "script" || turn.method() == "peek") {
    CHECK(google::protobuf::TextFormat::ParseFromString(turn.json(), &done)) << turn.json();
  } else if (turn.method() == "reject") {
    done.set_code(static_cast<int>(absl::StatusCode::kUnavailable));
    done.set_no_retry(true);
  } else if (turn.method() == "throttle") {
    done.set_code(static_cast<int>(absl::StatusCode::kUnavailable));
    done.set_retry_after_ms(static_cast<uint32_t>(std::stoul(turn.json())));
    done.set_booking("b");
  } else if (turn.method() == "note") {
    notes.push_back(absl::StrCat(turn.sender(), " ", turn.json()));
    if (durable_types_.contains(TypeOfActor(run->invocation.actor()))) {
      done.set_state_json(absl::StrCat(std::stoll(run->state) + 1));
    }
  } else if (turn.method() != "get") {
    done.set_state_json(absl::StrCat(std::stoll(run->state) + std::stoll(turn.json())));
  }
  finish(std::move(done));
}

void FakeWorker::Report(Run& run, bool more) {
  HostRequest request;
  InvocationResult& result = *request.add_results() = std::exchange(run.result, {});
  result.set_id(run.invocation.id());
  result.set_more(more);
  if (!more) running_.erase(running_.find(run.invocation.instance()));
  session_->Receive(std::move(request));
}

actor::v1::Call MethodCall(const std::string& actor, const std::string& method, const std::string& json) {
  actor::v1::Call call;
  call.set_actor(actor);
  call.set_message(method);
  call.set_json(json);
  return call;
}

void WorkerFixture::TearDown() {
  for (const auto& worker : workers_) worker->Kill();
}

FakeWorker& WorkerFixture::Connect(const std::string& node, const std::string& open) {
  FakeWorker& worker = *workers_.emplace_back(std::make_shared<FakeWorker>(cluster_));
  worker.Connect(node, open);
  cluster_.simulator().RunUntil([&] { return worker.opened || worker.ended.has_value(); }, absl::Seconds(5));
  return worker;
}

Pending<actor::v1::Reply> WorkerFixture::Begin(actor::v1::Call call, const std::string& via) {
  Pending<actor::v1::Reply> pending;
  cluster_.BeginAsk(via, std::move(call), absl::Minutes(1), ActorCluster::Into(pending));
  return pending;
}

std::string WorkerFixture::Await(const Pending<actor::v1::Reply>& pending) {
  const durable::CallResult result = cluster_.Await(pending);
  return result.ok() ? result->json() : Describe(result);
}

}  // namespace troupe::sim
