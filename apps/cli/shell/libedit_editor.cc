#include <fcntl.h>
#include <histedit.h>
#include <langinfo.h>
#include <locale.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <cstdlib>
#include <cwctype>
#include <deque>
#include <filesystem>
#include <system_error>
#include <utility>

#include "apps/cli/shell/key_reader.h"
#include "apps/cli/shell/line_editor.h"
#include "support/utf8.h"

namespace troupe {
namespace {

constexpr int kHistoryLines = 1000;

// libedit drops what the locale cannot decode, and the C locale can decode ASCII only.
void UseUtf8() {
  if (setlocale(LC_CTYPE, "") != nullptr && std::string_view(nl_langinfo(CODESET)) == "UTF-8") return;
  setlocale(LC_CTYPE, "C.UTF-8");
}

bool IsRegularFile(const std::string& path) {
  std::error_code error;
  return std::filesystem::is_regular_file(path, error);
}

// Writes `lines` to the history file, which is opened with `mode`: O_APPEND or O_TRUNC. A failure costs only the
// history.
void SaveHistory(History* lines, const std::string& path, int mode) {
  // Users link the file to a device such as /dev/null, whose permissions are not ours to change.
  if (std::error_code error; std::filesystem::exists(path, error) && !IsRegularFile(path)) return;
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | mode, 0600);
  if (fd < 0) return;
  // A file from before may be open to other users.
  FILE* const file = fchmod(fd, 0600) == 0 ? fdopen(fd, "a") : nullptr;
  if (file == nullptr) {
    close(fd);
    return;
  }
  // libedit writes the file's header only at position 0.
  std::fseek(file, 0, SEEK_END);
  HistEvent event;
  history(lines, &event, H_SAVE_FP, file);
  std::fclose(file);
}

std::string CommonBeginning(const std::vector<std::string>& words) {
  std::string common = words[0];
  for (const std::string& word : words) {
    const auto differs = std::mismatch(common.begin(), common.end(), word.begin(), word.end());
    common.erase(differs.first, common.end());
  }
  return std::string(Utf8Prefix(words[0], common.size()));
}

class LibeditEditor final : public LineEditor {
 public:
  explicit LibeditEditor(std::string history_file) : history_file_(std::move(history_file)) {
    UseUtf8();
    // Prompts are not data, so they do not go into a file or pipe.
    screen_ = isatty(STDOUT_FILENO) ? stdout : stderr;
    editor_ = el_init("troupe", stdin, screen_, stderr);
    history_ = history_init();
    HistEvent event;
    history(history_, &event, H_SETSIZE, kHistoryLines);
    history(history_, &event, H_SETUNIQUE, 1);
    if (IsRegularFile(history_file_)) {
      // Prompts only append, so the file is trimmed here. Lines after a damaged header would never be loaded.
      const int lines = history(history_, &event, H_LOAD, history_file_.c_str());
      if (lines < 0 || lines > kHistoryLines) SaveHistory(history_, history_file_, O_TRUNC);
    }
    el_set(editor_, EL_CLIENTDATA, this);
    el_set(editor_, EL_EDITOR, "emacs");
    el_set(editor_, EL_HIST, history, history_);
    el_set(editor_, EL_PROMPT, &LibeditEditor::Prompt);
    // While a line is edited Ctrl-C is a key and not a signal. Ctrl-Z becomes a key with it, and has to be made a
    // signal again. Flow control would swallow a pasted Ctrl-S.
    el_set(editor_, EL_SETTY, "-d", "-isig", "-ixon", nullptr);
    el_set(editor_, EL_ADDFN, "troupe-complete", "complete the word", &LibeditEditor::OnTab);
    el_set(editor_, EL_ADDFN, "troupe-clear", "give the line up", &LibeditEditor::OnCtrlC);
    el_set(editor_, EL_ADDFN, "troupe-stop", "stop the program", &LibeditEditor::OnCtrlZ);
    el_set(editor_, EL_BIND, "^I", "troupe-complete", nullptr);
    el_set(editor_, EL_BIND, "^C", "troupe-clear", nullptr);
    el_set(editor_, EL_BIND, "^Z", "troupe-stop", nullptr);
    el_set(editor_, EL_BIND, "^R", "em-inc-search-prev", nullptr);
    el_set(editor_, EL_BIND, "^V", "ed-quoted-insert", nullptr);
    el_set(editor_, EL_BIND, "^Xb", "ed-prev-word", nullptr);
    el_set(editor_, EL_BIND, "^Xf", "em-next-word", nullptr);
    el_set(editor_, EL_BIND, "^Xd", "ed-delete-next-char", nullptr);
    // Otherwise libedit takes lines as the terminal's driver gives them.
    int edits = 0;
    edits_ = isatty(fileno(screen_)) && el_get(editor_, EL_EDITMODE, &edits) == 0 && edits != 0;
    if (edits_) {
      el_set(editor_, EL_GETCFN, &LibeditEditor::OnRead);
      const char* const terminal = std::getenv("TERM");
      marks_pastes_ = terminal != nullptr && std::string_view(terminal) != "dumb";
    }
    // libedit redraws when the window changes, and restores the terminal when the program is stopped.
    el_set(editor_, EL_SIGNAL, 1);
  }

