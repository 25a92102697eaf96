#include "bench/cluster/raw_load.h"

#include <grpcpp/grpcpp.h>

#include <chrono>
#include <functional>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/random.h"
#include "troupe/kv/v1/kv.grpc.pb.h"

namespace troupe {
namespace {

constexpr size_t kConnectionsPerNode = 4;
constexpr absl::Duration kRawTimeout = absl::Seconds(3);
constexpr int kCallsPerMessage = 512;
constexpr size_t kValueBytesPerMessage = 1 << 20;
// Sending and receiving take turns, so that neither starves the other.
constexpr int kStepsPerTurn = 256;

class RawLoad {
 public:
  RawLoad(const std::vector<std::string>& endpoints, const RawWorkload& workload) : workload_(workload) {
    grpc::ChannelArguments arguments;
    arguments.SetInt(GRPC_ARG_USE_LOCAL_SUBCHANNEL_POOL, 1);  // a connection for each channel
    arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
    arguments.SetMaxReceiveMessageSize(-1);
    for (size_t i = 0; i < kConnectionsPerNode * endpoints.size(); ++i) {
      stubs_.push_back(kv::v1::KvService::NewStub(
          grpc::CreateCustomChannel(endpoints[i % endpoints.size()], grpc::InsecureChannelCredentials(), arguments)));
    }
    sessions_.resize(stubs_.size());
    values_.resize(2 * workload.value_bytes + (64 << 10));
    for (char& byte : values_) byte = static_cast<char>(random_.Below(256));
  }

  RawRates Run(RawPace pace, absl::Duration duration, const std::atomic<bool>& stop) {
    const absl::Time start = absl::Now();
    for (absl::Duration passed; passed < duration && !stop; passed = absl::Now() - start) {
      const uint64_t due = pace.in_flight > 0 ? ended_ + pace.in_flight
                                              : static_cast<uint64_t>(pace.per_second * absl::ToDoubleSeconds(passed));
      for (int i = 0; i < kStepsPerTurn && begun_ < due; ++i) Begin(begun_++ % stubs_.size());
      for (const std::shared_ptr<RawSession>& session : sessions_) Write(session);
      if (!Receive(begun_ < due ? absl::ZeroDuration() : absl::Milliseconds(1))) continue;
      for (int i = 0; i < kStepsPerTurn && Receive(absl::ZeroDuration());) ++i;
    }
    const double seconds = absl::ToDoubleSeconds(absl::Now() - start);
    RawRates rates{.sent_per_s = static_cast<double>(sent_) / seconds,
                   .served_per_s = static_cast<double>(served_) / seconds,
                   .first_failure = first_failure_};
    for (const std::shared_ptr<RawSession>& session : sessions_) {
      if (session != nullptr) session->context.TryCancel();
    }
    while (pending_tags_ > 0) Receive(kRawTimeout);
    return rates;
  }

 private:
  using Completion = std::function<void(bool ok)>;

  struct RawSession {
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientAsyncReaderWriter<kv::v1::SessionRequest, kv::v1::SessionResponse>> stream;
    kv::v1::SessionResponse response;
    uint64_t unsent = 0;
    uint64_t unanswered = 0;
    bool writable = false;
    bool ended = false;
  };

  template <typename Response>
  struct RawUnaryCall {
    grpc::ClientContext context;
    std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> reader;
    Response response;
    grpc::Status status;
  };

  void* Tag(Completion completion) {
    ++pending_tags_;
    return new Completion(std::move(completion));
  }

  bool Receive(absl::Duration timeout) {
    void* tag = nullptr;
    bool ok = false;
    const gpr_timespec deadline = timeout == absl::ZeroDuration()
                                      ? gpr_inf_past(GPR_CLOCK_MONOTONIC)
                                      : gpr_time_from_micros(absl::ToInt64Microseconds(timeout), GPR_TIMESPAN);
    if (queue_.AsyncNext(&tag, &ok, deadline) != grpc::CompletionQueue::GOT_EVENT) return false;
    --pending_tags_;
    (*std::unique_ptr<Completion>(static_cast<Completion*>(tag)))(ok);
    return true;
  }

