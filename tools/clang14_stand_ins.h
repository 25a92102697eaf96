// The declarations that clang 14 lacks to read our sources with GCC 12's library. tools/thread_safety.sh puts
// this file before each file that it checks; no program is made with it. The includes are those of most files, so that
// they are read only once.
#ifndef TROUPE_TOOLS_CLANG14_STAND_INS_H_
#define TROUPE_TOOLS_CLANG14_STAND_INS_H_

#include <glog/logging.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <coroutine>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/time/time.h"

namespace std {

// Clang 14 looks for the coroutines' names where they stood before C++20.
namespace experimental {
using std::coroutine_handle;
using std::coroutine_traits;
}  // namespace experimental

// GCC's source_location needs a builtin function that clang has from version 15 on.
struct source_location {
  static constexpr source_location current() noexcept { return {}; }
  constexpr uint_least32_t line() const noexcept { return 0; }
  constexpr uint_least32_t column() const noexcept { return 0; }
  constexpr const char* file_name() const noexcept { return ""; }
  constexpr const char* function_name() const noexcept { return ""; }
};

}  // namespace std

#endif  // TROUPE_TOOLS_CLANG14_STAND_INS_H_
