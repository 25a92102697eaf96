// Published: a message of a topic bus as its subscribers get it.
#ifndef TROUPE_ACTOR_PATTERNS_PUBLISHED_H_
#define TROUPE_ACTOR_PATTERNS_PUBLISHED_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "actor/base/block_allocator.h"

namespace troupe {

template <typename M>
class TopicBus;

// One pointer to a message and its topic, which all subscribers share. Both last for as long as any of them keeps its
// Published.
//   Threads: as for std::shared_ptr<const M>.
template <typename M>
class Published {
  static_assert(alignof(M) <= internal::kBlockGrain, "a message is aligned to 16 bytes at most");

 public:
  Published(std::string_view topic, M message)
      : Published(new Shared(topic, nullptr, std::move(message), /*owners=*/1)) {}
  Published(const Published& other) : shared_(other.shared_) {
    if (shared_ != nullptr) shared_->owners.fetch_add(1, std::memory_order_relaxed);
  }
  Published(Published&& other) noexcept : shared_(std::exchange(other.shared_, nullptr)) {}
  Published& operator=(Published other) noexcept {
    std::swap(shared_, other.shared_);
    return *this;
  }
  ~Published() {
    if (shared_ != nullptr) shared_->LetGo();
  }

  const std::string& topic() const { return shared_->long_topic != nullptr ? *shared_->long_topic : shared_->topic; }
  const M& operator*() const { return shared_->message; }
  const M* operator->() const { return &shared_->message; }

 private:
  friend class TopicBus<M>;

  struct Shared : internal::InBlocks {
    Shared(std::string_view its_topic, const std::shared_ptr<const std::string>& its_long_topic, M&& its_message,
           uint32_t its_owners)
        : owners(its_owners),
          topic(its_long_topic == nullptr ? its_topic : ""),
          long_topic(its_long_topic),
          message(std::move(its_message)) {}
    [[gnu::always_inline]] void LetGo() {
      // The last owner need not count.
      if (owners.load(std::memory_order_acquire) == 1 || owners.fetch_sub(1, std::memory_order_acq_rel) == 1) Delete();
    }
    [[gnu::noinline]] void Delete() { delete this; }

    std::atomic<uint32_t> owners;
    const std::string topic;
    // Stands in for a topic whose copy would allocate. A short one is cheaper to copy than to share.
    const std::shared_ptr<const std::string> long_topic;
    const M message;
  };
  // Adopts one of the owners that `shared` counts already.
  explicit Published(Shared* shared) : shared_(shared) {}

  Shared* shared_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_PATTERNS_PUBLISHED_H_
