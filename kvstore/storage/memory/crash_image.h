// A disk in memory that knows what a crash would leave of it.
#ifndef TROUPE_KVSTORE_STORAGE_MEMORY_CRASH_IMAGE_H_
#define TROUPE_KVSTORE_STORAGE_MEMORY_CRASH_IMAGE_H_

#include <algorithm>
#include <cstddef>
#include <deque>
#include <utility>

namespace troupe {

// `Content` is what the disk holds, and has Apply(const Operation&). Operations reach the disk in the order in which
// they were done, each whole or not at all.
template <typename Content, typename Operation>
class CrashImage {
 public:
  const Content& now() const { return now_; }
  // Grows whenever now() changes.
  size_t changes() const { return changes_; }

  void Do(Operation operation) {
    ++changes_;
    now_.Apply(operation);
    unsynced_.push_back(std::move(operation));
  }

  // Makes the first `count` operations that could still be lost durable.
  void Sync(size_t count) {
    for (count = std::min(count, unsynced_.size()); count > 0; --count) {
      durable_.Apply(unsynced_.front());
      unsynced_.pop_front();
    }
  }
  void Sync() { Sync(unsynced_.size()); }

  const Content& durable() const { return durable_; }
  size_t unsynced() const { return unsynced_.size(); }

  // Loses all operations that could still be lost, but for the first `kept`.
  void Crash(size_t kept) {
    Sync(kept);
    unsynced_.clear();
    now_ = durable_;
    ++changes_;
  }

 private:
  Content now_;
  Content durable_;
  size_t changes_ = 0;
  std::deque<Operation> unsynced_;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_MEMORY_CRASH_IMAGE_H_
