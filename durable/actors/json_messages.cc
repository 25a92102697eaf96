#include "durable/actors/json_messages.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "absl/strings/str_cat.h"
#include "cluster/app/call_error.h"
#include "cluster/remote/wire_format.h"
#include "durable/actors/actor_limits.h"

namespace troupe::durable {
namespace {

absl::string_view JsonOrNull(const std::string& json) { return json.empty() ? "null" : absl::string_view(json); }

}  // namespace

absl::Status CheckJson(const char* what, const std::string& json) {
  // The parser would skip a byte order mark, and stop at a NUL.
  const bool plain = !json.starts_with("\xef\xbb\xbf") && json.find('\0') == std::string::npos;
  if (json.empty() || (plain && nlohmann::json::accept(json))) return absl::OkStatus();
  return Undelivered(CallError::MALFORMED, absl::StrCat(what, " is not one valid JSON value: ", QuotedExcerpt(json)));
}

absl::Status SetJsonPayload(actor::v1::Call& call, std::string method, std::string json) {
  if (method.empty() || method.size() > kMaxMethodNameBytes || !IsUtf8(method)) {
    return Undelivered(CallError::MALFORMED,
                       absl::StrCat("a method's name has 1 to ", kMaxMethodNameBytes, " bytes of UTF-8"));
  }
  call.set_message(std::move(method));
  json.empty() ? call.clear_payload() : call.set_json(std::move(json));
  return absl::OkStatus();
}

std::string JsonStringOf(const std::string& text) {
  return nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

std::string OutcomeAsJson(const std::string& context_json, const CallResult& result, bool timed_out,
                          const RequestFailure& failure) {
  const std::string start =
      absl::StrCat(R"({"context":)", JsonOrNull(context_json), timed_out ? R"(,"timed_out":true)" : "");
  if (result.ok()) return absl::StrCat(start, R"(,"reply":)", JsonOrNull(result->json()), "}");
  const std::string type = failure.error_type.empty() ? "" : R"(,"type":)" + JsonStringOf(failure.error_type);
  return absl::StrCat(start, failure.not_run ? R"(,"not_run":true)" : "", R"(,"error":{"code":")",
                      absl::StatusCodeToString(result.status().code()), R"(","message":)",
                      JsonStringOf(CauseOf(result.status())), type, "}}");
}

absl::StatusOr<ConvertedRun> RunOfState(const std::string& actor, const actor::v1::StoredState& state,
                                        RunDetail detail) {
  const bool is_json = state.type() == kJsonStateType && IsUtf8(state.protobuf());
  return RunFromJson(actor, is_json ? std::string_view(state.protobuf()) : std::string_view(), detail);
}

}  // namespace troupe::durable
