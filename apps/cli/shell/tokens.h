// Splits lines of commands into words, for the prompt, for scripts and for -c.
//
// Spaces and tabs separate words. A JSON object or array is one word, exactly as typed. "..." and '...' enclose a whole
// word, or what follows --flag= or @. A quote anywhere else is an error, since it may be meant as data. Outside JSON,
// \n \t \r \0 \xHH \\ \" \' stand for one byte; any other escape is an error, and in an unquoted Windows path all but
// \\ are. A # where a command would begin makes the rest of the line a comment, and so does a # that is a word of its
// own. Outside quotes, CR ends a line as LF does, unless a space follows.
#ifndef TROUPE_APPS_CLI_SHELL_TOKENS_H_
#define TROUPE_APPS_CLI_SHELL_TOKENS_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"

namespace troupe {

// Limits of one text. `cas` with the largest values fits even if each byte is written as \xHH.
inline constexpr size_t kMaxCommandBytes = 16 << 20;
inline constexpr size_t kMaxCommandWords = 250'000;

struct Word {
  std::string text;
  // The word is JSON or began with a quote or an escape, so it is never a flag, a file, or standard input.
  bool literal = false;

  bool operator==(const Word&) const = default;
};

// A command with its arguments; never empty.
using Statement = std::vector<Word>;

enum class Semicolon { kSeparates, kIsText };

// Errors: INVALID_ARGUMENT names the column, counted in characters from 1, or a limit. OUT_OF_RANGE says that the text
// ends inside a quote, or with a backslash, so that more text could still make it whole.
absl::StatusOr<std::vector<Statement>> Tokenize(std::string_view text, Semicolon semicolon);

// The place in the text where a user is typing.
struct Typing {
  // The words of the statement before the one being typed.
  Statement before;
  // The word so far, empty after a space; and where it begins in the text, its quote included.
  Word word;
  size_t begin = 0;
};

Typing WhereTyping(std::string_view text);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_TOKENS_H_
