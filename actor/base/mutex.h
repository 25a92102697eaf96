// Locks whose use the compiler checks: a field says which lock guards it, a function says which lock its caller holds,
// and clang's -Wthread-safety (in the build of ./run test) refuses code that breaks these promises.
//
//   class Counter {
//    public:
//     void Add() {
//       MutexLock lock(mutex_);
//       AddLocked();
//     }
//
//    private:
//     void AddLocked() TROUPE_REQUIRES(mutex_) { ++count_; }
//
//     Mutex mutex_;
//     int count_ TROUPE_GUARDED_BY(mutex_) = 0;
//   };
//
//   Cost: none. A Mutex is a std::mutex and a CondVar a std::condition_variable; all functions are inline, and GCC,
//         which compiles everything that runs, does not see the annotations.
//   Why not absl::Mutex, which has annotations too: ThreadSanitizer would have to be told of its insides, and Debian's
//         Abseil is not built for that.
//   Limits: clang looks at one function at a time. It cannot follow a lock that is taken only under a condition or that
//         goes by two names. A function with such a lock says TROUPE_NO_THREAD_SAFETY_ANALYSIS, and why. Constructors
//         and destructors are not checked. A lambda is a function of its own: if it runs under the lock, it says
//         TROUPE_REQUIRES(mutex_) after its parameters. A function that a library calls back says mutex_.AssertHeld().
#ifndef TROUPE_ACTOR_BASE_MUTEX_H_
#define TROUPE_ACTOR_BASE_MUTEX_H_

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

// These macros have a prefix because Abseil defines the bare names.
#ifdef __clang__
#define TROUPE_THREAD_ANNOTATION(x) __attribute__((x))
#else
#define TROUPE_THREAD_ANNOTATION(x)
#endif

// The first marks a class of locks, which clang's messages call `name`. The second marks a class whose objects hold a
// lock while they live.
#define TROUPE_CAPABILITY(name) TROUPE_THREAD_ANNOTATION(capability(name))
#define TROUPE_SCOPED_CAPABILITY TROUPE_THREAD_ANNOTATION(scoped_lockable)
// Marks a field that may be touched only under this lock.
#define TROUPE_GUARDED_BY(lock) TROUPE_THREAD_ANNOTATION(guarded_by(lock))
// These mark a function whose caller must hold the lock, one whose caller must not, one that takes the lock, and one
// that releases it.
#define TROUPE_REQUIRES(...) TROUPE_THREAD_ANNOTATION(requires_capability(__VA_ARGS__))
#define TROUPE_EXCLUDES(...) TROUPE_THREAD_ANNOTATION(locks_excluded(__VA_ARGS__))
#define TROUPE_ACQUIRE(...) TROUPE_THREAD_ANNOTATION(acquire_capability(__VA_ARGS__))
#define TROUPE_RELEASE(...) TROUPE_THREAD_ANNOTATION(release_capability(__VA_ARGS__))
// Marks a function after which clang takes the lock as held.
#define TROUPE_ASSERTS(...) TROUPE_THREAD_ANNOTATION(assert_capability(__VA_ARGS__))
// Marks a function that is correct in a way that clang cannot see.
#define TROUPE_NO_THREAD_SAFETY_ANALYSIS TROUPE_THREAD_ANNOTATION(no_thread_safety_analysis)

namespace troupe {

class TROUPE_CAPABILITY("mutex") Mutex {
 public:
  Mutex() = default;  // constexpr wherever the constructor of std::mutex is, which is not so with MinGW
  Mutex(const Mutex&) = delete;
  Mutex& operator=(const Mutex&) = delete;

  void lock() TROUPE_ACQUIRE() { mutex_.lock(); }
  void unlock() TROUPE_RELEASE() { mutex_.unlock(); }
  // Tells clang, and the reader, that the caller holds this lock. It checks nothing while the program runs.
  void AssertHeld() const TROUPE_ASSERTS() {}

 private:
  friend class CondVar;
  std::mutex mutex_;
};

// A lock for a few instructions at a time. It costs half of what a Mutex does, but a thread that finds it taken has to
// ask again and again.
class TROUPE_CAPABILITY("mutex") SpinLock {
 public:
  constexpr SpinLock() = default;
  SpinLock(const SpinLock&) = delete;
  SpinLock& operator=(const SpinLock&) = delete;

  void lock() TROUPE_ACQUIRE() {
    while (taken_.exchange(true, std::memory_order_acquire)) [[unlikely]] {
        Wait();
      }
  }
  void unlock() TROUPE_RELEASE() { taken_.store(false, std::memory_order_release); }

 private:
  [[gnu::noinline]] void Wait() const {
    // Whoever holds the lock may have lost its core, and get it back only when others sleep.
    for (int looks = 0; taken_.load(std::memory_order_relaxed); ++looks) {
      if (looks < 100) {
        std::this_thread::yield();
      } else {
        std::this_thread::sleep_for(std::chrono::microseconds(50));
      }
    }
  }

