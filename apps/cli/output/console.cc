#include "apps/cli/output/console.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "clients/cpp/kv_api.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::string_view kRed = "31", kYellow = "33", kBold = "1";

// A cell wider than this makes only its own row wider, not the whole column.
constexpr size_t kMaxColumnWidth = 48;

std::string Painted(bool on, std::string_view color, std::string_view text) {
  if (!on) return std::string(text);
  return absl::StrCat("\x1b[", Absl(color), "m", Absl(text), "\x1b[0m");
}

bool Colored(ColorMode mode, bool by_default) {
  return mode == ColorMode::kAlways || (mode == ColorMode::kAuto && by_default);
}

}  // namespace

bool ColorByDefault(const std::function<const char*(const char*)>& environment, bool is_terminal) {
  const auto value = [&](const char* name) -> std::string_view {
    const char* const text = environment(name);
    return text == nullptr ? "" : text;
  };
  if (!value("NO_COLOR").empty()) return false;
  if (!value("FORCE_COLOR").empty()) return true;
  return value("TERM") != "dumb" && is_terminal;
}

bool OutputClosed(const Console& console, absl::Duration wait) {
  pollfd output = {.fd = STDOUT_FILENO, .events = 0, .revents = 0};  // without events poll tells only of the end
  return !console.out.good() || poll(&output, 1, static_cast<int>(absl::ToInt64Milliseconds(wait))) > 0;
}

Printer::Printer(Console& console, const Settings& settings, std::string_view place)
    : console_(console),
      format_(settings.format),
      color_out_(Colored(settings.color, console.color_out)),
      color_err_(Colored(settings.color, console.color_err)),
      place_(place),
      authentication_remedy_(AuthenticationRemedy(settings.credentials)) {}

void Printer::Line(std::string_view text) {
  if (interrupted()) return;
  if (console_.out_is_terminal) console_.ClearProgress();
  console_.out << text << '\n';
}

void Printer::Bytes(std::string_view bytes) {
  if (!interrupted()) console_.out << bytes;
}

// OK is never in colour: programs look for a line that starts with it, also on a terminal.
void Printer::Ok(std::string_view text) { Line(absl::StrCat("OK  ", Absl(text))); }

void Printer::No(std::string_view text) { Line(absl::StrCat(Warning("no:"), " ", Absl(text))); }

std::string Printer::Heading(std::string_view text) const { return Painted(color_out_, kBold, text); }

std::string Printer::Warning(std::string_view text) const { return Painted(color_out_, kYellow, text); }

std::string Printer::Alarm(std::string_view text) const { return Painted(color_out_, kRed, text); }

void Printer::Diagnostic(std::string_view label, std::string_view text) {
  // Standard output is flushed first, so that the two streams stay in order on a terminal.
  console_.out.flush();
  console_.ClearProgress();
  std::string message = absl::StrCat(place_, Absl(label));
  for (const absl::string_view line : absl::StrSplit(Absl(text), '\n')) {
    absl::StrAppend(&message, Harmless({line.data(), line.size()}), "\n");
  }
  console_.err << RedactTokens(message) << std::flush;
}

void Printer::Note(std::string_view text) { Diagnostic("", text); }

void Printer::NoteOnce(const std::string& text) {
  if (console_.printed_notes.insert(text).second) Note(text);
}

ExitCode Printer::Error(std::string_view text, ExitCode code) {
  Diagnostic(Painted(color_err_, kRed, "error:") + " ", text);
  return code;
}

ExitCode Printer::Failed(const absl::Status& status, Effect effect, std::string_view about) {
  std::string text = about.empty() ? "" : absl::StrCat(Quoted(about, 64), ": ");
  if (NoNodeAnswered(status)) {
    // Only this error of the operating system shows that no node runs there.
    const bool absent = absl::StrContains(status.message(), "connection refused");
    absl::StrAppend(&text, FailureText(status, Effect::kReads), "\n  ",
                    absent ? "start one: troupe-node --name=n1 --data-dir=DIR" : "check that node's log",
                    "     or point elsewhere: --endpoint=HOST:PORT or TROUPE_ENDPOINT");
    return Error(text, ExitCode::kNoConnection);
  }
  absl::StrAppend(&text, FailureText(status, effect));
  if (TlsHandshakeFailed(status)) return Error(text, ExitCode::kNoConnection);
  switch (status.code()) {
    case absl::StatusCode::kUnauthenticated:
      if (!authentication_remedy_.empty()) absl::StrAppend(&text, "\n  ", Absl(authentication_remedy_));
      return Error(text, ExitCode::kRefused);
    case absl::StatusCode::kPermissionDenied:
      return Error(text + "\n  troupe auth whoami shows your permissions", ExitCode::kRefused);
    case absl::StatusCode::kUnavailable:
    case absl::StatusCode::kDeadlineExceeded:
    case absl::StatusCode::kUnknown:
      return Error(text, ExitCode::kUnavailable);
    case absl::StatusCode::kCancelled:
      return Error(text, ExitCode::kInterrupted);
    default:
      return Error(text, ExitCode::kRefused);
  }
}

Table::Table(std::vector<Column> columns) : columns_(std::move(columns)) {
  for (const Column& column : columns_) widths_.push_back(DisplayWidth(column.heading));
}

void Table::Print(Printer& print) {
  if (rows_.empty()) return;
  for (const auto& [row, tone] : rows_) {
    for (size_t i = 0; i < columns_.size(); ++i) {
      const size_t width = DisplayWidth(row[i]);
      if (width <= kMaxColumnWidth) widths_[i] = std::max(widths_[i], width);
    }
  }
  if (!headings_printed_) {
    std::vector<std::string> headings;
    for (const Column& column : columns_) headings.emplace_back(column.heading);
    print.Line(print.Heading(Row(headings)));
    headings_printed_ = true;
  }
  for (const auto& [row, tone] : rows_) {
    const std::string line = Row(row);
    print.Line(tone == Tone::kAlarm ? print.Alarm(line) : tone == Tone::kWarning ? print.Warning(line) : line);
  }
  rows_.clear();
}

std::string Table::Row(const std::vector<std::string>& cells) const {
  std::string line;
  // Blanks that the next cell puts before itself, so that no line ends with blanks.
  size_t blanks = 0;
  for (size_t i = 0; i < cells.size(); ++i) {
    const size_t width = DisplayWidth(cells[i]);
    const bool in_column = i < columns_.size();
    const size_t padding = in_column && widths_[i] > width ? widths_[i] - width : 0;
    if (in_column && columns_[i].right) blanks += padding;
    if (!cells[i].empty()) line += std::string(std::exchange(blanks, 0), ' ') + cells[i];
    if (in_column && !columns_[i].right) blanks += padding;
    blanks += 2;
  }
  return line;
}

}  // namespace troupe
