// Values by actor name, in the order of their last use, and their share of a memory budget.
#ifndef TROUPE_DURABLE_ACTORS_LRU_TABLE_H_
#define TROUPE_DURABLE_ACTORS_LRU_TABLE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "actor/base/time.h"

namespace troupe::durable {

// Shared by the tables of a node.
struct ActorMemory {
  const int64_t limit;
  std::atomic<int64_t> used = 0;
  std::atomic<int64_t> tables = 0;
};

// Not thread-safe. It evicts nothing by itself.
template <typename T>
class LruTable {
 public:
  struct Item {
    std::string name;
    T value;
    int64_t bytes = 0;
    Instant used;
  };

  // The gauge, if any, includes this table's bytes.
  explicit LruTable(ActorMemory& memory, std::atomic<int64_t>* gauge = nullptr) : memory_(memory), gauge_(gauge) {
    ++memory_.tables;
  }
  LruTable(const LruTable&) = delete;
  LruTable& operator=(const LruTable&) = delete;
  ~LruTable() {
    Count(-bytes_);
    --memory_.tables;
  }

  T* Find(std::string_view name) {
    const auto found = index_.find(name);
    return found == index_.end() ? nullptr : &found->second->value;
  }

  // Makes a value the newest, and adds an empty one if there is none. `bytes` is what it has on the heap.
  T& Use(const std::string& name, size_t bytes, Instant now) {
    auto found = index_.find(name);
    if (found == index_.end()) {
      const auto item = items_.insert(items_.end(), Item{.name = name});
      found = index_.emplace(item->name, item).first;
    }
    Item& item = *found->second;
    items_.splice(items_.end(), items_, found->second);
    item.used = now;
    const auto total = static_cast<int64_t>(kBytesPerItem + name.size() + bytes);
    Count(total - std::exchange(item.bytes, total));
    return item.value;
  }
  void Put(const std::string& name, T value, size_t bytes, Instant now) { Use(name, bytes, now) = std::move(value); }

  T& RenewOldest(Instant now) {
    items_.splice(items_.end(), items_, items_.begin());
    items_.back().used = now;
    return items_.back().value;
  }

  std::optional<T> Take(std::string_view name) {
    const auto found = index_.find(name);
    if (found == index_.end()) return std::nullopt;
    const auto item = found->second;
    std::optional<T> value = std::move(item->value);
    Count(-item->bytes);
    index_.erase(found);
    items_.erase(item);
    return value;
  }

  // The least recently used first.
  const std::list<Item>& items() const { return items_; }
  int64_t bytes() const { return bytes_; }
  // A table may keep an equal share even while the others exceed the budget. They shrink when they next look.
  bool over_budget() const { return memory_.used > memory_.limit && bytes_ > memory_.limit / memory_.tables; }

 private:
  // With the nodes of the list and the index.
  static constexpr size_t kBytesPerItem = sizeof(Item) + 96;

  void Count(int64_t bytes) {
    if (bytes == 0) return;
    bytes_ += bytes;
    memory_.used += bytes;
    if (gauge_ != nullptr) *gauge_ += bytes;
  }

  ActorMemory& memory_;
  std::atomic<int64_t>* const gauge_;
  std::list<Item> items_;
  std::unordered_map<std::string_view, typename std::list<Item>::iterator> index_;
  int64_t bytes_ = 0;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_LRU_TABLE_H_
