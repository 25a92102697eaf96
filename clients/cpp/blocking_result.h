// Source compatibility with the blocking client of release 0.1. New code calls Wait() and uses nothing from this file.
//
// Get, Set and Delete returned absl::StatusOr in 0.1 and return a Future since 0.2, with the same header and arguments.
// So their futures also have the members of a StatusOr. Waiting in those members is not enough, because a 0.1 program
// relies on each call having completed before the next line:
//
//   auto written = client.Set("k", "v", {}, timeout);
//   auto read = client.Get("k", timeout);  // must see the write
//   if (written.ok() && read.ok()) ...
//
// The first two lines are also a 0.2 program, which expects the calls to overlap. Only the use of the results tells the
// two apart. Therefore the three calls block in a program that uses one of these members anywhere, and in no other.
#ifndef TROUPE_CLIENTS_CPP_BLOCKING_RESULT_H_
#define TROUPE_CLIENTS_CPP_BLOCKING_RESULT_H_

#include <atomic>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "actor/message/future.h"

namespace troupe::internal {

inline constinit std::atomic<bool> program_uses_blocking_results = false;

template <typename R>
concept BlockingResult = R::kBlockingResult;

template <BlockingResult R>
class FutureExtension<R> {
 public:
  operator absl::StatusOr<R>() const { return Result(); }
  FutureExtension& operator=(absl::StatusOr<R> result) {
    static_cast<Future<R>&>(*this) = ResolvedFuture<R>(std::move(result));
    return *this;
  }

  bool ok() const { return Result().ok(); }
  const absl::Status& status() const& { return Result().status(); }
  absl::Status status() && { return Result().status(); }
  void IgnoreError() const { Result().IgnoreError(); }

  // Copies of a future share their result, so the overloads for temporaries copy it instead of moving it.
  R& value() const& { return Result().value(); }
  R value() && { return Result().value(); }
  R& operator*() const& { return *Result(); }
  R operator*() && { return *Result(); }
  R* operator->() const { return &*Result(); }
  R value_or(R fallback) const { return Result().value_or(std::move(fallback)); }

 private:
  absl::StatusOr<R>& Result() const {
    (void)&kRegistered;
    return static_cast<const Future<R>&>(*this).state_->WaitInPlace();
  }

  // The compiler instantiates this initializer, which runs before main, only in programs that use Result.
  static inline const bool kRegistered = (program_uses_blocking_results = true);
};

}  // namespace troupe::internal

#endif  // TROUPE_CLIENTS_CPP_BLOCKING_RESULT_H_