  ~LibeditEditor() override {
    history_end(history_);
    el_end(editor_);
  }

  void set_completer(Completer completer) override { completer_ = std::move(completer); }

  Outcome Read(const std::string& prompt, std::string& line) override {
    prompt_ = prompt;
    cleared_ = invalid_ = false;
    int size = 0;
    // libedit would show the prompt first, and until then the terminal's driver would echo and edit what is pasted.
    if (edits_) el_set(editor_, EL_PREP_TERM, 1);
    MarkPastes(true);
    const char* const text = el_gets(editor_, &size);
    MarkPastes(false);
    if (cleared_) return Outcome::kCleared;
    if (text == nullptr || size <= 0) {
      std::fputc('\n', screen_);
      std::fflush(screen_);
      return Outcome::kEnd;
    }
    if (invalid_) {
      DiscardPaste();
      std::fputs("error: the input is not UTF-8 text, or is too long, so it was not run; use \\xHH or @FILE\n", stderr);
      return Outcome::kCleared;
    }
    line.assign(text, static_cast<size_t>(size));
    if (!line.empty() && line.back() == '\n') line.pop_back();
    return Outcome::kLine;
  }

  Outcome ReadAnswer(const std::string& prompt, std::string& line) override {
    std::deque<char> paste = reader_.ExchangePaste({});
    Completer completer = std::exchange(completer_, nullptr);
    const Outcome outcome = Read(prompt, line);
    completer_ = std::move(completer);
    reader_.ExchangePaste(std::move(paste));
    return outcome;
  }

  void DiscardPaste() override { reader_.DiscardPaste(); }

  void Remember(const std::string& line) override {
    HistEvent event;
    history(history_, &event, H_ENTER, line.c_str());
    if (history_file_.empty()) return;
    std::error_code error;
    const std::filesystem::path directory = std::filesystem::path(history_file_).parent_path();
    if (!std::filesystem::exists(directory, error)) {
      std::filesystem::create_directories(directory, error);
      std::filesystem::permissions(directory, std::filesystem::perms::owner_all, error);
    }
    // Other prompts write to the same file, so only this line is added.
    History* const added = history_init();
    history(added, &event, H_SETSIZE, 1);
    history(added, &event, H_ENTER, line.c_str());
    SaveHistory(added, history_file_, O_APPEND);
    history_end(added);
  }

 private:
  static LibeditEditor* Self(EditLine* editor) {
    void* self = nullptr;
    el_get(editor, EL_CLIENTDATA, &self);
    return static_cast<LibeditEditor*>(self);
  }

  static char* Prompt(EditLine* editor) { return Self(editor)->prompt_.data(); }

  void MarkPastes(bool on) {
    if (!marks_pastes_) return;
    std::fputs(on ? KeyReader::kBracketedPasteOn : KeyReader::kBracketedPasteOff, screen_);
    std::fflush(screen_);
  }

  static int OnRead(EditLine* editor, wchar_t* key) { return Self(editor)->ReadKey(*key) ? 1 : 0; }

