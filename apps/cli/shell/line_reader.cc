#include "apps/cli/shell/line_reader.h"

#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "support/encoding.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kChunkBytes = 8 << 10;

}  // namespace

bool LineReader::Next(std::string& line) {
  while (status_.ok()) {
    if (begin_ == buffer_.size() && !Fill() && status_.ok()) return false;
    if (++line_number_ == 1) DetectLineEnding();
    if (line_number_ < first_line_) {
      DiscardLine();
      continue;
    }
    const size_t length = BufferLine();
    if (length > max_line_bytes_) {
      status_.Update(absl::InvalidArgumentError(
          absl::StrCat("the line is too long; the limit is ", Grouped(max_line_bytes_), " bytes")));
    }
    status_.Update(CheckEncoding(buffered().substr(0, length)));
    if (!status_.ok()) return false;
    line.assign(buffer_, begin_, length);
    DiscardLine();
    if (line.starts_with(kByteOrderMark)) line.erase(0, kByteOrderMark.size());
    if (line.ends_with('\r')) line.pop_back();
    return true;
  }
  return false;
}

bool LineReader::Fill() {
  if (!status_.ok()) return false;
  char chunk[kChunkBytes];
  if (!in_.get(chunk[0])) {
    if (in_.bad()) status_ = absl::InvalidArgumentError(absl::StrCat("cannot read the input: ", std::strerror(errno)));
    return false;
  }
  const std::streamsize more = in_.readsome(chunk + 1, kChunkBytes - 1);
  buffer_.erase(0, std::exchange(begin_, 0));
  buffer_.append(chunk, 1 + static_cast<size_t>(more));
  return true;
}

size_t LineReader::BufferLine() {
  size_t searched = 0;
  do {
    if (const size_t end = buffer_.find(terminator_, begin_ + searched); end != std::string::npos) return end - begin_;
    searched = buffer_.size() - begin_;
  } while (searched <= max_line_bytes_ && Fill());
  return searched;
}

void LineReader::DetectLineEnding() {
  BufferLine();
  if (buffer_.find('\n') == std::string::npos && buffer_.find('\r') != std::string::npos) terminator_ = '\r';
}

void LineReader::DiscardLine() {
  do {
    if (const size_t end = buffer_.find(terminator_, begin_); end != std::string::npos) {
      begin_ = end + 1;
      return;
    }
    begin_ = buffer_.size();
  } while (Fill());
}

}  // namespace troupe
