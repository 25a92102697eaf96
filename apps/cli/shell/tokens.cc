#include "apps/cli/shell/tokens.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_fields.h"
#include "support/text.h"

namespace troupe {
namespace {

absl::Status TooLong(size_t limit, const char* unit) {
  return absl::InvalidArgumentError(absl::StrCat("the line is too long; the limit is ", Grouped(limit), " ", unit));
}

// Whether `rest` begins with \xHH for a byte that is not printable, as listings show it.
bool BeginsWithBinaryByte(std::string_view rest) {
  unsigned byte = 0;
  if (!rest.starts_with("\\x") || rest.size() < 4) return false;
  return std::from_chars(rest.data() + 2, rest.data() + 4, byte, 16).ptr == rest.data() + 4 &&
         !absl::ascii_isprint(static_cast<unsigned char>(byte));
}

// Whether the backslash that begins `rest` is the first of C:\, .\, ..\, %NAME%\ or \\host. `before` is the word so
// far.
bool BeginsWindowsPath(std::string_view before, std::string_view rest) {
  if (BeginsWithBinaryByte(rest)) return false;
  if (before.size() > 2 && before.front() == '%' && before.back() == '%') return true;
  // The path may follow NAME= or @, or another path. No more than its first three bytes matter.
  before.remove_prefix(before.size() - std::min<size_t>(before.size(), 3));
  before.remove_prefix(before.find_last_of("=@,;") + 1);
  if (before.empty()) return rest.size() > 2 && rest[1] == '\\' && absl::ascii_isalnum(rest[2]);
  if (before == "." || before == "..") return true;
  if (before.size() != 2 || before[1] != ':') return false;
  return absl::ascii_isupper(before[0]) || (absl::ascii_islower(before[0]) && !rest.starts_with("\\x"));
}

class Scanner {
 public:
  Scanner(std::string_view text, Semicolon semicolon) : text_(text), semicolon_(semicolon) {}

  absl::Status Scan() {
    if (text_.size() > kMaxCommandBytes) return TooLong(kMaxCommandBytes, "bytes");
    while (position_ < text_.size()) {
      const char c = text_[position_];
      absl::Status status;
      if (c == '\\') {
        status = Escape();
      } else if (quote_.has_value()) {
        status = InsideQuote(c);
      } else if (c == '"' || c == '\'') {
        status = OpenQuote(c);
      } else if (const size_t size = JsonSize(); size > 0) {
        Begin(/*literal=*/true);
        word_.text += text_.substr(position_, size);
        position_ += size;
      } else if (BeginsJsonOverSeveralLines()) {
        status = Mistake("this looks like the first line of JSON; put the value on one line, or in quotes");
      } else {
        Bare(c);
      }
      if (!status.ok()) return status;
      if (words_ > kMaxCommandWords) return TooLong(kMaxCommandWords, "words");
    }
    if (!quote_.has_value()) return absl::OkStatus();
    return absl::OutOfRangeError(absl::StrCat("column ", Column(quote_begin_), ": the quote is never closed"));
  }

  std::vector<Statement> Finish() {
    EndStatement();
    return std::move(statements_);
  }

  Typing Where() {
    Typing typing;
    typing.begin = in_word_ ? word_begin_ : text_.size();
    if (in_word_) typing.word = std::move(word_);
    typing.before = std::move(statement_);
    return typing;
  }

 private:
  size_t Column(size_t position) const { return 1 + Utf8Length(text_.substr(0, position)); }

  void Begin(bool literal) {
    if (in_word_) return;
    in_word_ = true;
    ++words_;
    word_begin_ = value_begin_ = position_;
    word_ = {"", literal};
    in_windows_path_ = false;
  }

  void EndWord() {
    if (in_word_) statement_.push_back(std::move(word_));
    in_word_ = false;
  }

  void EndStatement() {
    EndWord();
    if (!statement_.empty()) statements_.push_back(std::move(statement_));
    statement_.clear();
  }

  absl::Status Mistake(const char* text) const {
    return absl::InvalidArgumentError(absl::StrCat("column ", Column(position_), ": ", text));
  }

  absl::Status QuoteInsideWord() const {
    return Mistake(
        "a quote inside a word that is not valid JSON; put the whole word in quotes, as in \"it's\" or 'a=\"b\"', "
        "or write \\\" or \\'");
  }

  // A backslash at the end of the text continues the line.
  bool WordEndsAt(size_t position) const {
    const std::string_view rest = text_.substr(position);
    if (rest.empty() || rest == "\\") return true;
    return std::string_view(" \t\r\n").find(rest[0]) != std::string_view::npos ||
           (rest[0] == ';' && semicolon_ == Semicolon::kSeparates);
  }

  // What has been typed of this word, after any --flag=.
  std::string_view ValueSoFar() const { return in_word_ ? text_.substr(value_begin_, position_ - value_begin_) : ""; }

  // The size of the JSON object or array that begins here and ends the word, or 0. A key such as {tag}:a is not one.
  size_t JsonSize() {
    if ((text_[position_] != '{' && text_[position_] != '[') || position_ < json_read_until_) return 0;
    if (!ValueSoFar().empty()) return 0;
    const JsonPrefix json = MeasureJsonPrefix(text_.substr(position_));
    // The last byte of an error may begin the next word.
    json_read_until_ = position_ + json.size - 1;
    return json.valid && WordEndsAt(position_ + json.size) ? json.size : 0;
  }

