#ifndef TROUPE_APPS_CLI_SHELL_LINE_EDITOR_H_
#define TROUPE_APPS_CLI_SHELL_LINE_EDITOR_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

// The words that Tab offers.
struct Completion {
  // Whole words that may replace the text from `begin` to the cursor. If there is only one, the editor takes it and
  // puts a space behind it.
  std::vector<std::string> words;
  size_t begin = 0;
  // A line to show besides the words; empty when there is none.
  std::string hint;
  // Whether the only word is just a beginning, so that no space follows it.
  bool open_ended = false;
  // Whether other words may match that begin differently, so that these are only shown.
  bool partial = false;
  // Whether the cursor is inside quotes, where a tab that completes nothing is text.
  bool in_quotes = false;
};

// Reads lines from a user at a terminal. An editor is for one thread.
class LineEditor {
 public:
  enum class Outcome { kLine, kCleared, kEnd };
  // A completer gets the part of the current line that stands before the cursor.
  using Completer = std::function<Completion(std::string_view before_cursor)>;

  virtual ~LineEditor() = default;

  virtual void set_completer(Completer completer) = 0;
  // Waits for a line, and gives it without its end. Returns kCleared after Ctrl-C or input that is not text, and kEnd
  // after Ctrl-D or when the terminal is gone.
  virtual Outcome Read(const std::string& prompt, std::string& line) = 0;
  // Like Read, for the answer to a question. The rest of a paste was written before the question was asked, so it is
  // not taken for the answer, and waits for the next Read.
  virtual Outcome ReadAnswer(const std::string& prompt, std::string& line) { return Read(prompt, line); }
  // Drops the lines of a paste that have not been read yet.
  virtual void DiscardPaste() {}
  // Adds a line to the history that the user can go back through, and appends it to the history file.
  virtual void Remember(const std::string& line) = 0;
};

// An editor made of libedit, on standard input. Keeps the last 1,000 lines in `history_file`, which only its owner may
// read; keeps none when the name is empty, or the file is not a regular one or cannot be written.
std::unique_ptr<LineEditor> NewLibeditEditor(std::string history_file);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_LINE_EDITOR_H_
