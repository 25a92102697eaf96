#include "server/grpc/cut_off_guard.h"

#include <glog/logging.h>

#include <functional>
#include <optional>
#include <utility>

#include "absl/status/status.h"
#include "cluster/tls/remote_peer.h"
#include "proto/rpc_status.h"
#include "troupe/actor/v1/host.pb.h"
#include "troupe/messaging/v1/worker_pools.pb.h"

namespace troupe {
namespace {

constexpr int64_t kIntervalsUntilCutOff = ReconnectRounds::kLastingIntervals;
// A client's streams may share their choice of an endpoint, so a worker can return before it has tried all others.
constexpr int kRefusalsOfWorker = 2;
constexpr int64_t kIntervalsOfRefusal = 4;
// Enough for a worker to find that all its other endpoints are silent.
constexpr int64_t kIntervalsRemembered = 120;
constexpr size_t kMaxRefusedWorkers = 4096;
constexpr int64_t kIntervalsOfAdmission = 20;

template <typename Request>
std::string DrainRequest() {
  Request request;
  request.set_drain(true);
  return request.SerializeAsString();
}

// Drains a Connect stream when its client sends more after a round of a lasting outage.
class GuardedConnect final : public RpcStream {
 public:
  GuardedConnect(const ReconnectRounds& rounds, std::unique_ptr<RpcStream> service)
      : rounds_(rounds), service_(std::move(service)) {}

  void Take(const std::string& message) override {
    service_->Take(message);
    if (rounds_.lasting() && rounds_.DueSince(opened_in_)) service_->Drain();
  }
  void CallerEnded() override { service_->CallerEnded(); }
  void Drain() override { service_->Drain(); }

 private:
  const ReconnectRounds& rounds_;
  const uint64_t opened_in_ = rounds_.current();
  const std::unique_ptr<RpcStream> service_;
};

}  // namespace

// A stream that was opened while the node was cut off. The service gets it only if its first message is admitted.
class CutOffGuard::Applicant final : public RpcStream {
 public:
  using Open = decltype(RpcMethod::open);

  Applicant(CutOffGuard& guard, WhenCutOff role, std::shared_ptr<RpcCall> call, Open open)
      : guard_(guard), role_(role), call_(std::move(call)), open_(std::move(open)) {}

  void Take(const std::string& message) override {
    const Open open = std::exchange(open_, nullptr);
    if (open != nullptr && guard_.Admit(role_, call_, message)) {
      admitted_ = open(call_);
      if (role_ != WhenCutOff::kSubscriber) drain_at_ = guard_.IntervalsOutOfContact() + kIntervalsOfAdmission;
    }
    if (admitted_ == nullptr) return Refuse();
    admitted_->Take(message);
    // Heartbeats lead here every 2 s.
    if (!drain_at_.has_value() || guard_.IntervalsOutOfContact() < *drain_at_) return;
    drain_at_.reset();
    admitted_->Take(role_ == WhenCutOff::kActorHost ? DrainRequest<actor::v1::HostRequest>()
                                                    : DrainRequest<messaging::v1::WorkRequest>());
  }
  void CallerEnded() override { admitted_ == nullptr ? Refuse() : admitted_->CallerEnded(); }
  void Drain() override { admitted_ == nullptr ? Refuse() : admitted_->Drain(); }

 private:
  void Refuse() {
    open_ = nullptr;
    call_->Finish(AsRefusal(CutOffError()));
  }

