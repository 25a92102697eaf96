#include "server/etcd/refused_watches.h"

#include <atomic>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/model/errors.h"
#include "troupe/etcd/v3/etcd.pb.h"

namespace troupe::etcd {
namespace {

// No budget covers the unread responses of a watch stream, so a client that reads none must not get more.
constexpr size_t kMaxUnreadRefusalBytes = 16 << 10;

etcdserverpb::WatchResponse RefusalOfWatch(const absl::Status& refusal) {
  etcdserverpb::WatchResponse response;
  response.mutable_header();
  response.set_watch_id(-1);
  response.set_created(true);
  response.set_canceled(true);
  // This is how Go prints the error, and Go's client compares the whole text.
  const char* code = absl::IsUnauthenticated(refusal) ? "Unauthenticated" : "InvalidArgument";
  response.set_cancel_reason(absl::StrCat("rpc error: code = ", code, " desc = ", refusal.message()));
  return response;
}

}  // namespace

struct RefusedWatches::Call {
  explicit Call(std::shared_ptr<RpcCall> its_rpc) : rpc(std::move(its_rpc)) {}

  // jetcd leaves a refused stream half-closed, and would blame a later error of it on the watch's new stream.
  void End() const {
    rpc->Finish(half_closed ? absl::OkStatus() : absl::UnavailableError("log in, and open the stream again"));
  }

  const std::shared_ptr<RpcCall> rpc;
  std::atomic<bool> half_closed = false;
};

class RefusedWatches::Stream final : public RpcStream {
 public:
  Stream(RefusedWatches& owner, uint64_t id, std::shared_ptr<Call> call, std::function<absl::Status()> check_caller)
      : owner_(owner), id_(id), call_(std::move(call)), check_caller_(std::move(check_caller)) {}
  ~Stream() override {
    MutexLock lock(owner_.mutex_);
    owner_.calls_.erase(id_);
  }

  void Take(const std::string& message) override {
    etcdserverpb::WatchRequest request;
    if (!request.ParseFromString(message) || !request.has_create_request()) return;
    const absl::Status refusal = check_caller_();
    // If authentication has been disabled meanwhile, a new stream is admitted.
    if (!Answers(refusal) || call_->rpc->untaken() > kMaxUnreadRefusalBytes) return call_->End();
    call_->rpc->Send(RefusalOfWatch(refusal));
  }
  void CallerEnded() override { call_->half_closed = true; }
  void Drain() override { call_->End(); }

 private:
  RefusedWatches& owner_;
  const uint64_t id_;
  const std::shared_ptr<Call> call_;
  const std::function<absl::Status()> check_caller_;
};

bool RefusedWatches::Answers(const absl::Status& refusal) {
  return refusal == kInvalidAuthToken() || refusal == kUserNameEmpty();
}

std::unique_ptr<RpcStream> RefusedWatches::Open(std::shared_ptr<RpcCall> rpc,
                                                std::function<absl::Status()> check_caller) {
  const auto call = std::make_shared<Call>(std::move(rpc));
  std::shared_ptr<Call> oldest;
  ReleasableMutexLock lock(mutex_);
  if (calls_.size() >= kMaxStreams) oldest = std::move(calls_.extract(calls_.begin()).mapped());
  const uint64_t id = ++last_id_;
  calls_[id] = call;
  lock.Unlock();
  if (oldest != nullptr) oldest->End();
  return std::make_unique<Stream>(*this, id, call, std::move(check_caller));
}

}  // namespace troupe::etcd
