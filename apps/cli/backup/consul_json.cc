#include "apps/cli/backup/consul_json.h"

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_fields.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxShownConsulBytes = 60;
constexpr char kConsulCommand[] = "; --format=consul reads the output of: consul kv export";

// `scope` is the partition and namespace of the entries so far.
absl::StatusOr<ImportRecord> ParseConsulEntry(const JsonField& entry, std::optional<std::string>& scope) {
  if (entry.type != JsonType::kObject) {
    return absl::InvalidArgumentError(absl::StrCat("expected an object, found ", JsonTypeName(entry.type)));
  }
  std::map<std::string, const JsonField*> fields = {
      {"key", nullptr},       {"value", nullptr},       {"flags", nullptr},
      {"namespace", nullptr}, {"partition", nullptr},   {"session", nullptr},
      {"lockindex", nullptr}, {"createindex", nullptr}, {"modifyindex", nullptr}};
  for (const JsonField& field : entry.children) {
    const auto known = fields.find(absl::AsciiStrToLower(field.name));
    if (known != fields.end() && std::exchange(known->second, &field) == nullptr) continue;
    return absl::InvalidArgumentError(Quoted(field.name, kMaxShownConsulBytes) +
                                      (known == fields.end() ? " is not a field of Consul" : " is given twice"));
  }
  const auto text_of = [&](const char* name) { return fields[name] == nullptr ? "" : fields[name]->text; };
  ImportRecord record;
  record.key = text_of("key");
  if (record.key.empty() || fields["key"]->type != JsonType::kString) {
    return absl::InvalidArgumentError(R"("key" is missing, empty or not a string)");
  }
  const auto malformed = [&](const char* why) {
    return absl::InvalidArgumentError(absl::StrCat("key ", Quoted(record.key, kMaxShownConsulBytes), ": ", why));
  };
  const JsonField* const value = fields["value"];
  if (value == nullptr) return malformed(R"("value" is missing)");
  if (value->type != JsonType::kNull && !DecodePaddedBase64(*value, record.value)) {
    return malformed(R"("value" is not valid base64)");
  }
  const std::string own_scope = text_of("partition") + "/" + text_of("namespace");
  if (std::exchange(scope, own_scope).value_or(own_scope) != own_scope) {
    return malformed("it is in another namespace or partition, whose keys could overwrite these; export one at a time");
  }
  if (text_of("flags").find_first_not_of('0') != std::string::npos) record.unknown_fields.emplace_back("flags");
  record.leased = !text_of("session").empty();
  return record;
}

}  // namespace

absl::Status ReadConsulJson(std::istream& in, const std::function<absl::Status(ImportRecord)>& take) {
  std::optional<std::string> scope;
  const auto parse = [&scope](const JsonField& entry) { return ParseConsulEntry(entry, scope); };
  return ReadImportArray(in, {.name = "", .parse = parse, .remedy = kConsulCommand}, take).status();
}

bool LooksLikeConsulJson(std::string_view start) {
  std::string compact = absl::AsciiStrToLower(Absl(start.substr(0, 1000)));
  std::erase_if(compact, absl::ascii_isspace);
  return compact.starts_with("[{") && absl::StrContains(compact, R"("flags":)");
}

}  // namespace troupe
