// A transaction from JSON.
#include <cstdint>
#include <map>
#include <set>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "apps/cli/commands/keys/txn_input.h"
#include "apps/cli/shell/json_fields.h"
#include "apps/cli/shell/line_reader.h"
#include "clients/cpp/lease_api.h"
#include "kvstore/keyspace/limits.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr size_t kMaxShownJsonBytes = 60;
constexpr size_t kMaxExactDigits = 15;
// The transaction's arrays, their items, and the items' fields.
constexpr JsonLimits kTxnJsonLimits = {.levels = 3, .fields = 10 * kMaxTxnSteps};

// Takes the fields of one comparison or operation, and keeps the first error. A null field counts as absent.
class TxnItemFields {
 public:
  explicit TxnItemFields(std::vector<JsonField> fields) {
    for (JsonField& field : fields) {
      if (field.type == JsonType::kNull) continue;
      const std::string name = field.name;
      if (!fields_.emplace(name, std::move(field)).second) Fail(name, "is given twice");
    }
  }

  std::optional<std::string> Text(const std::string& name) { return Take(name, JsonType::kString); }

  std::optional<bool> Bool(const std::string& name) {
    const std::optional<std::string> text = Take(name, JsonType::kBoolean);
    return text.has_value() ? std::optional(*text == "true") : std::nullopt;
  }

  std::optional<std::string> Bytes(const std::string& name) {
    const std::string encoded_name = name + "_base64";
    std::optional<std::string> plain = Text(name);
    const std::optional<std::string> encoded = Text(encoded_name);
    if (!encoded.has_value()) return plain;
    if (plain.has_value()) Fail(name, "is given twice, also as base64");
    std::string bytes;
    if (!absl::Base64Unescape(*encoded, &bytes) && !absl::WebSafeBase64Unescape(*encoded, &bytes)) {
      Fail(encoded_name, "is not valid base64");
    }
    return bytes;
  }

  // Takes a string, too, because that is how the CLI prints versions. Takes 5.0 only while a double holds it
  // exactly, since a larger version may have been rounded on its way.
  template <typename Integer>
  std::optional<Integer> Number(const std::string& name) {
    const auto found = fields_.find(name);
    const bool is_string = found != fields_.end() && found->second.type == JsonType::kString;
    const std::optional<std::string> text = Take(name, is_string ? JsonType::kString : JsonType::kNumber);
    if (!text.has_value()) return std::nullopt;
    std::string_view digits = *text;
    if (!is_string && digits.ends_with(".0") && digits.size() <= kMaxExactDigits + 2) digits.remove_suffix(2);
    const std::optional<Integer> number = ParseTxnNumber<Integer>(digits);
    if (!number.has_value()) {
      Fail(name, absl::StrCat("must be a whole number that fits in 64 bits",
                              std::is_signed_v<Integer> ? "" : " and is not negative", ", written in digits, not ",
                              Quoted(*text, kMaxShownJsonBytes)));
    }
    return number;
  }

  std::string Required(const std::string& name, std::optional<std::string> value) {
    if (!value.has_value()) Fail(name, "is missing");
    return std::move(value).value_or("");
  }

  void Fail(const std::string& name, const std::string& problem) {
    status_.Update(absl::InvalidArgumentError(absl::StrCat(Quoted(name, kMaxShownJsonBytes), " ", problem)));
  }

  // Fails also if a field was not taken.
  absl::Status Finish() {
    if (!fields_.empty()) Fail(fields_.begin()->first, "is not a field of this item");
    return status_;
  }

 private:
  std::optional<std::string> Take(const std::string& name, JsonType type) {
    auto node = fields_.extract(name);
    if (node.empty()) return std::nullopt;
    if (node.mapped().type != type) {
      Fail(name, absl::StrCat("must be ", JsonTypeName(type), ", not ", JsonTypeName(node.mapped().type)));
    }
    return std::move(node.mapped().text);
  }

  std::map<std::string, JsonField> fields_;
  absl::Status status_;
};

Txn::Compare CompareFromJson(TxnItemFields& fields) {
  Txn::Compare compare = {.key = fields.Required("key", fields.Bytes("key"))};
  const std::optional<bool> exists = fields.Bool("exists");
  const std::optional<uint64_t> version = fields.Number<uint64_t>("version");
  std::optional<std::string> value = fields.Bytes("value");
  std::optional<std::string> bytes = fields.Bytes("bytes");
  const std::optional<int64_t> number = fields.Number<int64_t>("number");
  const int targets = int{exists.has_value()} + int{version.has_value()} + int{value.has_value()} +
                      int{bytes.has_value()} + int{number.has_value()};
  if (targets != 1) {
    fields.Fail("key", R"(needs exactly one of "value", "number", "bytes", "version" and "exists")");
    return compare;
  }
  if (exists.has_value()) return *exists ? Txn::Exists(compare.key) : Txn::Missing(compare.key);
  const std::optional<Txn::Compare::Relation> relation = ParseTxnRelation(fields.Text("op").value_or("="));
  if (!relation.has_value()) fields.Fail("op", "must be =, !=, < or >");
  compare.relation = relation.value_or(Txn::Compare::Relation::kEqual);
  if (value.has_value() && OrdersANumber(compare.relation, *value)) {
    fields.Fail("value",
                R"(compares bytes, so 10 is less than 9; write "number" to compare integers, or else "bytes")");
  }
  if (version.has_value()) compare.target = *version;
  if (number.has_value()) compare.target = *number;
  if (bytes.has_value()) compare.target = *std::move(bytes);
  if (value.has_value()) compare.target = *std::move(value);
  return compare;
}

