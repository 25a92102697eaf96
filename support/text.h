// Bytes as text for people and programs. Nothing from here can move a terminal's cursor, whatever the bytes are.
#ifndef TROUPE_SUPPORT_TEXT_H_
#define TROUPE_SUPPORT_TEXT_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/strings/string_view.h"
#include "absl/time/time.h"
#include "support/utf8.h"

namespace troupe {

// Abseil's functions do not take the standard's views.
inline absl::string_view Absl(std::string_view text) { return {text.data(), text.size()}; }

// Bytes as text: printable UTF-8 stays as it is; the rest becomes \n \t \r \\ \xHH, which the tokeniser reads back.
std::string Escaped(std::string_view bytes);
// Returns the same in double quotes, with \" inside. Above `max_bytes` the text is cut, and its size in bytes follows.
std::string Quoted(std::string_view bytes, size_t max_bytes = SIZE_MAX);
// Escapes what a terminal would act on, but leaves backslashes: for text that its sender has escaped.
std::string Harmless(std::string_view text);
// The same for JSON from protobuf, which stays valid.
std::string HarmlessJson(const std::string& json);
// Returns a word that the tokeniser reads as `bytes`, in quotes only where they are needed. A shell into which it is
// pasted runs no part of it.
std::string AsWord(std::string_view bytes);

// The number of columns that printable text takes on a terminal.
size_t DisplayWidth(std::string_view text);

// Writes 1204311 as "1,204,311".
std::string Grouped(uint64_t number);
// Writes 48200000 as "48.2 MB".
std::string SizeText(uint64_t bytes);
// Writes a duration as "2 h 14 min" or "41 s".
std::string DurationText(absl::Duration duration);
// Writes 1 as "1 node", and 2 as "2 nodes".
std::string Counted(uint64_t number, std::string_view one, std::string_view many);

// One JSON object on one line, its members in the order of the calls.
class JsonObject {
 public:
  // The member is called "name", or "name_base64" when the bytes are not UTF-8.
  JsonObject& Bytes(std::string_view name, std::string_view bytes);
  JsonObject& Text(std::string_view name, std::string_view text);
  // The id is written as a string: a JSON number loses digits above 2^53.
  JsonObject& Id(std::string_view name, uint64_t id);
  JsonObject& Number(std::string_view name, uint64_t number);
  JsonObject& Bool(std::string_view name, bool value);
  JsonObject& Null(std::string_view name);
  // `json` is JSON already.
  JsonObject& Raw(std::string_view name, std::string_view json);

  std::string ToString() const;

 private:
  std::string members_;
};

std::string JsonString(std::string_view utf8);
std::string JsonArray(const std::vector<std::string>& json_items);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_TEXT_H_
