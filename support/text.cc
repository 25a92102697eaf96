#include "support/text.h"

#include <unistr.h>
#include <uniwidth.h>

#include <algorithm>
#include <iterator>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"

namespace troupe {
namespace {

struct Rune {
  char32_t code = 0;
  // The character's length in bytes; 0 when no valid character begins here.
  size_t size = 0;
};

// The character that `bytes`, which is not empty, begins with. Overlong forms and surrogates are no characters.
Rune FirstRune(std::string_view bytes) {
  ucs4_t code = 0;
  const int size = u8_mbtoucr(&code, reinterpret_cast<const uint8_t*>(bytes.data()), bytes.size());
  return size > 0 ? Rune{code, static_cast<size_t>(size)} : Rune{};
}

// Control characters, and those that turn the direction of the text around them.
bool IsUnprintable(char32_t code) {
  return code <= 0x1f || (code >= 0x7f && code <= 0x9f) || (code >= 0x2028 && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069) || (code >= 0xfff9 && code <= 0xfffb);
}

void AppendEscaped(std::string_view bytes, std::string_view also_escaped, std::string& text) {
  const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '\\' && c != '"'; };
  while (true) {
    // Most text is plain ASCII, which is copied a run at a time.
    const auto plain = static_cast<size_t>(std::ranges::find_if_not(bytes, is_plain) - bytes.begin());
    text += bytes.substr(0, plain);
    bytes.remove_prefix(plain);
    if (bytes.empty()) return;
    const Rune rune = FirstRune(bytes);
    const size_t size = std::max<size_t>(rune.size, 1);
    if (bytes[0] == '\n') {
      text += "\\n";
    } else if (bytes[0] == '\t') {
      text += "\\t";
    } else if (bytes[0] == '\r') {
      text += "\\r";
    } else if (rune.size == 0 || IsUnprintable(rune.code)) {
      for (const char c : bytes.substr(0, size)) absl::StrAppendFormat(&text, "\\x%02x", static_cast<unsigned char>(c));
    } else {
      if (also_escaped.find(bytes[0]) != std::string_view::npos) text += '\\';
      text += bytes.substr(0, size);
    }
    bytes.remove_prefix(size);
  }
}

}  // namespace

std::string Escaped(std::string_view bytes) {
  std::string text;
  AppendEscaped(bytes, "\\", text);
  return text;
}

std::string Quoted(std::string_view bytes, size_t max_bytes) {
  const std::string_view shown = Utf8Prefix(bytes, max_bytes);
  std::string text = "\"";
  AppendEscaped(shown, "\\\"", text);
  text += '"';
  if (shown.size() < bytes.size()) absl::StrAppend(&text, "… (", Grouped(bytes.size()), " bytes)");
  return text;
}

std::string Harmless(std::string_view text) {
  std::string harmless;
  AppendEscaped(text, "", harmless);
  return harmless;
}

// Harmless would write invalid JSON for these: whitespace between tokens, and what strings may contain unescaped.
std::string HarmlessJson(const std::string& json) {
  std::string text;
  for (std::string_view rest = json; !rest.empty();) {
    const Rune rune = FirstRune(rest);
    const size_t size = std::max<size_t>(rune.size, 1);
    if (rune.code == '\n' || rune.code == '\r' || rune.code == '\t') {
      text += ' ';
    } else if (rune.size != 0 && IsUnprintable(rune.code)) {
      absl::StrAppendFormat(&text, "\\u%04x", static_cast<uint32_t>(rune.code));
    } else {
      text += rest.substr(0, size);
    }
    rest.remove_prefix(size);
  }
  return Harmless(text);
}

std::string AsWord(std::string_view bytes) {
  const std::string escaped = Escaped(bytes);
  // A shell expands these even in double quotes.
  if (bytes.find_first_of("$`!") != std::string_view::npos) {
    return absl::StrCat("'", absl::StrReplaceAll(escaped, {{"'", R"('\'')"}}), "'");
  }
  const bool plain = !bytes.empty() && escaped == bytes &&
                     bytes.find_first_of(" ;\"'|&<>()") == std::string_view::npos &&
                     std::string_view("-@#").find(bytes[0]) == std::string_view::npos;
  return plain ? escaped : Quoted(bytes);
}

