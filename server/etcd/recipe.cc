#include "server/etcd/recipe.h"

#include <atomic>
#include <string_view>

#include "kvstore/etcd/model/errors.h"
#include "server/node/node.h"

namespace troupe::etcd {
namespace {

constexpr Duration kRecipePause = absl::Milliseconds(500);

// Reads a watch stream up to its first event, and reports that revision, or why there is none.
class FirstEventSink final : public ClientSink {
 public:
  FirstEventSink(std::shared_ptr<EventLoop> loop, Done<int64_t> done)
      : loop_(std::move(loop)), done_(std::move(done)) {}

  void Send(std::string_view serialized) override {
    etcdserverpb::WatchResponse response;
    if (reported_ || !response.ParseFromArray(serialized.data(), static_cast<int>(serialized.size()))) return;
    if (!response.events().empty()) return Report(response.events(0).kv().mod_revision());
    // A valid watch is refused only for lack of memory.
    if (response.canceled()) Report(response.compact_revision() != 0 ? kCompacted() : kTooManyRequests());
  }
  size_t unread_bytes() const override { return 0; }
  void WhenRead(std::function<void()> then) override {
    if (!reported_) loop_->Post(std::move(then));
  }
  void Finish(const absl::Status& status) override { Report(status); }

 private:
  void Report(absl::StatusOr<int64_t> revision) {
    if (!reported_.exchange(true)) done_(std::move(revision));
  }

  const std::shared_ptr<EventLoop> loop_;
  Done<int64_t> done_;
  std::atomic<bool> reported_ = false;
};

}  // namespace

void RecipeRunner::Run(const std::shared_ptr<Recipe>& recipe) {
  {
    MutexLock lock(mutex_);
    running_.insert(recipe);
  }
  const auto post = [loop = loop_, weak = std::weak_ptr(recipe)](void (Recipe::*event)()) {
    loop->Post([weak, event] {
      if (const std::shared_ptr<Recipe> alive = weak.lock()) (*alive.*event)();
    });
  };
  post(&Recipe::Start);
  recipe->rpc().KeepUntilOver(std::shared_ptr<void>(this, [post](void*) { post(&Recipe::OnCallOver); }));
}

void RecipeRunner::AwaitNone(Duration timeout) {
  MutexLock lock(mutex_);
  retired_.WaitFor(mutex_, absl::ToChronoNanoseconds(timeout),
                   [this]() TROUPE_REQUIRES(mutex_) { return running_.empty(); });
}

Recipe::Recipe(const EtcdCall& call)
    : runner_(call.recipes), service_(call.backend.node.etcd()), caller_(call.writer()), rpc_(call.rpc) {}

void Recipe::AwaitEvent(const std::vector<etcdserverpb::WatchCreateRequest>& watches,
                        const std::function<void(int64_t)>& then) {
  const auto resume = Step([this, then](const absl::StatusOr<int64_t>& revision) {
    watch_ = nullptr;
    if (revision.ok()) return then(*revision);
    if (revision.status() == kCompacted()) return AfterPause([then] { then(0); });
    // Without room for a watch, retries would be polling.
    if (revision.status() == kTooManyRequests()) return rpc_->Finish(revision.status());
    RetryOrFail(revision.status(), [then] { then(0); });
  });
  watch_ = service_.Watch(caller_.keyspace, rpc_->requires_leader(),
                          std::make_shared<FirstEventSink>(runner_.loop_, resume));
  for (const etcdserverpb::WatchCreateRequest& watch : watches) {
    etcdserverpb::WatchRequest request;
    *request.mutable_create_request() = watch;
    watch_->Receive(std::move(request));
  }
}

void Recipe::AfterPause(std::function<void()> step) { runner_.loop_->PostAfter(kRecipePause, Step(std::move(step))); }

bool Recipe::MayPass(const absl::Status& error) { return absl::IsUnavailable(error) || error == kTooManyRequests(); }

void Recipe::RetryOrFail(const absl::Status& error, std::function<void()> step) {
  if (!MayPass(error) || (error == kNoLeader() && rpc_->requires_leader())) return rpc_->Finish(error);
  AfterPause(std::move(step));
}

void Recipe::CancelSteps() {
  steps_ = std::make_shared<bool>();
  watch_ = nullptr;
}

void Recipe::Retire() {
  CancelSteps();
  // In a task of its own, since the step that calls this still runs.
  runner_.loop_->Post([&runner = runner_, self = shared_from_this()] {
    MutexLock lock(runner.mutex_);
    runner.running_.erase(self);
    runner.retired_.NotifyAll();
  });
}

}  // namespace troupe::etcd
