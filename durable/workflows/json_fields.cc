#include "durable/workflows/json_fields.h"

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "support/text.h"

namespace troupe::durable {
namespace {

// UNKNOWN for any name that is not that of an error.
absl::StatusCode ErrorCodeNamed(const std::string& name) {
  for (int number = 1; number <= static_cast<int>(absl::StatusCode::kUnauthenticated); ++number) {
    const auto code = static_cast<absl::StatusCode>(number);
    if (absl::StatusCodeToString(code) == name) return code;
  }
  return absl::StatusCode::kUnknown;
}

}  // namespace

JsonFields::JsonFields(std::string_view name, std::string_view json, std::string& malformed)
    : malformed_(malformed), members_(Checked(name, SliceJsonObject(json))) {}

std::string_view JsonFields::Json(std::string_view name) const {
  const auto found = members_.find(name);
  return found == members_.end() ? std::string_view() : found->second;
}

bool JsonFields::Flag(std::string_view name) {
  if (Has(name) && Json(name) != "true" && Json(name) != "false") malformed_ = name;
  return Json(name) == "true";
}

int64_t JsonFields::Count(std::string_view name) {
  if (!Has(name)) return 0;
  int64_t number = 0;
  if (absl::SimpleAtoi(Absl(Json(name)), &number) && number >= 0) return number;
  malformed_ = name;
  return 0;
}

std::vector<std::string_view> JsonFields::Items(std::string_view name) {
  return Has(name) ? Checked(name, SliceJsonArray(Json(name))) : std::vector<std::string_view>();
}

actor::v1::Run::Error JsonFields::Error(std::string_view name) {
  actor::v1::Run::Error error;
  error.set_code(static_cast<int>(absl::StatusCode::kUnknown));
  if (!Has(name) || Json(name).starts_with('"')) {
    error.set_message(Text(name));
    return error;
  }
  JsonFields fields(name, Json(name), malformed_);
  error.set_code(static_cast<int>(ErrorCodeNamed(fields.Text("code"))));
  error.set_message(fields.Text("message"));
  error.set_type(fields.Text("type"));
  return error;
}

}  // namespace troupe::durable
