#ifndef TROUPE_APPS_CLI_OUTPUT_WAIT_PROGRESS_H_
#define TROUPE_APPS_CLI_OUTPUT_WAIT_PROGRESS_H_

#include <string>

#include "absl/time/clock.h"
#include "apps/cli/output/console.h"
#include "support/text.h"

namespace troupe {

// Shows on stderr what a command is waiting for: on a terminal as one line that changes, and elsewhere as a new line
// for each change, at a rate that suits a log.
class WaitProgress {
 public:
  explicit WaitProgress(Printer& print) : print_(print) {}
  WaitProgress(const WaitProgress&) = delete;
  WaitProgress& operator=(const WaitProgress&) = delete;
  ~WaitProgress() { print_.console().ClearProgress(); }

  void Show(const std::string& text) {
    Console& console = print_.console();
    if (console.progress) {
      console.ClearProgress();
      console.progress_shown = true;
      // Line wrapping is off meanwhile, because ClearProgress erases only one row.
      console.err << "\x1b[?7l" << Harmless(text) << "\x1b[?7h" << std::flush;
    } else if (text != logged_ && absl::Now() >= next_log_) {
      print_.Note(Harmless(text));
      logged_ = text;
      next_log_ = absl::Now() + kLogInterval;
    }
  }

 private:
  static constexpr absl::Duration kLogInterval = absl::Seconds(2);

  Printer& print_;
  std::string logged_;
  absl::Time next_log_ = absl::InfinitePast();
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_OUTPUT_WAIT_PROGRESS_H_
