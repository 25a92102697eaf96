#include "proto/json_mapping.h"

#include <google/protobuf/util/json_util.h>

#include <nlohmann/json.hpp>
#include <string>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using Json = nlohmann::json;

// Null if the field is missing or null.
const Json* FindValue(const Json& object, std::string_view name) {
  const auto found = object.find(name);
  return found == object.end() || found->is_null() ? nullptr : &*found;
}

absl::Status Misfit(const FieldDescriptor& field, const std::string& problem) {
  return absl::InvalidArgumentError(absl::StrCat("\"", field.name(), "\" ", problem));
}

absl::Status CheckEnum(const FieldDescriptor& field, const Json& value) {
  if (value.is_number()) return absl::OkStatus();
  const google::protobuf::EnumDescriptor& type = *field.enum_type();
  if (const auto* name = value.get_ptr<const std::string*>()) {
    int number = 0;
    if (type.FindValueByName(*name) != nullptr) return absl::OkStatus();
    if (absl::SimpleAtoi(*name, &number) && type.FindValueByNumber(number) != nullptr) return absl::OkStatus();
  }
  std::string names;
  for (int i = 0; i < type.value_count(); ++i) absl::StrAppend(&names, i == 0 ? "" : ", ", type.value(i)->name());
  return Misfit(field, "must be one of " + names);
}

absl::Status CheckFields(const Descriptor& type, const Json& object);

// Checks a singular field, or one element of a list or map.
absl::Status CheckValue(const FieldDescriptor& field, const Json& value) {
  const Descriptor* type = field.message_type();
  // These have forms of their own, and google.protobuf.Value takes any JSON.
  const bool is_well_known = type != nullptr && type->well_known_type() != Descriptor::WELLKNOWNTYPE_UNSPECIFIED;
  if (is_well_known && type->well_known_type() == Descriptor::WELLKNOWNTYPE_VALUE) return absl::OkStatus();
  if (value.is_null()) return Misfit(field, "must not contain null");
  if (is_well_known) return absl::OkStatus();
  if (value.is_array()) return Misfit(field, field.is_repeated() ? "must not contain a list" : "must not be a list");
  if (field.enum_type() != nullptr) return CheckEnum(field, value);
  if (type == nullptr) return value.is_object() ? Misfit(field, "must not be an object") : absl::OkStatus();
  return value.is_object() ? CheckFields(*type, value) : Misfit(field, "must be an object");
}

absl::Status CheckField(const FieldDescriptor& field, const Json& value) {
  if (field.is_map() && !value.is_object()) return Misfit(field, "must be an object");
  // A single value in place of a list is read as a list of one.
  if (!field.is_map() && !(field.is_repeated() && value.is_array())) return CheckValue(field, value);
  const FieldDescriptor& of_elements = field.is_map() ? *field.message_type()->map_value() : field;
  for (const Json& element : value) {
    if (absl::Status status = CheckValue(of_elements, element); !status.ok()) return status;
  }
  return absl::OkStatus();
}

absl::Status CheckFields(const Descriptor& type, const Json& object) {
  for (int i = 0; i < type.field_count(); ++i) {
    const FieldDescriptor& field = *type.field(i);
    const Json* value = FindValue(object, field.name());
    const Json* camel_case = FindValue(object, field.json_name());
    if (value == nullptr) value = camel_case;
    if (value == nullptr) continue;
    if (camel_case != nullptr && camel_case != value) return Misfit(field, "is given twice");
    if (absl::Status status = CheckField(field, *value); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// Protobuf 26 has renamed this option.
template <typename Options>
void PrintDefaults(Options& options, bool print) {
  if constexpr (requires { options.always_print_fields_with_no_presence; }) {
    options.always_print_fields_with_no_presence = print;
  } else {
    options.always_print_primitive_fields = print;
  }
}

}  // namespace

absl::StatusOr<std::string> MessageAsJson(const google::protobuf::Message& message, ProtoJsonStyle style) {
  google::protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  PrintDefaults(options, style.defaults);
  options.add_whitespace = style.indented;
  std::string json;
  const auto printed = google::protobuf::util::MessageToJsonString(message, &json, options);
  if (!printed.ok()) return absl::InternalError("the reply has no JSON form: " + std::string(printed.message()));
  return json;
}

absl::Status CheckJsonMapping(const Descriptor& type, std::string_view json) {
  if (type.well_known_type() != Descriptor::WELLKNOWNTYPE_UNSPECIFIED) return absl::OkStatus();
  return CheckFields(type, Json::parse(json, nullptr, /*allow_exceptions=*/false));
}

}  // namespace troupe
