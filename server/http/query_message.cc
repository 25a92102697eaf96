#include "server/http/query_message.h"

#include <google/protobuf/descriptor.h>

#include <cstdint>
#include <set>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "server/http/request_options.h"
#include "support/text.h"

namespace troupe {
namespace {

using google::protobuf::FieldDescriptor;

bool IsParameter(const FieldDescriptor& field) {
  const FieldDescriptor::Type type = field.type();
  return !field.is_repeated() && (type == FieldDescriptor::TYPE_STRING || type == FieldDescriptor::TYPE_BOOL ||
                                  type == FieldDescriptor::TYPE_UINT32 || type == FieldDescriptor::TYPE_UINT64);
}

// Returns what the value should have been, or null if it is valid.
const char* SetScalarField(google::protobuf::Message& message, const FieldDescriptor& field, const std::string& value) {
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (field.type() == FieldDescriptor::TYPE_STRING) {
    if (!IsUtf8(value)) return "UTF-8";
    reflection.SetString(&message, &field, value);
  } else if (field.type() == FieldDescriptor::TYPE_BOOL) {
    if (value != "true" && value != "false") return "true or false";
    reflection.SetBool(&message, &field, value == "true");
  } else if (field.type() == FieldDescriptor::TYPE_UINT32) {
    uint32_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) return "a number from 0 to 2^32 - 1";
    reflection.SetUInt32(&message, &field, number);
  } else {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) return "a number from 0 to 2^64 - 1";
    reflection.SetUInt64(&message, &field, number);
  }
  return nullptr;
}

}  // namespace

// It is strict, since a misspelled `discard` would replay what should be deleted.
absl::Status ParseQueryInto(const HttpRequest& request, google::protobuf::Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  std::set<std::string> names;
  for (int i = 0; i < type.field_count(); ++i) {
    if (IsParameter(*type.field(i))) names.insert(type.field(i)->name());
  }
  if (absl::Status known = CheckParameterNames(request, names); !known.ok()) return known;
  for (const auto& [name, value] : request.query) {
    if (const char* expected = SetScalarField(message, *type.FindFieldByName(name), value)) {
      return absl::InvalidArgumentError(absl::StrCat(name, " must be ", expected));
    }
  }
  return absl::OkStatus();
}

}  // namespace troupe
