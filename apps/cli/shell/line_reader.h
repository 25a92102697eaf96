// Reads the lines of a script, an import file or a manifest in bounded memory.
#ifndef TROUPE_APPS_CLI_SHELL_LINE_READER_H_
#define TROUPE_APPS_CLI_SHELL_LINE_READER_H_

#include <cstddef>
#include <cstdint>
#include <istream>
#include <string>
#include <string_view>

#include "absl/status/status.h"

namespace troupe {

// Lines end in LF or CRLF, or in CR if there is no LF where the first line could end. A UTF-8 byte order mark is
// dropped from every line, since files get concatenated. The reader never waits for input past an LF, so a program can
// feed it line by line through a pipe.
class LineReader {
 public:
  // The lines before `first_line` are skipped, however long they are.
  LineReader(std::istream& in, size_t max_line_bytes, uint64_t first_line = 1)
      : in_(in), max_line_bytes_(max_line_bytes), first_line_(first_line) {}

  // Reads a line without its ending. Returns false at the end of the input and after an error.
  bool Next(std::string& line);

  // The number of the last line read, or of the line with the error; counted from 1.
  uint64_t line_number() const { return line_number_; }
  // Not OK after a read error, or at a line that is too long or is not UTF-8 text.
  const absl::Status& status() const { return status_; }
  // What has been read beyond the last line, such as the start of one that is too long.
  std::string_view buffered() const { return std::string_view(buffer_).substr(begin_); }

 private:
  // Appends the input that is available to the buffer, waiting for one byte at most. Returns whether there was any.
  bool Fill();
  // Returns the length of the next line. For a line that is too long it may return any length above the limit.
  size_t BufferLine();
  void DetectLineEnding();
  void DiscardLine();

  std::istream& in_;
  const size_t max_line_bytes_;
  const uint64_t first_line_;
  std::string buffer_;
  size_t begin_ = 0;  // where the next line starts in the buffer
  char terminator_ = '\n';
  uint64_t line_number_ = 0;
  absl::Status status_;
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_LINE_READER_H_
