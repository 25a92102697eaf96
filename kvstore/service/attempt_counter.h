// Counts the attempts of one request, and knows whether any of them may have taken effect.
//
// Attempts overlap when a new leader is asked before the old one has replied. Several threads may then want to begin
// the next attempt, or to give up, at the same time. Each names the latest attempt that it knows, and only one of them
// succeeds. When to retry, and which errors leave the outcome unknown, is for the caller to decide.
#ifndef TROUPE_KVSTORE_SERVICE_ATTEMPT_COUNTER_H_
#define TROUPE_KVSTORE_SERVICE_ATTEMPT_COUNTER_H_

#include <atomic>

namespace troupe {

// Thread-safe and lock-free. The order of the steps in each method matters, so all accesses are sequentially
// consistent.
class AttemptCounter {
 public:
  // What latest() returns once no further attempt can begin.
  static constexpr int kClosed = -1;

  AttemptCounter() = default;
  // `outcome_unknown` says that an attempt made elsewhere, such as by the client, may have taken effect already.
  explicit AttemptCounter(bool outcome_unknown) : outcome_unknown_(outcome_unknown) {}

  // The number of the attempt that began last. Attempts are numbered from 1, so this is 0 before the first.
  int latest() const { return latest_; }

  // Begins the attempt `last + 1`. Returns false if `last` is not the latest attempt, or the counter is closed.
  [[nodiscard]] bool BeginAfter(int last) {
    if (last == kClosed) return false;
    // The attempt is pending before it has its number. Otherwise another thread could close the counter in between,
    // and report that nothing was done although this attempt is about to be sent.
    ++pending_;
    if (latest_.compare_exchange_strong(last, last + 1)) return true;
    --pending_;
    return false;
  }

  // Call at most one of these two for each attempt that has begun. An attempt that succeeds needs neither.
  void EndWithoutEffect() { --pending_; }
  void EndWithUnknownOutcome() {
    // In the other order, MayHaveTakenEffect could find neither a pending attempt nor an unknown outcome.
    outcome_unknown_ = true;
    --pending_;
  }

  // Lets no further attempt begin. Returns false, and changes nothing, if `last` is not the latest attempt.
  [[nodiscard]] bool CloseAfter(int last) { return latest_.compare_exchange_strong(last, kClosed); }
  // Lets no further attempt begin, whichever is the latest.
  void Close() { latest_ = kClosed; }

  // Whether an attempt may have taken effect, or still may. While the counter is open, a further attempt can begin
  // right after this has returned false.
  bool MayHaveTakenEffect() const {
    // This reads in the opposite order of EndWithUnknownOutcome, so it cannot miss an attempt that ends meanwhile.
    return pending_ > 0 || outcome_unknown_;
  }

 private:
  std::atomic<int> latest_ = 0;                // Rises by one with each attempt, until it becomes kClosed for good.
  std::atomic<int> pending_ = 0;               // The attempts that have begun, or are about to, and have not ended.
  std::atomic<bool> outcome_unknown_ = false;  // Set when an attempt ends that may have taken effect; never cleared.
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_ATTEMPT_COUNTER_H_