  void Fill(kv::v1::GetRequest& get) { get.set_key(workload_.Key(random_.Below(workload_.keys))); }
  void Fill(kv::v1::SetRequest& set) {
    set.set_key(workload_.Key(random_.Below(workload_.keys)));
    set.set_value(values_.data() + random_.Below(values_.size() - workload_.value_bytes), workload_.value_bytes);
  }

  void Begin(size_t connection) {
    if (workload_.sessions) {
      std::shared_ptr<RawSession>& session = sessions_[connection];
      if (session == nullptr || session->ended) session = Open(*stubs_[connection]);
      ++session->unsent;
    } else if (random_.Below(2) == 0) {
      CallUnary(*stubs_[connection], &kv::v1::KvService::Stub::AsyncGet);
    } else {
      CallUnary(*stubs_[connection], &kv::v1::KvService::Stub::AsyncSet);
    }
  }

  template <typename Request, typename Response>
  void CallUnary(kv::v1::KvService::Stub& stub,
                 std::unique_ptr<grpc::ClientAsyncResponseReader<Response>> (kv::v1::KvService::Stub::*method)(
                     grpc::ClientContext*, const Request&, grpc::CompletionQueue*)) {
    Request request;
    Fill(request);
    const auto call = std::make_shared<RawUnaryCall<Response>>();
    call->context.set_deadline(absl::ToChronoTime(absl::Now() + kRawTimeout));
    call->reader = (stub.*method)(&call->context, request, &queue_);
    ++sent_;
    call->reader->Finish(&call->response, &call->status, Tag([this, call](bool) {
      ++ended_;
      served_ += call->status.ok();
      if (first_failure_.empty()) first_failure_ = call->status.error_message();
    }));
  }

  std::shared_ptr<RawSession> Open(kv::v1::KvService::Stub& stub) {
    auto session = std::make_shared<RawSession>();
    session->stream = stub.AsyncSession(&session->context, &queue_, Tag([this, session](bool ok) {
      session->writable = ok;
      Read(session);
    }));
    return session;
  }

  void Read(const std::shared_ptr<RawSession>& session) {
    session->stream->Read(&session->response, Tag([this, session](bool ok) {
      if (!ok) {
        session->ended = true;
        ended_ += session->unsent + session->unanswered;
        return;
      }
      for (const auto& answer : session->response.answers()) served_ += answer.error().empty();
      session->unanswered -= session->response.answers_size();
      ended_ += session->response.answers_size();
      Read(session);
    }));
  }

  void Write(const std::shared_ptr<RawSession>& session) {
    if (session == nullptr || session->ended || !session->writable || session->unsent == 0) return;
    kv::v1::SessionRequest request;
    for (size_t bytes = 0;
         session->unsent > 0 && request.calls_size() < kCallsPerMessage && bytes < kValueBytesPerMessage;
         --session->unsent, ++session->unanswered) {
      kv::v1::SessionRequest::Call& call = *request.add_calls();
      call.set_id(++sent_);
      call.set_timeout_ms(static_cast<uint32_t>(absl::ToInt64Milliseconds(kRawTimeout)));
      random_.Below(2) == 0 ? Fill(*call.mutable_get()) : Fill(*call.mutable_set());
      bytes += call.set().value().size();
    }
    session->writable = false;
    session->stream->Write(request, Tag([session](bool ok) { session->writable = ok; }));
  }

  const RawWorkload workload_;
  Random random_{1};
  std::string values_;
  grpc::CompletionQueue queue_;  // outlives the calls
  std::vector<std::unique_ptr<kv::v1::KvService::Stub>> stubs_;
  std::vector<std::shared_ptr<RawSession>> sessions_;  // one for each stub, or null
  size_t pending_tags_ = 0;
  uint64_t begun_ = 0;
  uint64_t sent_ = 0;
  uint64_t ended_ = 0;
  uint64_t served_ = 0;
  std::string first_failure_;
};

}  // namespace

std::string RawWorkload::Key(size_t number) const { return absl::StrCat("raw:", value_bytes, ":", number); }

RawRates RunRawLoad(const std::vector<std::string>& endpoints, const RawWorkload& workload, RawPace pace,
                    absl::Duration duration, const std::atomic<bool>& stop) {
  return RawLoad(endpoints, workload).Run(pace, duration, stop);
}

}  // namespace troupe
