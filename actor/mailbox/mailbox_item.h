// MailboxItem: what waits in a mailbox, and queues of such items.
#ifndef TROUPE_ACTOR_MAILBOX_MAILBOX_ITEM_H_
#define TROUPE_ACTOR_MAILBOX_MAILBOX_ITEM_H_

#include <cstdint>
#include <memory>

#include "actor/base/block_allocator.h"

namespace troupe {

enum class MailboxQueue : uint8_t { kUser, kSystem };

// Something that can wait in a mailbox. It must be the first base of what is allocated: its address goes into the
// mailbox's word, and must be aligned as blocks are.
class MailboxItem : public internal::InCacheLines {
 public:
  virtual ~MailboxItem() = default;

  // Whether this is a signal of the runtime; otherwise it is an envelope with a message.
  bool is_signal() const { return is_signal_; }

 protected:
  explicit MailboxItem(bool is_signal = false) : is_signal_(is_signal) {}

 private:
  template <template <typename> class, typename>
  friend class BasicMailbox;
  friend class ItemQueue;
  friend class ItemRing;

  MailboxItem* next_ = nullptr;
  MailboxQueue queue_ = MailboxQueue::kUser;
  const bool is_signal_;
};

// Items in order. The queue owns them.
class ItemQueue {
 public:
  ItemQueue() = default;
  ItemQueue(const ItemQueue&) = delete;
  ~ItemQueue() {
    while (!empty()) Pop();
  }

  bool empty() const { return first_ == nullptr; }
  MailboxItem& front() const { return *first_; }
  std::unique_ptr<MailboxItem> Pop() {
    MailboxItem* item = first_;
    first_ = item->next_;
    __builtin_prefetch(first_);
    return std::unique_ptr<MailboxItem>(item);
  }
  void Append(std::unique_ptr<MailboxItem> item) {
    item->next_ = nullptr;
    AppendChain(item.get(), item.get());
    item.release();
  }
  // Moves all items of `other` to the end of this queue.
  void AppendAll(ItemQueue& other) {
    if (other.empty()) return;
    AppendChain(other.first_, other.last_);
    other.first_ = nullptr;
  }
  // Appends the items from `first` to `last`, a chain that ends in null.
  void AppendChain(MailboxItem* first, MailboxItem* last) {
    (first_ == nullptr ? first_ : last_->next_) = first;
    last_ = last;
  }

 private:
  MailboxItem* first_ = nullptr;
  MailboxItem* last_ = nullptr;  // valid when the queue is not empty
};

// Does what ItemQueue does, in half the memory. Each operation touches the last item too.
class ItemRing {
 public:
  ItemRing() = default;
  ItemRing(const ItemRing&) = delete;
  ~ItemRing() {
    while (!empty()) Pop();
  }

  bool empty() const { return last_ == nullptr; }
  std::unique_ptr<MailboxItem> Pop() {
    MailboxItem* const first = last_->next_;
    if (first == last_) {
      last_ = nullptr;
    } else {
      last_->next_ = first->next_;
    }
    return std::unique_ptr<MailboxItem>(first);
  }
  // Appends the items from `first` to `last`, a chain.
  void AppendChain(MailboxItem* first, MailboxItem* last) {
    last->next_ = last_ == nullptr ? first : last_->next_;
    if (last_ != nullptr) last_->next_ = first;
    last_ = last;
  }

 private:
  MailboxItem* last_ = nullptr;  // refers to the first item
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_MAILBOX_MAILBOX_ITEM_H_