size_t DisplayWidth(std::string_view text) {
  return static_cast<size_t>(u8_width(reinterpret_cast<const uint8_t*>(text.data()), text.size(), "UTF-8"));
}

std::string Grouped(uint64_t number) {
  const std::string digits = absl::StrCat(number);
  std::string text;
  for (size_t i = 0; i < digits.size(); ++i) {
    if (i > 0 && (digits.size() - i) % 3 == 0) text += ',';
    text += digits[i];
  }
  return text;
}

std::string SizeText(uint64_t bytes) {
  if (bytes < 1000) return Counted(bytes, "byte", "bytes");
  const char* const units[] = {"kB", "MB", "GB", "TB", "PB", "EB"};
  double size = static_cast<double>(bytes) / 1000;
  size_t unit = 0;
  for (; size >= 999.95 && unit + 1 < std::size(units); ++unit) size /= 1000;
  return absl::StrFormat("%.1f %s", size, units[unit]);
}

std::string DurationText(absl::Duration duration) {
  const int64_t seconds = absl::ToInt64Seconds(duration);
  if (seconds < 60) return absl::StrCat(seconds, " s");
  if (seconds < 3600) return absl::StrCat(seconds / 60, " min ", seconds % 60, " s");
  if (seconds < 86400) return absl::StrCat(seconds / 3600, " h ", seconds / 60 % 60, " min");
  return absl::StrCat(seconds / 86400, " d ", seconds / 3600 % 24, " h");
}

std::string Counted(uint64_t number, std::string_view one, std::string_view many) {
  return absl::StrCat(Grouped(number), " ", Absl(number == 1 ? one : many));
}

JsonObject& JsonObject::Bytes(std::string_view name, std::string_view bytes) {
  if (IsUtf8(bytes)) return Text(name, bytes);
  return Text(absl::StrCat(Absl(name), "_base64"), absl::Base64Escape(Absl(bytes)));
}

JsonObject& JsonObject::Text(std::string_view name, std::string_view text) { return Raw(name, JsonString(text)); }

JsonObject& JsonObject::Id(std::string_view name, uint64_t id) { return Text(name, absl::StrCat(id)); }

JsonObject& JsonObject::Number(std::string_view name, uint64_t number) { return Raw(name, absl::StrCat(number)); }

JsonObject& JsonObject::Bool(std::string_view name, bool value) { return Raw(name, value ? "true" : "false"); }

JsonObject& JsonObject::Null(std::string_view name) { return Raw(name, "null"); }

JsonObject& JsonObject::Raw(std::string_view name, std::string_view json) {
  absl::StrAppend(&members_, members_.empty() ? "" : ",", JsonString(name), ":", Absl(json));
  return *this;
}

std::string JsonObject::ToString() const { return absl::StrCat("{", members_, "}"); }

std::string JsonString(std::string_view utf8) {
  std::string json = "\"";
  while (!utf8.empty()) {
    const Rune rune = FirstRune(utf8);
    const size_t size = std::max<size_t>(rune.size, 1);
    if (rune.size == 0) {
      json += "\\ufffd";
    } else if (rune.code == '"' || rune.code == '\\') {
      json += '\\';
      json += utf8[0];
    } else if (rune.code == '\n') {
      json += "\\n";
    } else if (rune.code == '\t') {
      json += "\\t";
    } else if (IsUnprintable(rune.code)) {
      absl::StrAppendFormat(&json, "\\u%04x", static_cast<uint32_t>(rune.code));
    } else {
      json += utf8.substr(0, size);
    }
    utf8.remove_prefix(size);
  }
  return json + '"';
}

std::string JsonArray(const std::vector<std::string>& json_items) {
  return absl::StrCat("[", absl::StrJoin(json_items, ","), "]");
}

}  // namespace troupe