  // A lone bracket that ends the line. Right after the command it is a key's prefix, as in `list {`.
  bool BeginsJsonOverSeveralLines() const {
    if ((text_[position_] != '{' && text_[position_] != '[') || in_word_ || statement_.size() < 2) return false;
    const size_t next = text_.find_first_not_of(" \t\r", position_ + 1);
    return next == std::string_view::npos || text_[next] == '\n';
  }

  absl::Status OpenQuote(char c) {
    if (!ValueSoFar().empty() && ValueSoFar() != "@") return QuoteInsideWord();
    Begin(/*literal=*/true);
    quote_ = c;
    quote_begin_ = position_++;
    return absl::OkStatus();
  }

  absl::Status InsideQuote(char c) {
    // These are how tools that quote for a shell write an apostrophe.
    for (const std::string_view apostrophe : {R"('\'')", R"('"'"')"}) {
      if (c != quote_ || !text_.substr(position_).starts_with(apostrophe)) continue;
      word_.text += c;
      position_ += apostrophe.size();
      return absl::OkStatus();
    }
    if (c != quote_) {
      word_.text += c;
    } else if (WordEndsAt(position_ + 1) || text_[position_ + 1] == '\\') {
      quote_.reset();
    } else {
      return QuoteInsideWord();
    }
    ++position_;
    return absl::OkStatus();
  }

  // After a command, #ff0000 is an argument.
  bool AtComment() const {
    if (text_[position_] != '#' || in_word_) return false;
    return statement_.empty() || position_ + 1 == text_.size() || absl::ascii_isspace(text_[position_ + 1]);
  }

  // A CR before a space is left over from a field of a CRLF file, as in `set $key $value --if-absent`. Ending the
  // command there would drop its condition.
  bool AtLineEnd() const {
    if (text_[position_] != '\r') return text_[position_] == '\n';
    return position_ + 1 < text_.size() && !absl::ascii_isspace(text_[position_ + 1]);
  }

  void Bare(char c) {
    if (AtLineEnd() || (c == ';' && semicolon_ == Semicolon::kSeparates)) {
      EndStatement();
    } else if (c == ' ' || c == '\t' || c == '\r') {
      EndWord();
    } else if (AtComment()) {
      while (position_ < text_.size() && !AtLineEnd()) ++position_;
      return;
    } else {
      Begin(/*literal=*/false);
      word_.text += c;
      if (c == '=' && value_begin_ == word_begin_ && text_[word_begin_] == '-') value_begin_ = position_ + 1;
    }
    ++position_;
  }

  absl::Status Escape() {
    Begin(/*literal=*/true);
    if (!quote_.has_value()) {
      const std::string_view rest = text_.substr(position_);
      const bool ends_word = rest.size() > 1 && WordEndsAt(position_ + 2);
      in_windows_path_ = in_windows_path_ || (!ends_word && BeginsWindowsPath(word_.text, rest));
      if (in_windows_path_ && !rest.starts_with(R"(\\)")) {
        return Mistake(R"(this looks like a Windows path, but a backslash starts an escape; write \\ for each )"
                       "backslash, or put the word in quotes if you mean the escape");
      }
    }
    if (position_ + 1 == text_.size()) {
      return absl::OutOfRangeError(absl::StrCat("column ", Column(position_), ": nothing follows the backslash"));
    }
    static constexpr std::string_view kLetters = "ntr0\\\"'";
    static constexpr std::string_view kBytes{"\n\t\r\0\\\"'", 7};
    const char letter = text_[position_ + 1];
    if (const size_t i = kLetters.find(letter); i != std::string_view::npos) {
      word_.text += kBytes[i];
      position_ += 2;
      return absl::OkStatus();
    }
    const std::string_view hex = text_.substr(position_ + 1, 3);
    if (letter == 'x' && hex.size() == 3 && absl::ascii_isxdigit(hex[1]) && absl::ascii_isxdigit(hex[2])) {
      word_.text += static_cast<char>(std::stoi(std::string(hex.substr(1)), nullptr, 16));
      position_ += 4;
      return absl::OkStatus();
    }
    return Mistake(R"(no such escape; the escapes are \n \t \r \0 \xHH \\ \" \')");
  }

  const std::string_view text_;
  const Semicolon semicolon_;
  size_t position_ = 0;
  size_t words_ = 0;
  std::vector<Statement> statements_;
  Statement statement_;
  Word word_;
  bool in_word_ = false;
  size_t word_begin_ = 0;
  size_t value_begin_ = 0;
  bool in_windows_path_ = false;
  // No JSON is looked for before this position, so that a line of brackets is not read once for each of them.
  size_t json_read_until_ = 0;
  // The kind of quote that is open.
  std::optional<char> quote_;
  size_t quote_begin_ = 0;
};

}  // namespace

absl::StatusOr<std::vector<Statement>> Tokenize(std::string_view text, Semicolon semicolon) {
  Scanner scanner(text, semicolon);
  const absl::Status status = scanner.Scan();
  if (!status.ok()) return status;
  return scanner.Finish();
}

Typing WhereTyping(std::string_view text) {
  Scanner scanner(text, Semicolon::kSeparates);
  // A user often stands inside an open quote. After any other error, no command is known, so nothing is completed.
  if (absl::IsInvalidArgument(scanner.Scan())) return {.before = {Word()}, .begin = text.size()};
  return scanner.Where();
}

}  // namespace troupe
