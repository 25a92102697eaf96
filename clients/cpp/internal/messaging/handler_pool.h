// Runs a program's handlers for messages and tasks.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_HANDLER_POOL_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_HANDLER_POOL_H_

#include <cstddef>
#include <cstdint>
#include <deque>
#include <exception>
#include <functional>
#include <map>
#include <string>
#include <thread>
#include <vector>

#include "absl/status/status.h"
#include "actor/base/mutex.h"

namespace troupe {

// Turns an exception into an error.
template <typename Result, typename Argument>
Result CallHandler(const std::function<Result(const Argument&)>& handler, const Argument& argument) {
  try {
    return handler(argument);
  } catch (const std::exception& exception) {
    return absl::UnknownError(std::string("the handler threw: ") + exception.what());
  } catch (...) {
    return absl::UnknownError("the handler threw an exception");
  }
}

// Short and valid UTF-8, because a node ends a stream whose message it cannot parse.
std::string SendableErrorText(std::string text);

// Threads with a bounded queue. They start on demand. One thread adds the jobs.
class HandlerPool {
 public:
  struct Job {
    // Jobs with the same key run one at a time, in order, unless it is empty.
    std::string key;
    size_t bytes = 0;
    std::function<void()> run;
  };

  static absl::Status CheckSize(const char* option, uint32_t threads);

  explicit HandlerPool(uint32_t threads) : max_threads_(threads) {}
  // Runs the remaining jobs.
  ~HandlerPool();

  // Blocks while the queue is full.
  void Add(Job job);
  void AwaitIdle();

 private:
  void Work();

  const size_t max_threads_;
  Mutex mutex_;
  CondVar has_work_;
  CondVar progressed_;
  std::deque<Job> ready_ TROUPE_GUARDED_BY(mutex_);
  // For each key with a job that is ready or running, the later ones.
  std::map<std::string, std::deque<Job>> behind_ TROUPE_GUARDED_BY(mutex_);
  size_t queued_ TROUPE_GUARDED_BY(mutex_) = 0;
  size_t queued_bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  size_t running_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool closing_ TROUPE_GUARDED_BY(mutex_) = false;
  std::vector<std::jthread> threads_;  // the last member, since they use the others
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_MESSAGING_HANDLER_POOL_H_
