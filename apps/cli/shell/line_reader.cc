#include "apps/cli/shell/line_reader.h"

#include <cerrno>
#include <cstring>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

using std::string_view_literals::operator""sv;

constexpr size_t kChunkBytes = 8 << 10;

// The name that iconv has for the encoding of a text that starts like this; null unless it is UTF-16 or UTF-32.
const char* WideEncoding(std::string_view start) {
  if (start.starts_with("\xff\xfe\0\0"sv) || start.starts_with("\0\0\xfe\xff"sv)) return "UTF-32";
  if (start.starts_with("\xff\xfe") || start.starts_with("\xfe\xff")) return "UTF-16";
  // Without a byte order mark, the zero bytes around ASCII characters show the encoding.
  std::string pattern;
  for (const char byte : start.substr(0, 4)) pattern += byte == '\0' ? '0' : 'x';
  if (pattern == "x0x0") return "UTF-16LE";
  if (pattern == "0x0x") return "UTF-16BE";
  if (pattern == "x000") return "UTF-32LE";
  if (pattern == "000x") return "UTF-32BE";
  return nullptr;
}

}  // namespace

absl::Status CheckEncoding(std::string_view start) {
  if (start.starts_with("\x1f\x8b")) {
    return absl::InvalidArgumentError("the input is compressed with gzip; decompress it with: gunzip -c");
  }
  const char* const encoding = WideEncoding(start);
  if (encoding == nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the input is ", encoding, " and must be UTF-8; convert it with: iconv -f ", encoding, " -t UTF-8"));
}

bool LineReader::Next(std::string& line) {
  while (status_.ok()) {
    if (begin_ == buffer_.size() && !Fill() && status_.ok()) return false;
    if (++line_number_ == 1) DetectFormat();
    if (line_number_ < first_line_) {
      DiscardLine();
      continue;
    }
    const size_t length = BufferLine();
    if (length > max_line_bytes_) {
      status_.Update(absl::InvalidArgumentError(
          absl::StrCat("the line is too long; the limit is ", Grouped(max_line_bytes_), " bytes")));
    }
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

void LineReader::DetectFormat() {
  BufferLine();
  status_.Update(CheckEncoding(buffer_));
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
