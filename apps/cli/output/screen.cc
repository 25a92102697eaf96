#include "apps/cli/output/screen.h"

#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>
#include <string_view>
#include <utility>

#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"

namespace troupe {
namespace {

constexpr char kEscape[] = "\x1b";
constexpr int kLookMs = 50;
enum class Move { kLeave, kTop, kUp, kPageUp, kDown, kPageDown, kEnd };
constexpr std::pair<std::string_view, Move> kKeyBindings[] = {
    {"q", Move::kLeave},        {"Q", Move::kLeave},          {"\x1b[A", Move::kUp},  {"\x1bOA", Move::kUp},
    {"\x1b[B", Move::kDown},    {"\x1bOB", Move::kDown},      {"k", Move::kUp},       {"j", Move::kDown},
    {"\x1b[5~", Move::kPageUp}, {"\x1b[6~", Move::kPageDown}, {" ", Move::kPageDown}, {"\x1b[H", Move::kTop},
    {"\x1bOH", Move::kTop},     {"\x1b[F", Move::kEnd},       {"\x1bOF", Move::kEnd}};
// Another page without a cursor, and back.
constexpr char kTake[] = "\x1b[?1049h\x1b[?25l", kGive[] = "\x1b[?25h\x1b[?1049l";

// How the terminal was. It is read only while `taken` is true.
termios before;
std::atomic<bool> taken = false;

}  // namespace

bool Screen::Available(bool out_is_terminal) {
  const char* const terminal = std::getenv("TERM");
  return out_is_terminal && isatty(STDIN_FILENO) && terminal != nullptr && std::string_view(terminal) != "dumb";
}

void Screen::GiveBack() {
  if (!taken.exchange(false)) return;
  (void)!write(STDOUT_FILENO, kGive, sizeof kGive - 1);
  tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);  // keys that nobody took are not for the shell
}

Screen::Screen(std::ostream& out) : out_(out) {
  tcgetattr(STDIN_FILENO, &before);
  taken = true;
  // After Ctrl-C main.cc gives the terminal back; after SIGTERM nobody else would.
  signal(SIGTERM, [](int) {
    GiveBack();
    _exit(128 + SIGTERM);
  });
  termios keys = before;
  keys.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);  // keys come at once, and are not shown
  tcsetattr(STDIN_FILENO, TCSANOW, &keys);
  out_ << kTake;
}

Screen::~Screen() {
  out_.flush();
  GiveBack();
  signal(SIGTERM, SIG_DFL);
}

void Screen::Show(const std::string& lines) {
  lines_ = absl::StrSplit(absl::StripSuffix(lines, "\n"), '\n');
  Draw();
}

void Screen::Draw() {
  winsize size{};
  ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
  room_ = std::max<size_t>(size.ws_row, 2) - 1;
  first_ = std::min(first_, lines_.size() - std::min(lines_.size(), room_));
  const size_t end = std::min(lines_.size(), first_ + room_);
  out_ << "\x1b[H";
  for (size_t i = first_; i < end; ++i) out_ << lines_[i] << "\x1b[K\r\n";
  if (lines_.size() > room_) {
    out_ << "lines " << first_ + 1 << " to " << end << " of " << lines_.size() << "; arrows and Page Down move; ";
  }
  out_ << "q leaves\x1b[K\x1b[J" << std::flush;
}

bool Screen::Press(std::string_view keys) {
  const size_t before = first_;
  while (!keys.empty()) {
    const auto* const key = std::find_if(std::begin(kKeyBindings), std::end(kKeyBindings), [keys](const auto& each) {
      return keys.substr(0, each.first.size()) == each.first;
    });
    if (key == std::end(kKeyBindings)) return keys != kEscape;  // which is also the beginning of keys that are not ours
    keys.remove_prefix(key->first.size());
    const Move move = key->second;
    if (move == Move::kLeave) return false;
    if (move == Move::kTop) first_ = 0;
    if (move == Move::kUp) first_ -= std::min<size_t>(first_, 1);
    if (move == Move::kPageUp) first_ -= std::min(first_, room_);
    if (move == Move::kDown) ++first_;
    if (move == Move::kPageDown) first_ += room_;
    if (move == Move::kEnd) first_ = lines_.size();
  }
  if (first_ != before) Draw();
  return true;
}

bool Screen::Wait(absl::Duration time, const std::atomic<bool>& interrupted) {
  const absl::Time end = absl::Now() + time;
  while (absl::Now() < end && !interrupted) {
    pollfd key = {.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (poll(&key, 1, kLookMs) <= 0) continue;
    char pressed[64];
    const ssize_t size = read(STDIN_FILENO, pressed, sizeof pressed);
    if (size <= 0 || !Press({pressed, static_cast<size_t>(size)})) return false;
  }
  return !interrupted;
}

}  // namespace troupe
