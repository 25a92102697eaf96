#ifndef TROUPE_APPS_CLI_OUTPUT_PROGRESS_LINE_H_
#define TROUPE_APPS_CLI_OUTPUT_PROGRESS_LINE_H_

#include <cstdint>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"
#include "actor/base/mutex.h"
#include "apps/cli/output/console.h"
#include "support/text.h"

namespace troupe {

// Shows on a terminal how many keys are done, five times a second, and why the work stands still. Thread-safe.
class ProgressLine {
 public:
  ProgressLine(Console& console, std::string_view doing) : console_(console), doing_(doing) {}
  ~ProgressLine() { console_.ClearProgress(); }

  void Add(uint64_t keys) {
    const MutexLock lock(mutex_);
    keys_ += keys;
    if (absl::Now() >= next_) Show("");
  }
  // Begins again at 0, with something other than keys.
  void Count(std::string_view one, std::string_view many) {
    const MutexLock lock(mutex_);
    one_ = one;
    many_ = many;
    keys_ = 0;
  }
  void Wait(std::string_view why) {
    const MutexLock lock(mutex_);
    Show(absl::StrCat("; waiting: ", Harmless(why.substr(0, 100))));
  }
  bool interrupted() const { return console_.interrupted; }
  uint64_t keys() const {
    const MutexLock lock(mutex_);
    return keys_;
  }

 private:
  void Show(const std::string& more) TROUPE_REQUIRES(mutex_) {
    if (!console_.progress) return;
    next_ = absl::Now() + absl::Milliseconds(200);
    console_.ClearProgress();
    console_.progress_shown = true;
    console_.err << doing_ << " " << Counted(keys_, one_, many_) << more << std::flush;
  }

  Console& console_;
  const std::string_view doing_;
  mutable Mutex mutex_;
  std::string_view one_ TROUPE_GUARDED_BY(mutex_) = "key";
  std::string_view many_ TROUPE_GUARDED_BY(mutex_) = "keys";
  uint64_t keys_ TROUPE_GUARDED_BY(mutex_) = 0;
  absl::Time next_ TROUPE_GUARDED_BY(mutex_) = absl::Now() + absl::Milliseconds(200);
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_OUTPUT_PROGRESS_LINE_H_
