// A terminal that shows one picture after the other.
#ifndef TROUPE_APPS_CLI_OUTPUT_SCREEN_H_
#define TROUPE_APPS_CLI_OUTPUT_SCREEN_H_

#include <atomic>
#include <ostream>
#include <string>
#include <string_view>
#include <vector>

#include "absl/time/time.h"

namespace troupe {

// Takes the terminal over until it is destroyed, and then gives it back as it was. There is one at a time.
class Screen {
 public:
  // Whether standard input and output are a terminal that can do this.
  static bool Available(bool out_is_terminal);
  // Gives the terminal back if some screen has it, for a program that ends at once. Signal handlers may call this.
  static void GiveBack();

  explicit Screen(std::ostream& out);
  Screen(const Screen&) = delete;
  Screen& operator=(const Screen&) = delete;
  ~Screen();

  // Shows these lines in place of those before. Where there is no room for all, keys move through them.
  void Show(const std::string& lines);
  // Waits. Returns false if q was pressed, or if `interrupted` became true.
  bool Wait(absl::Duration time, const std::atomic<bool>& interrupted);

 private:
  void Draw();
  // Takes what the terminal sent for some keys. Returns false if q or Escape was among them.
  bool Press(std::string_view keys);

  std::ostream& out_;
  std::vector<std::string> lines_;
  size_t first_ = 0;  // the line at the top
  size_t room_ = 1;   // the number of lines that fit
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_OUTPUT_SCREEN_H_
