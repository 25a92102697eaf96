#include "durable/workflows/json_slices.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/ascii.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

std::string_view TrimJson(std::string_view json) {
  const absl::string_view trimmed = absl::StripAsciiWhitespace(Absl(json));
  return {trimmed.data(), trimmed.size()};
}

// Splits `text` at each `separator` that is outside all strings and brackets. No part may be empty.
std::optional<std::vector<std::string_view>> SplitOutsideBrackets(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  size_t begin = 0;
  int depth = 0;
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (in_string) {
      if (c == '\\') ++i;
      in_string = c != '"';
    } else if (c == '"') {
      in_string = true;
    } else if (c == '{' || c == '[') {
      ++depth;
    } else if (c == '}' || c == ']') {
      if (--depth < 0) return std::nullopt;
    } else if (c == separator && depth == 0) {
      parts.push_back(TrimJson(text.substr(begin, i - begin)));
      begin = i + 1;
    }
  }
  if (in_string || depth != 0) return std::nullopt;
  parts.push_back(TrimJson(text.substr(begin)));
  for (const std::string_view part : parts) {
    if (part.empty()) return std::nullopt;
  }
  return parts;
}

std::optional<std::vector<std::string_view>> ItemsBetween(char open, char close, std::string_view json) {
  json = TrimJson(json);
  if (!json.starts_with(open) || !json.ends_with(close)) return std::nullopt;
  const std::string_view inside = TrimJson(json.substr(1, json.size() - 2));
  if (inside.empty()) return std::vector<std::string_view>();
  return SplitOutsideBrackets(inside, ',');
}

}  // namespace

std::optional<JsonMembers> SliceJsonObject(std::string_view json) {
  const auto items = ItemsBetween('{', '}', json);
  if (!items.has_value()) return std::nullopt;
  JsonMembers members;
  for (const std::string_view item : *items) {
    const auto name_and_value = SplitOutsideBrackets(item, ':');
    if (!name_and_value.has_value() || name_and_value->size() != 2) return std::nullopt;
    std::optional<std::string> name = DecodeJsonString(name_and_value->front());
    if (!name.has_value()) return std::nullopt;
    members[*std::move(name)] = name_and_value->back();
  }
  return members;
}

std::optional<std::vector<std::string_view>> SliceJsonArray(std::string_view json) {
  return ItemsBetween('[', ']', json);
}

std::optional<std::string> DecodeJsonString(std::string_view json) {
  if (json.size() < 2 || !json.starts_with('"') || !json.ends_with('"')) return std::nullopt;
  const std::string_view inside = json.substr(1, json.size() - 2);
  // A long run has thousands of names without an escape, and the library is slow to start.
  if (inside.find('\\') == std::string_view::npos) return std::string(inside);
  const nlohmann::json parsed = nlohmann::json::parse(json, /*cb=*/nullptr, /*allow_exceptions=*/false);
  // The library rejects half a surrogate pair, which JavaScript writes for a string that was cut. It stays escaped.
  return parsed.is_string() ? parsed.get<std::string>() : std::string(inside);
}

}  // namespace troupe::durable