Txn::Operation PutFromJson(std::string key, TxnItemFields& fields) {
  std::string value = fields.Required("value", fields.Bytes("value"));
  const uint64_t ttl_ms = fields.Number<uint64_t>("ttl_ms").value_or(0);
  if (ttl_ms > kMaxTtlMs) fields.Fail("ttl_ms", "is more than 100 years");
  const std::optional<std::string> lease_text = fields.Text("lease");
  if (!lease_text.has_value()) return Txn::Put(std::move(key), std::move(value), absl::Milliseconds(ttl_ms));
  const absl::StatusOr<uint64_t> lease = ParseLeaseId(*lease_text);
  if (!lease.ok()) fields.Fail("lease", absl::StrCat("is invalid: ", lease.status().message()));
  if (ttl_ms != 0) fields.Fail("lease", R"(and "ttl_ms" exclude each other)");
  return Txn::PutWithLease(std::move(key), std::move(value), lease.value_or(0));
}

Txn::Operation OperationFromJson(TxnItemFields& fields) {
  const std::string op = fields.Required("op", fields.Text("op"));
  std::string key = fields.Required("key", fields.Bytes("key"));
  if (op == "set") return PutFromJson(std::move(key), fields);
  if (op == "incr") return Txn::Increment(std::move(key), fields.Number<int64_t>("by").value_or(1));
  if (op == "del") {
    return fields.Bool("prefix").value_or(false) ? Txn::DeletePrefix(std::move(key)) : Txn::Delete(std::move(key));
  }
  if (op != "get") fields.Fail("op", "must be get, set, del or incr");
  return Txn::Get(std::move(key));
}

absl::Status AddTxnItem(const std::string& list, JsonField item, Txn& txn) {
  if (item.type != JsonType::kObject) {
    return absl::InvalidArgumentError(absl::StrCat("expected an object, found ", JsonTypeName(item.type)));
  }
  TxnItemFields fields(std::move(item.children));
  if (list == "if") txn.If(CompareFromJson(fields));
  if (list == "then") txn.Then(OperationFromJson(fields));
  if (list == "else") txn.Else(OperationFromJson(fields));
  return fields.Finish();
}

// LineReader drops a byte order mark, and refuses what is not UTF-8 text.
absl::StatusOr<std::string> ReadTxnText(std::istream& in) {
  LineReader lines(in, kMaxCommandBytes);
  std::string text;
  for (std::string line; lines.Next(line);) {
    absl::StrAppend(&text, line, "\n");
    if (text.size() > kMaxCommandBytes) {
      return absl::InvalidArgumentError(absl::StrCat("the limit is ", Grouped(kMaxCommandBytes), " bytes"));
    }
  }
  if (!lines.status().ok()) return absl::InvalidArgumentError(lines.status().message());
  return text;
}

}  // namespace

absl::StatusOr<Txn> ParseTxnJson(std::istream& in) {
  const absl::StatusOr<std::string> text = ReadTxnText(in);
  if (!text.ok()) return text.status();
  absl::StatusOr<std::vector<JsonField>> lists = ParseJsonFields(*text, kTxnJsonLimits);
  if (!lists.ok()) return lists.status();
  Txn txn;
  std::set<std::string> seen;
  for (JsonField& list : *lists) {
    const std::string name = Quoted(list.name, kMaxShownJsonBytes);
    if (list.name != "if" && list.name != "then" && list.name != "else") {
      return absl::InvalidArgumentError(name + R"( is not "if", "then" or "else")");
    }
    if (!seen.insert(list.name).second) return absl::InvalidArgumentError(name + " is given twice");
    if (list.type != JsonType::kArray && list.type != JsonType::kNull) {
      return absl::InvalidArgumentError(absl::StrCat(name, " must be an array, not ", JsonTypeName(list.type)));
    }
    for (size_t i = 0; i < list.children.size(); ++i) {
      const absl::Status status = AddTxnItem(list.name, std::move(list.children[i]), txn);
      if (!status.ok()) return absl::InvalidArgumentError(absl::StrCat(name, ", item ", i + 1, ": ", status.message()));
    }
  }
  return txn;
}

}  // namespace troupe
