#include "server/config/config_file.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "server/config/config_limits.h"
#include "support/encoding.h"
#include "support/text.h"

#define TOML_EXCEPTIONS 0
#include <toml++/toml.h>

namespace troupe {
namespace {

template <typename... Parts>
absl::Status Invalid(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

const char* TypeName(const toml::node& node) {
  if (node.is_table()) return "a table";
  if (node.is_array()) return "an array";
  if (node.is_integer()) return "an integer";
  if (node.is_floating_point()) return "a number";
  return node.is_boolean() ? "a boolean" : "a date or time";
}

absl::StatusOr<std::string> ValueOf(std::string_view key, const toml::node& node) {
  if (node.is_string()) return node.as_string()->get();
  const bool is_switch = key == "storage" || key == "pin-threads" || key == "etcd-client-cert-auth";
  if (is_switch && node.is_boolean()) return node.as_boolean()->get() ? "on" : "off";
  if (key == "replicas" || key == "shards" || key == "bootstrap-expect" || key == "threads") {
    if (node.is_integer()) return absl::StrCat(node.as_integer()->get());
    return Invalid("must be an integer, not ", node.is_floating_point() ? "a float" : TypeName(node));
  }
  if (key == "trace-sample-ratio") {
    if (node.is_number()) return absl::StrCat(node.value_or(-1.0));
    return Invalid("must be a number, not ", TypeName(node));
  }
  const bool is_list = key == "join" || key == "websocket-origins";
  if (!is_list || !node.is_array()) return Invalid("must be a string, not ", TypeName(node));
  std::vector<std::string> items;
  for (const toml::node& item : *node.as_array()) {
    if (!item.is_string()) return Invalid("must contain only strings, not ", TypeName(item));
    items.push_back(item.as_string()->get());
  }
  return absl::StrJoin(items, ",");
}

absl::Status CheckBeforeParsing(const std::string& file, std::string_view text) {
  size_t number = 0;
  for (const absl::string_view line : absl::StrSplit(Absl(text), '\n')) {
    ++number;
    const absl::Status encoding = CheckEncoding({line.data(), line.size()});
    if (!encoding.ok()) return Invalid(file, ":", number, ": ", encoding.message());
  }
  if (text.find('\r') != std::string_view::npos && text.find('\n') == std::string_view::npos) {
    return Invalid(file, ": has CR line endings; save it with LF or CRLF");
  }
  if (const std::optional<size_t> line = FindTooDeepLine(text)) {
    return Invalid(file, ":", *line, ": nested too deeply; the depth limit is ", kMaxConfigDepth,
                   ", and all settings are top-level keys");
  }
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<std::vector<ConfigEntry>> ParseConfigFile(std::string_view path, std::string_view text) {
  const std::string file = Escaped(path);
  if (absl::Status status = CheckBeforeParsing(file, text); !status.ok()) return status;
  const auto location = [&file](const toml::source_region& region) {
    return absl::StrCat(file, ":", region.begin.line, ":", region.begin.column);
  };
  const toml::parse_result parsed = toml::parse(text);
  if (!parsed) {
    return Invalid(location(parsed.error().source()), ": ", Harmless(parsed.error().description()),
                   "; the file must be TOML in UTF-8, with lines such as: name = \"n1\"");
  }
  std::vector<ConfigEntry> entries;
  for (const auto& [key, node] : parsed.table()) {
    entries.push_back({.key = std::string(key.str()),
                       .value = ValueOf(key.str(), node),
                       .line = key.source().begin.line,
                       .key_location = location(key.source()),
                       .value_location = location(node.source())});
  }
  std::ranges::sort(entries, {}, &ConfigEntry::line);
  return entries;
}

// JsonString writes only escapes that TOML has too.
std::string QuoteToml(std::string_view text) { return IsUtf8(text) ? JsonString(text) : Quoted(text); }

}  // namespace troupe