  std::atomic<bool> taken_{false};
};

// Holds a lock while it lives, like std::lock_guard. `M` is Mutex or a test's replacement.
template <typename M>
class [[nodiscard]] TROUPE_SCOPED_CAPABILITY BasicMutexLock {
 public:
  explicit BasicMutexLock(M& mutex) TROUPE_ACQUIRE(mutex) : mutex_(mutex) { mutex_.lock(); }
  ~BasicMutexLock() TROUPE_RELEASE() { mutex_.unlock(); }
  BasicMutexLock(const BasicMutexLock&) = delete;
  BasicMutexLock& operator=(const BasicMutexLock&) = delete;

 private:
  M& mutex_;
};
using MutexLock = BasicMutexLock<Mutex>;
using SpinLockHeld = BasicMutexLock<SpinLock>;

// A lock like MutexLock, but one that may be released before its end, once.
class [[nodiscard]] TROUPE_SCOPED_CAPABILITY ReleasableMutexLock {
 public:
  explicit ReleasableMutexLock(Mutex& mutex) TROUPE_ACQUIRE(mutex) : mutex_(&mutex) { mutex.lock(); }
  ~ReleasableMutexLock() TROUPE_RELEASE() {
    if (mutex_ != nullptr) mutex_->unlock();
  }
  ReleasableMutexLock(const ReleasableMutexLock&) = delete;
  ReleasableMutexLock& operator=(const ReleasableMutexLock&) = delete;

  void Unlock() TROUPE_RELEASE() {
    mutex_->unlock();
    mutex_ = nullptr;
  }

 private:
  Mutex* mutex_;
};

// Releases a held lock while it lives, and then takes the lock again: for code that must not run under the lock.
class [[nodiscard]] TROUPE_SCOPED_CAPABILITY MutexUnlock {
 public:
  explicit MutexUnlock(Mutex& mutex) TROUPE_RELEASE(mutex) : mutex_(mutex) { mutex.unlock(); }
  // Clang wants this annotation on the destructor of every scoped class, also of one that takes a lock at its end.
  ~MutexUnlock() TROUPE_RELEASE() { mutex_.lock(); }
  MutexUnlock(const MutexUnlock&) = delete;
  MutexUnlock& operator=(const MutexUnlock&) = delete;

 private:
  Mutex& mutex_;
};

// Like std::condition_variable: a wait may end without a reason, so a waiter must check its condition again. All
// waiters use the same lock.
class CondVar {
 public:
  CondVar() = default;
  CondVar(const CondVar&) = delete;
  CondVar& operator=(const CondVar&) = delete;

  void NotifyOne() { changed_.notify_one(); }
  void NotifyAll() { changed_.notify_all(); }

  void Wait(Mutex& mutex) TROUPE_REQUIRES(mutex) {
    std::unique_lock<std::mutex> held(mutex.mutex_, std::adopt_lock);
    changed_.wait(held);
    held.release();
  }
  // Returns false if the deadline has passed.
  bool WaitUntil(Mutex& mutex, std::chrono::steady_clock::time_point deadline) TROUPE_REQUIRES(mutex) {
    std::unique_lock<std::mutex> held(mutex.mutex_, std::adopt_lock);
    const std::cv_status status = changed_.wait_until(held, deadline);
    held.release();
    return status == std::cv_status::no_timeout;
  }

  // Waits until `condition` is true. It is evaluated under the lock.
  template <typename Condition>
  void Wait(Mutex& mutex, Condition condition) TROUPE_REQUIRES(mutex) {
    while (!Holds(condition)) Wait(mutex);
  }
  // Waits until `condition` is true, but not beyond `deadline`. Returns whether it is true.
  template <typename Condition>
  bool WaitUntil(Mutex& mutex, std::chrono::steady_clock::time_point deadline, Condition condition)
      TROUPE_REQUIRES(mutex) {
    while (!Holds(condition)) {
      if (!WaitUntil(mutex, deadline)) return Holds(condition);
    }
    return true;
  }
  template <typename Condition>
  bool WaitFor(Mutex& mutex, std::chrono::nanoseconds time, Condition condition) TROUPE_REQUIRES(mutex) {
    return WaitUntil(mutex, std::chrono::steady_clock::now() + time, std::move(condition));
  }

 private:
  // Clang does not check this function: a condition's annotation names the lock as the condition's owner does, and that
  // name is not known here.
  template <typename Condition>
  static bool Holds(Condition& condition) TROUPE_NO_THREAD_SAFETY_ANALYSIS {
    return condition();
  }

  std::condition_variable changed_;
};

static_assert(sizeof(Mutex) == sizeof(std::mutex) && alignof(Mutex) == alignof(std::mutex));
static_assert(sizeof(CondVar) == sizeof(std::condition_variable));
static_assert(sizeof(MutexLock) == sizeof(std::lock_guard<std::mutex>));

}  // namespace troupe

#endif  // TROUPE_ACTOR_BASE_MUTEX_H_