  bool ReadKey(wchar_t& key) {
    using Kind = Keystroke::Kind;
    while (keys_.empty()) {
      Keystroke next = reader_.Next();
      if (next.kind == Kind::kEnd) return false;
      invalid_ |= next.kind == Kind::kInvalid;
      keys_ = std::move(next.keys);
      if (next.kind == Kind::kText && std::iswcntrl(static_cast<wint_t>(keys_[0]))) keys_.insert(0, L"\x16");  // ^V
    }
    // With another reader than its own, libedit notices only the first change of the window in each line.
    el_resize(editor_);
    key = keys_[0];
    keys_.erase(0, 1);
    return true;
  }

  static unsigned char OnCtrlC(EditLine* editor, int) {
    LibeditEditor* const self = Self(editor);
    self->cleared_ = true;
    std::fputs("^C\n", self->screen_);
    std::fflush(self->screen_);
    // This ends el_gets, whose result Read then ignores.
    return CC_EOF;
  }

  static unsigned char OnCtrlZ(EditLine* editor, int) {
    LibeditEditor* const self = Self(editor);
    self->MarkPastes(false);
    std::fputs("^Z\n", self->screen_);
    std::fflush(self->screen_);
    // libedit's handler would restore the terminal only once in a line, and may return before the process has stopped.
    el_set(editor, EL_PREP_TERM, 0);
    struct sigaction stop = {}, former = {};
    stop.sa_handler = SIG_DFL;
    sigaction(SIGTSTP, &stop, &former);
    kill(0, SIGTSTP);  // the whole job, as the terminal would
    sigaction(SIGTSTP, &former, nullptr);
    el_set(editor, EL_PREP_TERM, 1);
    self->MarkPastes(true);
    // The shell has used the screen meanwhile, so the whole line is drawn again.
    el_set(editor, EL_REFRESH);
    return CC_NORM;
  }

  static unsigned char OnTab(EditLine* editor, int) { return Self(editor)->Complete(); }

  unsigned char Complete() {
    if (!completer_) return CC_ERROR;
    const LineInfo* const info = el_line(editor_);
    const std::string before(info->buffer, info->cursor);
    const Completion completion = completer_(before);
    if (completion.in_quotes && completion.words.empty()) {
      el_insertstr(editor_, "\t");
      return CC_REFRESH;
    }
    unsigned char result = CC_ERROR;
    if (!completion.hint.empty() || completion.words.size() > 1) result = CC_REDISPLAY;
    if (!completion.hint.empty()) std::fprintf(screen_, "\n%s\n", completion.hint.c_str());
    if (completion.words.empty()) return result;

    const bool only = completion.words.size() == 1;
    const std::string word = CommonBeginning(completion.words) + (only && !completion.open_ended ? " " : "");
    const std::string typed = before.substr(completion.begin);
    if (!completion.partial && (word.size() > typed.size() || only)) {
      Replace(typed, word);
      return result == CC_REDISPLAY ? CC_REDISPLAY : CC_REFRESH;
    }
    std::fputc('\n', screen_);
    for (const std::string& choice : completion.words) std::fprintf(screen_, "%s  ", choice.c_str());
    std::fputs(completion.partial ? "...\n" : "\n", screen_);
    return CC_REDISPLAY;
  }

  // Replaces `typed`, the text before the cursor, by `word`.
  void Replace(std::string_view typed, std::string_view word) {
    const size_t common = word.substr(0, typed.size()) == typed ? typed.size() : 0;
    typed.remove_prefix(common);
    // libedit counts in characters here, not in bytes.
    el_deletestr(editor_, static_cast<int>(Utf8Length(typed)));
    el_insertstr(editor_, std::string(word.substr(common)).c_str());
  }

  const std::string history_file_;
  FILE* screen_ = nullptr;
  EditLine* editor_ = nullptr;
  History* history_ = nullptr;
  Completer completer_;
  std::string prompt_;
  // Whether Ctrl-C ended the line being read.
  bool cleared_ = false;
  bool invalid_ = false;  // the line being read has lost some of its input
  bool edits_ = false;    // whether libedit edits the lines, and not the terminal's driver
  bool marks_pastes_ = false;
  KeyReader reader_{STDIN_FILENO};
  std::wstring keys_;  // what libedit has yet to read of the last keystroke
};

}  // namespace

std::unique_ptr<LineEditor> NewLibeditEditor(std::string history_file) {
  return std::make_unique<LibeditEditor>(std::move(history_file));
}

}  // namespace troupe
