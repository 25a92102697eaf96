#include "apps/cli/backup/etcd_json.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/shell/json_fields.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxShownEtcdBytes = 60;
constexpr char kEtcdCommand[] =
    "; --format=etcd reads a snapshot, or the output of: etcdctl get --prefix PREFIX -w json";

// etcdctl prints 64-bit integers as numbers, and etcd's HTTP gateway as strings.
bool IsNonZero(const JsonField& field) { return field.text.find_first_not_of('0') != std::string::npos; }

// The names in camel case are those of protobuf's JSON mapping.
int64_t* EtcdRevisionField(std::string_view name, ImportRecord& record) {
  if (name == "create_revision" || name == "createRevision") return &record.create_revision;
  if (name == "mod_revision" || name == "modRevision") return &record.mod_revision;
  return name == "version" ? &record.version : nullptr;
}

int64_t EtcdNumberOrZero(const JsonField& field) {
  int64_t number = 0;
  return absl::SimpleAtoi(field.text, &number) ? number : 0;
}

// Returns what is wrong with the field, or null. An unknown one may be a misspelled "value", which is optional.
const char* TakeEtcdField(const JsonField& field, ImportRecord& record) {
  if (field.type == JsonType::kNull) return nullptr;
  if (int64_t* const number = EtcdRevisionField(field.name, record)) {
    *number = EtcdNumberOrZero(field);
    return nullptr;
  }
  if (field.name == "lease") {
    record.leased = IsNonZero(field);
    return field.type == JsonType::kNumber || field.type == JsonType::kString ? nullptr : "must be a number";
  }
  if (field.name != "key" && field.name != "value") return "is not a field of etcd";
  std::string& bytes = field.name == "key" ? record.key : record.value;
  return DecodePaddedBase64(field, bytes) ? nullptr : "is not valid base64";
}

absl::StatusOr<ImportRecord> ParseEtcdEntry(const JsonField& entry) {
  if (entry.type != JsonType::kObject) {
    return absl::InvalidArgumentError(absl::StrCat("expected an object, found ", JsonTypeName(entry.type)));
  }
  ImportRecord record;
  std::set<std::string_view> seen;
  for (const JsonField& field : entry.children) {
    const char* const wrong = seen.insert(field.name).second ? TakeEtcdField(field, record) : "is given twice";
    if (wrong != nullptr) {
      return absl::InvalidArgumentError(absl::StrCat(Quoted(field.name, kMaxShownEtcdBytes), " ", wrong));
    }
  }
  if (record.key.empty()) return absl::InvalidArgumentError(R"("key" is missing or empty)");
  return record;
}

// Checks the fields around the keys. Without keys, only they tell an empty prefix from any other JSON.
absl::Status CheckEtcdResponse(const std::vector<JsonField>& fields, bool has_keys) {
  for (const JsonField& field : fields) {
    if (field.name == "more" && field.text == "true") {
      return absl::InvalidArgumentError(R"(etcd has left out keys ("more":true); run etcdctl without --limit)");
    }
  }
  if (has_keys) return absl::OkStatus();
  for (const JsonField& field : fields) {
    if (field.name == "count" && IsNonZero(field)) {
      return absl::InvalidArgumentError("the input has a count but no keys; run etcdctl without --count-only");
    }
    if (field.name != "header" && field.name != "kvs" && field.name != "count" && field.name != "more") {
      return absl::InvalidArgumentError(
          absl::StrCat(R"(expected "kvs", found )", Quoted(field.name, kMaxShownEtcdBytes), kEtcdCommand));
    }
  }
  if (std::ranges::count(fields, "header", &JsonField::name) != 0) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(R"("header" is missing)", kEtcdCommand));
}

}  // namespace

absl::StatusOr<int64_t> ReadEtcdJson(std::istream& in, const std::function<absl::Status(ImportRecord)>& take) {
  bool has_keys = false;
  const auto parse = [&has_keys](const JsonField& entry) {
    has_keys = true;
    return ParseEtcdEntry(entry);
  };
  const auto fields = ReadImportArray(in, {.name = "kvs", .parse = parse, .remedy = kEtcdCommand}, take);
  if (!fields.ok()) return fields.status();
  if (absl::Status whole = CheckEtcdResponse(*fields, has_keys); !whole.ok()) return whole;
  const auto header = std::ranges::find(*fields, "header", &JsonField::name);
  if (header == fields->end()) return 0;
  const auto revision = std::ranges::find(header->children, "revision", &JsonField::name);
  return revision == header->children.end() ? 0 : EtcdNumberOrZero(*revision);
}

bool LooksLikeEtcdJson(std::string_view start) {
  std::string compact(start.substr(0, 100));
  std::erase_if(compact, absl::ascii_isspace);
  return compact.find(R"({"header":{"cluster_id":)") != std::string::npos;
}

}  // namespace troupe
