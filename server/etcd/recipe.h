// Calls that the node serves as a client of its own KV, Lease and Watch services, in several steps. etcd calls such
// procedures recipes. They keep all shared state in keys, so they agree with clients that run the same steps
// themselves.
//
// Read next: candidate.h and leader_observer.h.
#ifndef TROUPE_SERVER_ETCD_RECIPE_H_
#define TROUPE_SERVER_ETCD_RECIPE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "cluster/transport/event_loop.h"
#include "kvstore/etcd/etcd_service.h"
#include "server/etcd/methods.h"

namespace troupe::etcd {

class Recipe;

// Owns the recipes, which may outlast their calls. Thread-safe. Destroy it after the loop has stopped, and before the
// node.
class RecipeRunner {
 public:
  explicit RecipeRunner(std::shared_ptr<EventLoop> loop) : loop_(std::move(loop)) {}

  void Run(const std::shared_ptr<Recipe>& recipe);
  // Waits until all have retired, or for the timeout.
  void AwaitNone(Duration timeout);

 private:
  friend class Recipe;

  const std::shared_ptr<EventLoop> loop_;
  Mutex mutex_;
  CondVar retired_;
  std::set<std::shared_ptr<Recipe>> running_ TROUPE_GUARDED_BY(mutex_);
};

// All steps run on the runner's loop.
class Recipe : public std::enable_shared_from_this<Recipe> {
 public:
  virtual ~Recipe() = default;

 protected:
  explicit Recipe(const EtcdCall& call);

  virtual void Start() = 0;
  // The call has ended, for whatever reason. This must lead to Retire.
  virtual void OnCallOver() = 0;

  // Makes a callback that any thread may call once. It runs `step` on the loop, unless CancelSteps comes first.
  template <typename Function>
  auto Step(Function step) {
    return [loop = runner_.loop_, wanted = std::weak_ptr(steps_), step](auto... results) {
      loop->Post([wanted, step, ... results = std::move(results)] {
        if (!wanted.expired()) step(results...);
      });
    };
  }
  // Calls `then` with the revision of the first event of any of the watches, or with 0 if they were interrupted.
  void AwaitEvent(const std::vector<etcdserverpb::WatchCreateRequest>& watches,
                  const std::function<void(int64_t)>& then);
  void AfterPause(std::function<void()> step);
  // Repeats a step after an error that may pass, and finishes the call after any other.
  void RetryOrFail(const absl::Status& error, std::function<void()> step);
  void CancelSteps();
  void Retire();

  static bool MayPass(const absl::Status& error);

  EtcdService& service() const { return service_; }
  const KeyspaceCaller& caller() const { return caller_; }
  RpcCall& rpc() const { return *rpc_; }

 private:
  friend class RecipeRunner;

  RecipeRunner& runner_;
  EtcdService& service_;
  const KeyspaceCaller caller_;
  const std::shared_ptr<RpcCall> rpc_;
  std::shared_ptr<bool> steps_ = std::make_shared<bool>();  // pending steps refer to it
  std::unique_ptr<ClientSession<etcdserverpb::WatchRequest>> watch_;
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_RECIPE_H_
