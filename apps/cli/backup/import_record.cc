#include "apps/cli/backup/import_record.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_fields.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/validation.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxQuotedBytes = 60;

// The fields of a line by what they give: "key", "value", "ttl" or "lease".
using FieldsByRole = std::map<std::string_view, JsonField>;

template <typename... Parts>
absl::Status Malformed(const Parts&... parts) {
  return absl::InvalidArgumentError(absl::StrCat(parts...));
}

// Empty for other fields. The names in camel case are those of protobuf's JSON mapping.
std::string_view RoleOf(std::string_view name) {
  if (name == "key" || name == "key_base64" || name == "keyBase64") return "key";
  if (name == "value" || name == "value_base64" || name == "valueBase64") return "value";
  if (name == "ttl_ms" || name == "ttlMs") return "ttl";
  return name == "lease" ? "lease" : "";
}

// `list -o json` prints these fields, and the cluster assigns them anew.
bool IsMetadata(std::string_view name) { return name == "version" || name == "shard" || name == "revision"; }

// Adds a remedy to a parser's error, where the line shows what kind of file this is.
absl::Status WithRemedy(const absl::Status& error, std::string_view line) {
  const absl::string_view text = absl::StripAsciiWhitespace(Absl(line));
  const char* remedy = "";
  if (absl::StartsWith(text, "[")) {
    remedy = "; import reads one object per line: convert the file with jq -c '.[]'";
  } else if (text == "{" || absl::StrContains(text, "}\r") || absl::StrContains(text, "}{")) {
    remedy = "; import reads one object per line: convert the file with jq -c .";
  } else if (!absl::StartsWith(text, "{")) {
    remedy = R"(; a line looks like {"key":"k","value":"v"})";
  }
  return Malformed(error.message(), remedy);
}

// An entry that jq has cut out of another store's export has our names, but base64 in them.
absl::Status CheckNotForeign(const std::vector<JsonField>& fields) {
  const auto value = std::ranges::find(fields, "value", &JsonField::name);
  for (const JsonField& field : fields) {
    const bool consul = field.name == "flags" && field.type == JsonType::kNumber;
    if (!consul && field.name != "mod_revision" && field.name != "modRevision") continue;
    if (std::string bytes; value == fields.end() || !DecodePaddedBase64(*value, bytes)) break;
    return Malformed("this looks like an entry from ", consul ? "Consul" : "etcd",
                     ", whose value is base64; import the unchanged export with --format=", consul ? "consul" : "etcd",
                     ", or remove ", Quoted(field.name), " to store the text as it is");
  }
  return absl::OkStatus();
}

absl::Status TakeBytes(FieldsByRole& fields, const char* role, std::string& bytes) {
  const auto found = fields.find(role);
  if (found == fields.end()) return Malformed("\"", role, "\" is missing or null; give it as a string");
  auto& [name, type, text, children] = found->second;
  if (type != JsonType::kString) return Malformed(Quoted(name), " must be a string, not ", JsonTypeName(type));
  if (name == role) {
    bytes = std::move(text);
  } else if (!absl::Base64Unescape(text, &bytes) && !absl::WebSafeBase64Unescape(text, &bytes)) {
    return Malformed(Quoted(name), " is not valid base64");
  }
  return absl::OkStatus();
}

// Accepts 60000, 60000.0, 6e4 and "60000". A double holds every valid TTL exactly.
absl::Status TakeTtl(const FieldsByRole& fields, uint64_t& ttl_ms) {
  const auto found = fields.find("ttl");
  if (found == fields.end()) return absl::OkStatus();
  const auto& [name, type, text, children] = found->second;
  // In a string, "60.000" may have a thousands separator.
  const bool numeric = type == JsonType::kNumber || std::all_of(text.begin(), text.end(), absl::ascii_isdigit);
  double number = 0;
  if (!numeric || !absl::SimpleAtod(text, &number) || number < 0 || number != std::floor(number)) {
    const bool has_text = type == JsonType::kNumber || type == JsonType::kString;
    return Malformed(Quoted(name), " must be a whole number of milliseconds, 0 or more, not ",
                     has_text ? Quoted(text, kMaxQuotedBytes) : JsonTypeName(type));
  }
  // A number that would overflow stays just too large, for ValidateWrite to refuse.
  ttl_ms = static_cast<uint64_t>(std::min(number, static_cast<double>(kMaxTtlMs + 1)));
  return absl::OkStatus();
}

absl::Status FillRecord(FieldsByRole fields, ImportRecord& record) {
  absl::Status status = TakeBytes(fields, "key", record.key);
  status.Update(TakeBytes(fields, "value", record.value));
  status.Update(TakeTtl(fields, record.ttl_ms));
  // Lease 0 is none, as a number or in any number of digits.
  record.leased = fields["lease"].text.find_first_not_of('0') != std::string::npos;
  if (status.ok()) {
    const absl::Status valid = ValidateWrite(record.key, record.value, record.ttl_ms);
    return valid.ok() ? valid : absl::OutOfRangeError(valid.message());
  }
  if (record.unknown_fields.empty()) return status;
  return Malformed(status.message(), " (the field ", Quoted(record.unknown_fields[0], kMaxQuotedBytes), " is unknown)");
}

}  // namespace

absl::StatusOr<ImportRecord> ParseImportRecord(std::string_view line) {
  absl::StatusOr<std::vector<JsonField>> fields = ParseJsonFields(line);
  if (!fields.ok()) return WithRemedy(fields.status(), line);
  if (absl::Status own = CheckNotForeign(*fields); !own.ok()) return own;
  ImportRecord record;
  FieldsByRole known;
  for (JsonField& field : *fields) {
    const std::string_view role = RoleOf(field.name);
    if (role.empty() && !IsMetadata(field.name)) record.unknown_fields.push_back(field.name);
    if (role.empty() || field.type == JsonType::kNull) continue;
    if (known.contains(role)) {
      return Malformed("duplicate fields ", Quoted(known[role].name), " and ", Quoted(field.name), "; keep one");
    }
    known[role] = std::move(field);
  }
  absl::Status status = FillRecord(std::move(known), record);
  if (status.ok()) return record;
  if (!CheckKey(record.key).ok()) return status;
  return absl::Status(status.code(), absl::StrCat("key ", Quoted(record.key, kMaxQuotedBytes), ": ", status.message()));
}

absl::StatusOr<std::vector<JsonField>> ReadImportArray(std::istream& in, const ImportArray& array,
                                                       const std::function<absl::Status(ImportRecord)>& take) {
  uint64_t entries = 0;
  absl::Status taken;
  const auto take_entry = [&](const JsonField& entry) {
    absl::StatusOr<ImportRecord> record = array.parse(entry);
    if (!record.ok()) return record.status();
    ++entries;
    taken = take(*std::move(record));
    return taken;
  };
  auto fields = ParseJsonStream(in, {.name = array.name, .max_item_bytes = kMaxImportLineBytes, .take = take_entry});
  if (fields.ok()) return fields;
  if (!taken.ok()) return taken;
  const absl::Status& error = fields.status();
  if (entries > 0)
    return absl::Status{error.code(), absl::StrCat("after ", Counted(entries, "key", "keys"), ": ", error.message())};
  return absl::Status{error.code(), absl::StrCat(error.message(), absl::IsOutOfRange(error) ? "" : array.remedy)};
}

bool DecodePaddedBase64(const JsonField& field, std::string& bytes) {
  return field.type == JsonType::kString && field.text.size() % 4 == 0 && absl::Base64Unescape(field.text, &bytes);
}

}  // namespace troupe
