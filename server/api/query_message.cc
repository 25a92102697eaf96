#include "server/api/query_message.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <cstdint>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

using google::protobuf::FieldDescriptor;

bool IsParameter(const FieldDescriptor& field) {
  const FieldDescriptor::Type type = field.type();
  return !field.is_repeated() && (type == FieldDescriptor::TYPE_STRING || type == FieldDescriptor::TYPE_BYTES ||
                                  type == FieldDescriptor::TYPE_BOOL || type == FieldDescriptor::TYPE_UINT32 ||
                                  type == FieldDescriptor::TYPE_UINT64);
}

// Returns what the value should have been, or null if it is valid.
const char* SetParameter(google::protobuf::Message& message, const std::string& name, const std::string& value) {
  const FieldDescriptor* field = message.GetDescriptor()->FindFieldByName(name);
  if (field == nullptr || !IsParameter(*field)) return nullptr;
  const google::protobuf::Reflection& reflection = *message.GetReflection();
  if (field->cpp_type() == FieldDescriptor::CPPTYPE_STRING) {
    reflection.SetString(&message, field, value);
    if (field->type() == FieldDescriptor::TYPE_STRING && !IsUtf8(value)) return "UTF-8";
  } else if (field->type() == FieldDescriptor::TYPE_BOOL) {
    if (value != "true" && value != "false") return "true or false";
    reflection.SetBool(&message, field, value == "true");
  } else if (field->type() == FieldDescriptor::TYPE_UINT32) {
    uint32_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) return "a number from 0 to 2^32 - 1";
    reflection.SetUInt32(&message, field, number);
  } else {
    uint64_t number = 0;
    if (!absl::SimpleAtoi(value, &number)) return "a number from 0 to 2^64 - 1";
    reflection.SetUInt64(&message, field, number);
  }
  return nullptr;
}

}  // namespace

std::set<std::string> ParameterNames(const google::protobuf::Message& message) {
  const google::protobuf::Descriptor& type = *message.GetDescriptor();
  std::set<std::string> names;
  for (int i = 0; i < type.field_count(); ++i) {
    if (IsParameter(*type.field(i))) names.emplace(type.field(i)->name());
  }
  return names;
}

absl::Status ReadQuery(const UrlQuery& query, google::protobuf::Message& message) {
  absl::Status status;
  for (const auto& [name, value] : query) {
    if (const char* expected = SetParameter(message, name, value)) {
      status.Update(absl::InvalidArgumentError(absl::StrCat(name, " must be ", expected)));
    }
  }
  return status;
}

}  // namespace troupe
