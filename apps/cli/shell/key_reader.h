// Reads a terminal for the line editor, and tells text from the keys that edit it. libedit alone takes a pasted tab for
// a key, inserts the tail of an escape sequence that $TERM does not list, and drops bytes that it cannot decode.
#ifndef TROUPE_APPS_CLI_SHELL_KEY_READER_H_
#define TROUPE_APPS_CLI_SHELL_KEY_READER_H_

#include <deque>
#include <string>
#include <utility>

namespace troupe {

struct Keystroke {
  enum class Kind {
    kKeys,     // `keys` are in the notation of emacs; there are none for a special key without a function
    kText,     // `keys` is one character to insert, although it may be a control character
    kInvalid,  // input that a line cannot hold: not UTF-8, a pasted NUL, or too large a paste
    kEnd,
  };
  Kind kind = Kind::kKeys;
  std::wstring keys = {};
};

// Needs a UTF-8 locale. It reads ahead only within a paste, so other input is left for the commands that read it.
class KeyReader {
 public:
  // While this mode is on, a terminal marks where a paste begins and ends.
  static constexpr char kBracketedPasteOn[] = "\x1b[?2004h";
  static constexpr char kBracketedPasteOff[] = "\x1b[?2004l";

  explicit KeyReader(int fd) : fd_(fd) {}

  // Waits for a key. Delete becomes ^Xd, and the arrows that move by words become ^Xb and ^Xf.
  Keystroke Next();
  void DiscardPaste() { pasted_.clear(); }
  // Replaces the unread rest of a paste, and returns the previous one.
  std::deque<char> ExchangePaste(std::deque<char> paste) { return std::exchange(pasted_, std::move(paste)); }

 private:
  bool HasInput(int timeout_ms) const;
  // Returns -1 at the end of the input, or after the timeout.
  int ReadByte(int timeout_ms = -1);
  Keystroke ReadCharacter(int byte, Keystroke::Kind kind);
  Keystroke ReadEscape();
  Keystroke ReadPaste();

  const int fd_;
  std::deque<char> pasted_;
  int unread_ = -1;  // a byte that has cut a character or an escape sequence short
};

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_SHELL_KEY_READER_H_
