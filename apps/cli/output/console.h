// The output of a session: its streams, its colours, and its tables.
#ifndef TROUPE_APPS_CLI_OUTPUT_CONSOLE_H_
#define TROUPE_APPS_CLI_OUTPUT_CONSOLE_H_

#include <atomic>
#include <functional>
#include <istream>
#include <ostream>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/time/time.h"
#include "apps/cli/output/exit_code.h"
#include "apps/cli/shell/arguments.h"
#include "clients/cpp/internal/calls/error_text.h"

namespace troupe {

struct Console {
  std::ostream& out;
  std::ostream& err;
  // The stream that the value - is read from. Null when commands come from standard input, or once the stream was read.
  std::istream* values = nullptr;
  // Whether --color=auto means colours, for each stream.
  bool color_out = false;
  bool color_err = false;
  // Whether the error stream is a terminal, where long work shows how far it is.
  bool progress = false;
  // Whether standard output is a terminal, too, so that its lines would run into the progress.
  bool out_is_terminal = false;
  // Set by Ctrl-C at the prompt, until the next command: nothing more is printed to `out`, and loops end.
  std::atomic<bool> interrupted{false};
  bool progress_shown = false;
  // What to print if Ctrl-C ends the program now: a string literal, or null.
  std::atomic<const char*> interrupt_note{nullptr};
  // Set when a command has caught a signal that would have ended the program, so that no further command runs.
  bool terminated = false;
  // The environment that the program was started with, for the commands that it runs.
  std::vector<std::string> environment = {};
  std::set<std::string> printed_notes = {};  // those of NoteOnce

  // Takes the line that shows progress away.
  void ClearProgress() {
    if (std::exchange(progress_shown, false)) err << "\r\x1b[K" << std::flush;
  }
};

// Whether --color=auto means colours. NO_COLOR decides, then FORCE_COLOR (each when not empty), then TERM=dumb, then
// whether the stream is a terminal.
bool ColorByDefault(const std::function<const char*(const char*)>& environment, bool is_terminal);

// Whether standard output has failed, or nobody reads it any more. Waits up to `wait` for the latter.
bool OutputClosed(const Console& console, absl::Duration wait = absl::ZeroDuration());

// Prints for one command. Data go to standard output, everything else to standard error.
class Printer {
 public:
  // `place` precedes what goes to standard error, as in "line 3: ".
  Printer(Console& console, const Settings& settings, std::string_view place);

  Format format() const { return format_; }
  Console& console() { return console_; }

  void Line(std::string_view text);
  void Bytes(std::string_view bytes);
  // Answers in the formats table and plain: "OK  ..." and "no: ...".
  void Ok(std::string_view text);
  void No(std::string_view text);
  std::string Heading(std::string_view text) const;
  std::string Warning(std::string_view text) const;
  std::string Alarm(std::string_view text) const;

  bool interrupted() const { return console_.interrupted; }
  // Says that Ctrl-C has ended the command, and returns its exit code.
  ExitCode Interrupted() { return Error("interrupted", ExitCode::kInterrupted); }

  // Notes and errors escape all control characters but line breaks, which callers must escape in users' text.
  void Note(std::string_view text);
  // For fixed advice, which a script would otherwise repeat for each of its lines.
  void NoteOnce(const std::string& text);
  // Prints "error: ..." and returns `code`.
  ExitCode Error(std::string_view text, ExitCode code);

  using Effect = troupe::Effect;
  // Says what a call's failure means to the user, and returns its exit code. `about` names one of several keys.
  ExitCode Failed(const absl::Status& status, Effect effect, std::string_view about = "");

 private:
  void Diagnostic(std::string_view label, std::string_view text);

  Console& console_;
  const Format format_;
  const bool color_out_;
  const bool color_err_;
  const std::string place_;
  const std::string_view authentication_remedy_;
};

// Rows in columns, as wide as their widest cell. Rows may be printed in portions; a column may grow from one portion to
// the next, and never shrinks.
class Table {
 public:
  struct Column {
    std::string_view heading;
    bool right = false;
  };

  // The colour of a row, where there are colours.
  enum class Tone { kPlain, kWarning, kAlarm };

  explicit Table(std::vector<Column> columns);

  // Takes as many cells as there are columns; one more is a remark behind the row.
  void Add(std::vector<std::string> row, Tone tone = Tone::kPlain) { rows_.emplace_back(std::move(row), tone); }
  // Prints the rows that were added since the last time; the headings come before the first row.
  void Print(Printer& print);

 private:
  std::string Row(const std::vector<std::string>& cells) const;

  const std::vector<Column> columns_;
  std::vector<size_t> widths_;
  std::vector<std::pair<std::vector<std::string>, Tone>> rows_;
  bool headings_printed_ = false;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_OUTPUT_CONSOLE_H_
