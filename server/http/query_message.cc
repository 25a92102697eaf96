#include "server/http/query_message.h"

#include <google/protobuf/descriptor.h>

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "support/text.h"

namespace troupe {
namespace {

using google::protobuf::FieldDescriptor;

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
  for (const auto& [name, value] : request.query) {
    const FieldDescriptor* field = type.FindFieldByName(name);
    if (field == nullptr) {
      std::vector<std::string> names(type.field_count());
      for (int i = 0; i < type.field_count(); ++i) names[i] = type.field(i)->name();
      return absl::InvalidArgumentError(absl::StrCat("there is no parameter ", Quoted(name, kMaxQuotedParameterBytes),
                                                     names.empty() ? "" : "; there are: ", absl::StrJoin(names, ", ")));
    }
    if (request.repeated_parameters.contains(name)) {
      return absl::InvalidArgumentError(absl::StrCat("give ", name, " only once"));
    }
    if (const char* expected = SetScalarField(message, *field, value)) {
      return absl::InvalidArgumentError(absl::StrCat(name, " must be ", expected));
    }
  }
  return absl::OkStatus();
}

}  // namespace troupe
