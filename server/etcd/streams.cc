#include "server/etcd/streams.h"

#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "cluster/health/capacity.h"
#include "kvstore/etcd/etcd_service.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/etcd/model/limits.h"
#include "kvstore/keyspace/limits.h"
#include "server/api/call_sink.h"
#include "server/node/node.h"

namespace troupe::etcd {
namespace {

constexpr size_t kRenewalsAtOnce = 256;
// A client renews all its leases on one stream, without waiting for replies. Each that waits takes 8 bytes.
constexpr size_t kMaxRenewalsOfStream = 2 * WorkLimits().leases;
constexpr size_t kMaxRenewalsOfNode = 5 * kMaxRenewalsOfStream;
constexpr Capacity kQueuedRenewals{.what = "queued etcd lease renewals",
                                   .remedy = "renew less often, or let keys share leases"};

absl::Status UnparsableMessage() { return absl::InvalidArgumentError("a request of this stream cannot be parsed"); }

// What the caller of a watch stream may read at this moment. Thread-safe.
class WatchRights {
 public:
  explicit WatchRights(const EtcdCall& call)
      : access_(call.backend.access),
        operation_(call.operation.name),
        still_admitted_(call.still_admitted),
        caller_(call.principal) {}

  void SetCaller(const Principal& principal) {
    MutexLock lock(mutex_);
    caller_ = principal;
  }

  bool Allows(const KeyBounds& keys) {
    if (!still_admitted_()) return false;  // this may call SetCaller
    MutexLock lock(mutex_);
    return !caller_.user->IsLimitedToRanges() || AllowsKeys(access_, operation_, caller_, {.read = {keys}});
  }

 private:
  AccessControl& access_;
  const std::string_view operation_;
  const std::function<bool()> still_admitted_;
  Mutex mutex_;
  Principal caller_ TROUPE_GUARDED_BY(mutex_);
};

class EtcdWatchCall final : public EtcdStream {
 public:
  explicit EtcdWatchCall(const EtcdCall& call)
      : rpc_(call.rpc),
        rights_(std::make_shared<WatchRights>(call)),
        session_(call.backend.node.etcd().Watch(call.keyspace, rpc_->requires_leader(),
                                                std::make_shared<CallSink>(rpc_), Permission())) {}

  void SetCaller(const Principal& principal) override {
    rights_->SetCaller(principal);
    // This cancels also the denied watches that have no events.
    session_->SetPermission(Permission());
  }
  void Take(const std::string& message) override {
    etcdserverpb::WatchRequest request;
    if (!request.ParseFromString(message)) return rpc_->Finish(UnparsableMessage());
    session_->Receive(std::move(request));
  }
  void CallerEnded() override {}

 private:
  WatchPermission Permission() const { return std::bind_front(&WatchRights::Allows, rights_); }

  const std::shared_ptr<RpcCall> rpc_;
  const std::shared_ptr<WatchRights> rights_;
  const std::unique_ptr<WatchSession> session_;
};

// The renewals of one stream. One batch is in flight while the next collects. Thread-safe.
class KeepAliveQueue : public std::enable_shared_from_this<KeepAliveQueue> {
 public:
  explicit KeepAliveQueue(const EtcdCall& call)
      : service_(call.backend.node.etcd()), rpc_(call.rpc), of_node_(call.pending_renewals), caller_(call.writer()) {}
  ~KeepAliveQueue() { *of_node_ -= queued_.size(); }

  void SetCaller(const Principal& principal) {
    MutexLock lock(mutex_);
    caller_ = WriterIn(caller_.keyspace, principal);
  }

  void Add(const std::string& message) {
    etcdserverpb::LeaseKeepAliveRequest request;
    {
      MutexLock lock(mutex_);
      if (!request.ParseFromString(message)) return End(UnparsableMessage());
      kQueuedRenewals.Report(queued_.size(), kMaxRenewalsOfStream);
      kQueuedRenewals.Report(*of_node_, kMaxRenewalsOfNode);
      if (queued_.size() >= kMaxRenewalsOfStream || *of_node_ >= kMaxRenewalsOfNode) return End(kTooManyRequests());
      queued_.push_back(request.id());
      ++*of_node_;
    }
    StartBatch();
  }

  void HalfClose() {
    {
      MutexLock lock(mutex_);
      half_closed_ = true;
    }
    StartBatch();
  }

 private:
  using RenewalResult = absl::StatusOr<etcdserverpb::LeaseKeepAliveResponse>;

  void StartBatch() {
    std::vector<etcdserverpb::LeaseKeepAliveRequest> batch;
    KeyspaceCaller caller = "";
    {
      MutexLock lock(mutex_);
      if (in_flight_ > 0 || ended_ || rpc_->gone()) return;
      if (queued_.empty() && half_closed_) return End(absl::OkStatus());
      for (; !queued_.empty() && batch.size() < kRenewalsAtOnce; queued_.pop_front()) {
        batch.emplace_back().set_id(queued_.front());
      }
      caller = caller_;
      *of_node_ -= batch.size();
      in_flight_ = batch.size();
      results_ = std::vector<RenewalResult>(batch.size());
    }
    for (size_t i = 0; i < batch.size(); ++i) {
      service_.LeaseKeepAlive(
          caller, std::move(batch[i]), kDefaultTimeout,
          [self = shared_from_this(), i](RenewalResult result) { self->OnResult(i, std::move(result)); });
    }
  }

  void OnResult(size_t index, RenewalResult result) {
    {
      MutexLock lock(mutex_);
      results_[index] = std::move(result);
      if (--in_flight_ > 0) return;
      for (const RenewalResult& each : results_) {
        if (!each.ok()) return End(each.status());
        rpc_->Send(*each);
      }
    }
    StartBatch();
  }

  void End(const absl::Status& status) TROUPE_REQUIRES(mutex_) {
    ended_ = true;
    rpc_->Finish(status);
  }

  EtcdService& service_;
  const std::shared_ptr<RpcCall> rpc_;
  const std::shared_ptr<std::atomic<size_t>> of_node_;
  Mutex mutex_;
  KeyspaceCaller caller_ TROUPE_GUARDED_BY(mutex_);
  std::deque<int64_t> queued_ TROUPE_GUARDED_BY(mutex_);
  std::vector<RenewalResult> results_ TROUPE_GUARDED_BY(mutex_);
  size_t in_flight_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool half_closed_ TROUPE_GUARDED_BY(mutex_) = false;
  bool ended_ TROUPE_GUARDED_BY(mutex_) = false;
};

class EtcdKeepAliveCall final : public EtcdStream {
 public:
  explicit EtcdKeepAliveCall(const EtcdCall& call) : queue_(std::make_shared<KeepAliveQueue>(call)) {}

  void SetCaller(const Principal& principal) override { queue_->SetCaller(principal); }
  void Take(const std::string& message) override { queue_->Add(message); }
  void CallerEnded() override { queue_->HalfClose(); }

 private:
  const std::shared_ptr<KeepAliveQueue> queue_;
};

}  // namespace

std::unique_ptr<EtcdStream> OpenWatchStream(const EtcdCall& call) { return std::make_unique<EtcdWatchCall>(call); }

std::unique_ptr<EtcdStream> OpenKeepAliveStream(const EtcdCall& call) {
  return std::make_unique<EtcdKeepAliveCall>(call);
}

}  // namespace troupe::etcd
