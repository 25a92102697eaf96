#include "server/config/config_limits.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

absl::Status FromErrno(int error) { return {absl::ErrnoToStatusCode(error), std::strerror(error)}; }

// Returns the length of the string at the start of `text`, with its quotes. One that is not terminated takes the rest
// of the text; the parser stops there.
size_t StringLength(std::string_view text) {
  const char quote = text.front();
  const bool multiline = text.starts_with(std::string(3, quote));
  const std::string_view delimiter = text.substr(0, multiline ? 3 : 1);
  for (size_t i = delimiter.size(); i < text.size(); ++i) {
    if (quote == '"' && text[i] == '\\') {
      ++i;
    } else if (text.substr(i).starts_with(delimiter)) {
      // The content of a multi-line string may end with quotes.
      return multiline ? std::min(text.find_first_not_of(quote, i), text.size()) : i + 1;
    }
  }
  return text.size();
}

// Returns the length of the string, comment or other character at the start of `text`.
size_t TokenLength(std::string_view text) {
  if (text.front() == '"' || text.front() == '\'') return StringLength(text);
  return text.front() == '#' ? std::min(text.find('\n'), text.size()) : 1;
}

}  // namespace

absl::StatusOr<std::string> ReadConfigFile(const std::string& path, absl::Duration timeout) {
  // Without O_NONBLOCK, opening a FIFO waits for a writer forever.
  const int fd = open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  if (fd < 0) return FromErrno(errno);
  const absl::Cleanup close_file = [fd] { close(fd); };
  const auto started = std::chrono::steady_clock::now();
  std::string text;
  while (text.size() <= kMaxConfigBytes) {
    const absl::Duration elapsed = absl::FromChrono(std::chrono::steady_clock::now() - started);
    const auto left_ms = static_cast<int>(absl::ToInt64Milliseconds(timeout - elapsed));
    pollfd readable = {.fd = fd, .events = POLLIN, .revents = 0};
    const int ready = poll(&readable, 1, std::max(left_ms, 0));
    if (ready == 0) {
      return absl::DeadlineExceededError(absl::StrCat("no end of input within ", absl::FormatDuration(timeout),
                                                      "; use a regular file, or a pipe that its writer closes"));
    }
    char buffer[16 << 10];
    const ssize_t size = ready < 0 ? -1 : read(fd, buffer, sizeof buffer);
    if (size == 0) return text;
    if (size > 0) {
      text.append(buffer, static_cast<size_t>(size));
    } else if (errno != EINTR && errno != EAGAIN) {
      return FromErrno(errno);
    }
  }
  return absl::InvalidArgumentError(
      absl::StrCat("it is too large; the size limit for a config file is ", kMaxConfigBytes >> 20, " MiB"));
}

std::optional<size_t> FindTooDeepLine(std::string_view toml) {
  int open_brackets = 0;
  int key_parts = 1;
  for (size_t i = 0; i < toml.size(); i += TokenLength(toml.substr(i))) {
    const char c = toml[i];
    if (c == '[' || c == '{') ++open_brackets;
    if (c == ']' || c == '}') --open_brackets;
    if (c == '.') ++key_parts;
    if (c == '=' || c == ',' || c == '\n') key_parts = 1;
    if (std::max(open_brackets, key_parts) > kMaxConfigDepth) return 1 + std::ranges::count(toml.substr(0, i), '\n');
  }
  return std::nullopt;
}

}  // namespace troupe