  CutOffGuard& guard_;
  const WhenCutOff role_;
  const std::shared_ptr<RpcCall> call_;
  Open open_;  // null once the decision is made
  std::unique_ptr<RpcStream> admitted_;
  std::optional<int64_t> drain_at_;
};

void CutOffGuard::Wrap(std::map<std::string, RpcMethod>& methods) {
  for (auto& [path, method] : methods) {
    switch (method.cut_off) {
      case WhenCutOff::kDefault:
      case WhenCutOff::kAwaitsQuorum:
        if (method.kind == RpcMethod::Kind::kSubscription) Track(method);
        break;
      case WhenCutOff::kRenewal:
        Track(method);
        break;
      case WhenCutOff::kSession:  // its handler reads the rounds
        break;
      case WhenCutOff::kDrain:
        method.open = [this, open = std::move(method.open)](const std::shared_ptr<RpcCall>& call) {
          return std::make_unique<GuardedConnect>(rounds_, open(call));
        };
        break;
      case WhenCutOff::kActorHost:
      case WhenCutOff::kPoolWorker:
      case WhenCutOff::kSubscriber:
        method.open = [this, role = method.cut_off, open = std::move(method.open)](
                          const std::shared_ptr<RpcCall>& call) -> std::unique_ptr<RpcStream> {
          if (AdmitAtOnce(call)) return open(call);
          return std::make_unique<Applicant>(*this, role, call, open);
        };
    }
  }
}

void CutOffGuard::Track(RpcMethod& method) {
  const bool renews = method.cut_off == WhenCutOff::kRenewal;
  method.handle = [this, renews, handle = std::move(method.handle)](const std::shared_ptr<RpcCall>& call,
                                                                    const std::string& request) {
    handle(call, request);
    const MutexLock lock(mutex_);
    (renews ? renewals_ : watches_).Add(call);
  };
}

void CutOffGuard::Update(QuorumContact contact) {
  std::vector<std::weak_ptr<RpcCall>> streams;
  bool new_round = false;
  {
    const MutexLock lock(mutex_);
    contact_ = contact;
    intervals_ = contact == QuorumContact::kAtLeastHalf ? 0 : intervals_ + 1;
    std::erase_if(refused_, [now = intervals_](const auto& each) {
      return now == 0 || now - each.second.last > kIntervalsRemembered;
    });
    new_round = rounds_.Update(intervals_);
    if (rounds_.cut_off()) renewals_.MoveTo(streams);
    if (new_round && rounds_.lasting()) watches_.MoveTo(streams);
    if (intervals_ == kIntervalsUntilCutOff) {
      streams_.MoveTo(streams);
      LOG(INFO) << "this node reaches no quorum, so it sends its clients to other nodes";
    }
    if (intervals_ == 0) leaving_.clear();
    while (!leaving_.empty() && leaving_.begin()->first <= intervals_) {
      streams.push_back(std::move(leaving_.extract(leaving_.begin()).mapped()));
    }
  }
  // First, so that no client retries on its old connection.
  if (new_round) send_goaways_();
  for (const std::weak_ptr<RpcCall>& stream : streams) {
    if (const std::shared_ptr<RpcCall> call = stream.lock(); call != nullptr && !call->gone()) {
      call->Finish(CutOffError());
    }
  }
}

bool CutOffGuard::AdmitAtOnce(const std::shared_ptr<RpcCall>& call) {
  const MutexLock lock(mutex_);
  if (intervals_ >= kIntervalsUntilCutOff) return false;
  streams_.Add(call);
  return true;
}

bool CutOffGuard::Admit(WhenCutOff role, const std::shared_ptr<RpcCall>& call, const std::string& first_message) {
  const size_t worker = std::hash<std::string>()(call->peer().address + first_message);
  const MutexLock lock(mutex_);
  if (intervals_ >= kIntervalsUntilCutOff) {
    if (role == WhenCutOff::kActorHost && contact_ == QuorumContact::kNone) return false;
    if (!KeepsComingBack(worker)) {
      if (role != WhenCutOff::kSubscriber) return false;
      leaving_.emplace(intervals_ + kIntervalsOfRefusal, call);
    }
  }
  streams_.Add(call);
  return true;
}

int64_t CutOffGuard::IntervalsOutOfContact() {
  const MutexLock lock(mutex_);
  return intervals_;
}

bool CutOffGuard::KeepsComingBack(size_t worker) {
  // A worker that cannot be remembered would never find a place.
  if (refused_.size() >= kMaxRefusedWorkers && !refused_.contains(worker)) return true;
  Refusals& refusals = refused_.try_emplace(worker, Refusals{.first = intervals_}).first->second;
  if (refusals.count >= kRefusalsOfWorker && intervals_ - refusals.first >= kIntervalsOfRefusal) return true;
  refusals.last = intervals_;
  ++refusals.count;
  return false;
}

}  // namespace troupe
