// Reads the members of a JSON object that belongs to a run: one of its messages, or a part of a state of release 0.7.
#ifndef TROUPE_DURABLE_WORKFLOWS_JSON_FIELDS_H_
#define TROUPE_DURABLE_WORKFLOWS_JSON_FIELDS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "durable/workflows/json_slices.h"
#include "troupe/actor/v1/virtual.pb.h"

namespace troupe::durable {

// A member that is null counts as absent. For a member of the wrong type, a method returns what it would for an absent
// one, and stores the member's name in `malformed`.
class JsonFields {
 public:
  // `name` stands for the object itself.
  JsonFields(std::string_view name, std::string_view json, std::string& malformed);

  const JsonMembers& members() const { return members_; }
  // Empty if the member is absent, and "null" if it is null.
  std::string_view Json(std::string_view name) const;
  std::string JsonOrNull(std::string_view name) const { return std::string(Has(name) ? Json(name) : "null"); }
  bool Has(std::string_view name) const { return !Json(name).empty() && Json(name) != "null"; }

  bool Flag(std::string_view name);
  std::string Text(std::string_view name) { return Has(name) ? RequiredText(name) : ""; }
  std::string RequiredText(std::string_view name) { return Checked(name, DecodeJsonString(Json(name))); }
  int64_t Count(std::string_view name);
  std::vector<std::string_view> Items(std::string_view name);
  // For {"code": "NOT_FOUND", "message": "...", "type": "..."}. A bare string is a message without a code.
  actor::v1::Run::Error Error(std::string_view name);

 private:
  template <typename T>
  T Checked(std::string_view name, std::optional<T> value) {
    if (!value.has_value() && malformed_.empty()) malformed_ = name;
    return std::move(value).value_or(T());
  }

  std::string& malformed_;
  JsonMembers members_;
};

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_WORKFLOWS_JSON_FIELDS_H_
