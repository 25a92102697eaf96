#include "clients/cpp/internal/calls/error_text.h"

#include "absl/strings/str_cat.h"
#include "support/text.h"

namespace troupe {
namespace {

// The most bytes that are shown of a value in a sentence.
constexpr size_t kMaxShownBytes = 60;

}  // namespace

std::string ValueNow(const KvApi::KeyState& state) {
  const std::string value = state.value_left_out() ? absl::StrCat("another, of ", Grouped(state.value_size), " bytes")
                                                   : Quoted(state.value, kMaxShownBytes);
  return absl::StrCat("the value is ", value, " (version ", state.version, ")");
}

std::string WhyNot(const Condition& condition, const KvApi::KeyState& state) {
  using Kind = Condition::Kind;
  if (!state.exists) return "the key does not exist";
  switch (condition.kind) {
    case Kind::kAbsent:
      return absl::StrCat("the key exists, ", ValueNow(state));
    case Kind::kVersion:
      return absl::StrCat("the version is ", state.version, ", not ", condition.version);
    case Kind::kValue:
      return absl::StrCat(ValueNow(state), ", not ", Quoted(condition.value, kMaxShownBytes));
    default:
      return ValueNow(state);
  }
}

std::string FailureText(const absl::Status& status, Effect effect) {
  const absl::string_view message = status.code() == absl::StatusCode::kCancelled ? "interrupted" : status.message();
  std::string text =
      message.empty() ? absl::StatusCodeToString(status.code()) : Harmless({message.data(), message.size()});
  if (effect == Effect::kWrites && OutcomeUnknown(status)) {
    absl::StrAppend(&text, "\n  whether it was written is unknown; get shows what is there now");
  }
  return text;
}

}  // namespace troupe
