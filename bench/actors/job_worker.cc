#include "bench/actors/job_worker.h"

#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <deque>
#include <memory>
#include <utility>

#include "absl/time/clock.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "troupe/actor/v1/host.pb.h"

namespace troupe::bench {

void JobLog::Add(const std::string& actor, absl::Time start) {
  const MutexLock lock(mutex_);
  starts_[actor] = start;
}

size_t JobLog::size() const {
  const MutexLock lock(mutex_);
  return starts_.size();
}

std::vector<absl::Time> JobLog::Starts() const {
  ReleasableMutexLock lock(mutex_);
  std::vector<absl::Time> starts(starts_.size());
  std::ranges::transform(starts_, starts.begin(), [](const auto& job) { return job.second; });
  lock.Unlock();
  std::ranges::sort(starts);
  return starts;
}

// One call of HostService.Host. Its handlers end with it.
class JobWorker::Stream {
 public:
  Stream(JobWorker& worker, const std::string& endpoint)
      : worker_(worker),
        call_(grpc::TemplatedGenericStub<Request, Response>(ChannelFactory({}).Connect(endpoint))
                  .PrepareCall(&context_, "/troupe.actor.v1.HostService/Host", &queue_)) {
    unsent_.mutable_open()->set_concurrency(worker.concurrency_);
    Request::Type& type = *unsent_.mutable_open()->add_types();
    type.set_name("job");
    type.set_durable(true);
    type.add_methods()->set_name("run");
    call_->StartCall(this);
  }

  ~Stream() {
    worker_.connected_ = false;
    context_.TryCancel();
    queue_.Shutdown();
    void* tag = nullptr;
    for (bool ok = false; queue_.Next(&tag, &ok);) continue;
  }

  // Handles one event. Returns false once the stream has ended.
  bool Poll() {
    const absl::Time deadline = running_.empty() ? absl::Now() + kJobLength : running_.front().end;
    void* tag = nullptr;
    bool ok = false;
    if (queue_.AsyncNext(&tag, &ok, absl::ToChronoTime(deadline)) == grpc::CompletionQueue::GOT_EVENT) {
      if (!ok) return false;
      if (tag == &received_) {
        StartHandlers();
      } else {
        writable_ = true;
      }
      if (tag != &unsent_) call_->Read(&received_, &received_);
    }
    SendResults();
    return true;
  }

 private:
  using Request = actor::v1::HostRequest;
  using Response = actor::v1::HostResponse;

  static constexpr absl::Duration kHeartbeatInterval = absl::Seconds(2);

  struct Handler {
    uint64_t invocation;
    absl::Time end;
  };

  void StartHandlers() {
    if (received_.opened()) worker_.connected_ = true;
    const absl::Time now = absl::Now();
    for (const actor::v1::Invocation& invocation : received_.invocations()) {
      if (!invocation.state_json().empty()) worker_.violation_ = "a job ran again after its commit";
      worker_.log_.Add(invocation.actor(), now);
      running_.push_back({invocation.id(), now + kJobLength});
    }
    if (running_.size() > worker_.concurrency_) worker_.violation_ = "a worker got more jobs than its concurrency";
  }

  void SendResults() {
    const absl::Time now = absl::Now();
    for (; !running_.empty() && running_.front().end <= now; running_.pop_front()) {
      actor::v1::InvocationResult& result = *unsent_.add_results();
      result.set_id(running_.front().invocation);
      result.add_turns()->set_state_json("1");
    }
    if (!writable_ || (unsent_.results().empty() && now < next_heartbeat_)) return;
    writable_ = false;
    next_heartbeat_ = now + kHeartbeatInterval;
    call_->Write(unsent_, &unsent_);
    unsent_.Clear();
  }

  JobWorker& worker_;
  grpc::CompletionQueue queue_;  // the tags are `this` for the start, and the message for a read or write
  grpc::ClientContext context_;
  const std::unique_ptr<grpc::ClientAsyncReaderWriter<Request, Response>> call_;
  Request unsent_;
  Response received_;
  bool writable_ = false;
  absl::Time next_heartbeat_ = absl::InfinitePast();
  std::deque<Handler> running_;
};

JobWorker::JobWorker(std::vector<std::string> endpoints, size_t first, uint32_t concurrency, JobLog& log)
    : concurrency_(concurrency), log_(log) {
  thread_ = std::thread([this, endpoints = std::move(endpoints), first] {
    constexpr absl::Duration kReconnectPause = absl::Milliseconds(50);
    for (size_t node = first; !stopping_; ++node) {
      for (Stream stream(*this, endpoints[node % endpoints.size()]); !stopping_ && stream.Poll();) continue;
      absl::SleepFor(kReconnectPause);
    }
  });
}

JobWorker::~JobWorker() {
  stopping_ = true;
  thread_.join();
}

absl::Status JobWorker::Check() const {
  const char* const violation = violation_;
  return violation == nullptr ? absl::OkStatus() : absl::InternalError(violation);
}

}  // namespace troupe::bench
