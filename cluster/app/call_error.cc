#include "cluster/app/call_error.h"

#include "absl/strings/cord.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/remote/wire_format.h"

namespace troupe {
namespace {

constexpr char kCallErrorUrl[] = "type.googleapis.com/troupe.actor.v1.CallError";
// The text travels twice in gRPC trailers, once percent-encoded, and clients limit those to 8 KiB.
constexpr size_t kMaxCallErrorBytes = 1000;
constexpr size_t kMaxExcerptBytes = 100;

absl::StatusCode CodeOfReason(CallError::Reason reason) {
  switch (reason) {
    case CallError::UNKNOWN_ACTOR:
      return absl::StatusCode::kNotFound;
    case CallError::UNKNOWN_MESSAGE:
      return absl::StatusCode::kUnimplemented;
    case CallError::MALFORMED:
      return absl::StatusCode::kInvalidArgument;
    case CallError::TOO_LARGE:
      return absl::StatusCode::kOutOfRange;
    case CallError::MAILBOX_FULL:
    case CallError::OVERLOADED:
      return absl::StatusCode::kResourceExhausted;
    case CallError::HOST_UNAVAILABLE:
      return absl::StatusCode::kUnavailable;
    case CallError::TIMEOUT:
      return absl::StatusCode::kDeadlineExceeded;
    default:
      return absl::StatusCode::kUnknown;
  }
}

const char* DeliveryText(CallError::Delivery delivery) {
  if (delivery == CallError::NOT_DELIVERED) return "; the message was not delivered";
  return delivery == CallError::DELIVERED ? "; the message was delivered" : "; the message may have been delivered";
}

// Valid UTF-8 of limited length, whatever a handler or a parser has put into the text.
std::string BoundedText(absl::string_view text) {
  std::string bounded(text);
  if (!IsUtf8(bounded)) bounded = absl::CEscape(bounded);
  if (bounded.size() <= kMaxCallErrorBytes) return bounded;
  bounded.resize(kMaxCallErrorBytes);
  while (!IsUtf8(bounded)) bounded.pop_back();
  return bounded + "...";
}

absl::Status WithCallError(absl::StatusCode code, CallError::Reason reason, CallError::Delivery delivery,
                           absl::string_view text) {
  CallError error;
  error.set_reason(reason);
  error.set_delivery(delivery);
  absl::Status status(code, BoundedText(text) + DeliveryText(delivery));
  status.SetPayload(kCallErrorUrl, absl::Cord(error.SerializeAsString()));
  return status;
}

}  // namespace

absl::Status CallFailure(CallError::Reason reason, CallError::Delivery delivery, absl::string_view text) {
  return WithCallError(CodeOfReason(reason), reason, delivery, text);
}

absl::Status ApplicationFailure(const absl::Status& error) {
  return WithCallError(error.code(), CallError::APPLICATION, CallError::DELIVERED, error.message());
}

std::optional<CallError> CallErrorOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kCallErrorUrl);
  CallError error;
  if (!payload.has_value() || !error.ParseFromString(std::string(*payload))) return std::nullopt;
  return error;
}

std::string QuotedExcerpt(absl::string_view text) {
  return absl::StrCat("\"", absl::CEscape(text.substr(0, kMaxExcerptBytes)),
                      text.size() > kMaxExcerptBytes ? "...\"" : "\"");
}

}  // namespace troupe
