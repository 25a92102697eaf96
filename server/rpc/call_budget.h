// How much the callers of a node may hold at once: calls under way, bytes of requests, bytes of answers, the same of
// streams, and calls whose answers have many parts.
//
// No one caller can use up the node, and none can use up what others on the same machine may have: the callers of one
// address together get at most a quarter of the node, and each connection at most half of what the others of its
// address have left.
#ifndef TROUPE_SERVER_RPC_CALL_BUDGET_H_
#define TROUPE_SERVER_RPC_CALL_BUDGET_H_

#include <array>
#include <cstddef>
#include <map>
#include <set>
#include <string>

#include "actor/base/mutex.h"

namespace troupe {

enum class Held { kCalls, kRequestBytes, kAnswerBytes, kStreamBytes, kWatches };
inline constexpr size_t kHeldKinds = 5;
using Amounts = std::array<size_t, kHeldKinds>;

// Thread-safe.
class CallBudget {
 public:
  // Where an eighth of a limit is less than `min_shares`, an address gets twice that, and so its only connection gets
  // it.
  explicit CallBudget(Amounts limits, Amounts min_shares = {}) : limits_(limits), min_shares_(min_shares) {}

  // The most that one connection ever gets of this limit.
  static constexpr size_t MostOfOne(size_t limit) { return limit / kPartOfNode / 2; }

  // What one connection holds. It gives all back when it is destroyed. The budget must outlive it.
  class Share {
   public:
    // `address` is the caller's, without its port.
    Share(CallBudget& budget, std::string address);
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // Returns false, and takes nothing, if that is too much now.
    [[nodiscard]] bool Take(Held kind, size_t amount);
    void Give(Held kind, size_t amount);
    bool HasRoom(Held kind, size_t amount) const;
    size_t held(Held kind) const;

   private:
    friend class CallBudget;
    bool HasRoomNow(size_t kind, size_t amount) const TROUPE_REQUIRES(budget_.mutex_);

    CallBudget& budget_;
    const std::string address_;
    Amounts held_{};  // guarded by the budget's mutex
  };

  Amounts held() const;
  // The highest usage of the node's limit and of each connection's.
  size_t PercentUsed(Held kind) const;
  // The highest of all kinds.
  size_t PercentUsed() const;

 private:
  static constexpr size_t kPartOfNode = 4;

  struct Address {
    std::set<const Share*> shares;
    Amounts held{};
  };

  size_t LimitOfAddress(size_t kind) const;

  const Amounts limits_;
  const Amounts min_shares_;
  mutable Mutex mutex_;
  Amounts held_ TROUPE_GUARDED_BY(mutex_){};
  std::map<std::string, Address> addresses_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_CALL_BUDGET_H_
