#include "apps/cli/shell/key_reader.h"

#include <poll.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cwchar>
#include <string_view>
#include <utility>

namespace troupe {
namespace {

constexpr int kEscape = 0x1b;
constexpr size_t kMaxParameterBytes = 32;
constexpr size_t kMaxPasteBytes = 16 << 20;
// A paste whose end mark is lost must not block the keyboard.
constexpr int kPasteSilenceMs = 5000;
constexpr std::string_view kPasteEnd = "\x1b[201~";

constexpr wchar_t Control(char letter) { return static_cast<wchar_t>(letter & 0x1f); }

bool IsLineEnd(int byte) { return byte == '\r' || byte == '\n'; }

// For the sequences of xterm, screen, rxvt and the Linux console.
std::wstring KeysOfSequence(std::string_view parameters, int last, bool alt) {
  const bool modified = alt || (!parameters.empty() && parameters != "1");
  const std::string_view number = last == '~' ? parameters.substr(0, parameters.find(';')) : "";
  if (last == 'c' || (last == 'C' && modified)) return {Control('X'), L'f'};
  if (last == 'd' || (last == 'D' && modified)) return {Control('X'), L'b'};
  if (last == 'A') return {Control('P')};
  if (last == 'B') return {Control('N')};
  if (last == 'C') return {Control('F')};
  if (last == 'D') return {Control('B')};
  if (last == 'H' || number == "1" || number == "7") return {Control('A')};
  if (last == 'F' || number == "4" || number == "8") return {Control('E')};
  if (number == "3") return {Control('X'), L'd'};
  return {};
}

}  // namespace

Keystroke KeyReader::Next() {
  const bool pasted = !pasted_.empty();
  const int byte = ReadByte();
  if (byte < 0) return {Keystroke::Kind::kEnd};
  if (IsLineEnd(byte)) {
    // CRLF is one line end. The terminal's driver may have swapped the two.
    if (!pasted_.empty() && IsLineEnd(pasted_.front()) && pasted_.front() != byte) pasted_.pop_front();
    return {Keystroke::Kind::kKeys, L"\n"};
  }
  if (pasted && byte == 0) return {Keystroke::Kind::kInvalid};
  if (!pasted && byte == kEscape) return ReadEscape();
  // Where a paste is not marked, its tabs differ from the key in that more input has arrived with them.
  const bool is_text = pasted || byte >= 0x80 || (byte == '\t' && HasInput(/*timeout_ms=*/0));
  if (!is_text && byte == Control('V')) return ReadCharacter(ReadByte(), Keystroke::Kind::kText);
  return ReadCharacter(byte, is_text ? Keystroke::Kind::kText : Keystroke::Kind::kKeys);
}

bool KeyReader::HasInput(int timeout_ms) const {
  pollfd input{.fd = fd_, .events = POLLIN, .revents = 0};
  while (true) {
    const int ready = poll(&input, 1, timeout_ms);
    if (ready >= 0 || errno != EINTR) return ready > 0;
  }
}

int KeyReader::ReadByte(int timeout_ms) {
  if (unread_ >= 0) return std::exchange(unread_, -1);
  unsigned char byte = 0;
  if (!pasted_.empty()) {
    byte = static_cast<unsigned char>(pasted_.front());
    pasted_.pop_front();
    return byte;
  }
  while (HasInput(timeout_ms)) {
    const ssize_t count = read(fd_, &byte, 1);
    if (count == 1) return byte;
    if (count == 0 || (errno != EINTR && errno != EAGAIN)) break;
  }
  return -1;
}

Keystroke KeyReader::ReadCharacter(int byte, Keystroke::Kind kind) {
  constexpr auto kIncomplete = static_cast<size_t>(-2);
  std::mbstate_t state{};
  for (; byte >= 0; byte = ReadByte()) {
    const auto next = static_cast<char>(byte);
    wchar_t character = 0;
    const size_t size = std::mbrtowc(&character, &next, 1, &state);
    if (size <= 1) return {kind, {character}};
    if (size == kIncomplete) continue;
    if (byte < 0x80) unread_ = byte;
    return {Keystroke::Kind::kInvalid};
  }
  return {Keystroke::Kind::kEnd};
}

Keystroke KeyReader::ReadEscape() {
  int byte = ReadByte();
  const bool alt = byte == kEscape;
  while (byte == kEscape) byte = ReadByte();
  if (byte != '[' && byte != 'O') {
    Keystroke meta = ReadCharacter(byte, Keystroke::Kind::kKeys);
    if (byte < 0x80) meta.keys.insert(meta.keys.begin(), wchar_t{kEscape});
    return meta;
  }
  std::string parameters;
  // rxvt ends some keys with $, where ECMA-48 would continue.
  for (byte = ReadByte(); byte >= ' ' && byte < '@' && byte != '$'; byte = ReadByte()) {
    if (parameters.size() < kMaxParameterBytes) parameters += static_cast<char>(byte);
  }
  if (byte < ' ' || byte > '~') unread_ = byte;
  if (byte == '[') ReadByte();  // F1 to F5 on the Linux console
  if (byte == '~' && parameters == "200") return ReadPaste();
  return {Keystroke::Kind::kKeys, KeysOfSequence(parameters, byte, alt)};
}

// All of it is read now. While its first line runs, the terminal's driver would edit and truncate the others.
Keystroke KeyReader::ReadPaste() {
  std::string text;
  bool too_large = false;
  while (!text.ends_with(kPasteEnd)) {
    const int byte = ReadByte(kPasteSilenceMs);
    if (byte < 0) break;
    text += static_cast<char>(byte);
    if (text.size() <= kMaxPasteBytes) continue;
    too_large = true;
    text.erase(0, text.size() - kPasteEnd.size());
  }
  if (too_large) return {Keystroke::Kind::kInvalid};
  if (text.ends_with(kPasteEnd)) text.resize(text.size() - kPasteEnd.size());
  pasted_.assign(text.begin(), text.end());
  return {};
}

}  // namespace troupe
