#include "cluster/app/call_error.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "cluster/remote/wire_format.h"
#include "cluster/remote/wire_status.h"

namespace troupe {
namespace {

// The text travels twice in gRPC trailers, once percent-encoded, and clients limit those to 8 KiB.
constexpr size_t kMaxCallErrorBytes = 1000;
constexpr size_t kMaxExcerptBytes = 100;

bool IsCodeOfUncaughtError(absl::StatusCode code) {
  return code == absl::StatusCode::kInternal || code == absl::StatusCode::kUnknown;
}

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
    case CallError::DENIED:
      return absl::StatusCode::kPermissionDenied;
    case CallError::CALL_CYCLE:
    case CallError::SUSPENDED:
    case CallError::UPGRADE_NEEDED:
      return absl::StatusCode::kFailedPrecondition;
    case CallError::DUPLICATE:
    case CallError::REQUEST_ID_IN_USE:
      return absl::StatusCode::kAlreadyExists;
    default:
      return absl::StatusCode::kUnknown;
  }
}

// Valid UTF-8 of limited length, whatever a handler or a parser has put into the text.
std::string BoundedText(absl::string_view text) {
  std::string bounded(text);
  if (!IsUtf8(bounded)) bounded = absl::CEscape(bounded);
  if (bounded.size() <= kMaxCallErrorBytes) return bounded;
  return std::string(Utf8Prefix(bounded, kMaxCallErrorBytes)) + "...";
}

}  // namespace

absl::Status CallFailure(CallError::Reason reason, CallError::Delivery delivery, absl::string_view text) {
  return WithCallError(absl::Status(CodeOfReason(reason), BoundedText(text)), reason, delivery);
}

absl::Status ApplicationFailure(const absl::Status& error) {
  return WithCallError(absl::Status(error.code(), BoundedText(error.message())), CallError::APPLICATION,
                       CallError::DELIVERED);
}

absl::Status TurnFailure(const absl::Status& error, std::optional<absl::string_view> chosen,
                         absl::string_view message_id) {
  CallError details;
  details.set_reason(CallError::APPLICATION);
  details.set_delivery(CallError::DELIVERED);
  if (chosen.has_value() ? chosen->empty() : IsCodeOfUncaughtError(error.code())) {
    details.set_public_message(absl::StrCat(kInternalError, " in message ", message_id));
  } else if (chosen.has_value()) {
    details.set_public_message(BoundedText(*chosen));
  }
  return WithCallError(absl::Status(error.code(), BoundedText(error.message())), details);
}

std::string PublicErrorText(absl::StatusCode code, absl::string_view text) {
  return IsCodeOfUncaughtError(code) ? kInternalError : std::string(text.substr(0, text.find(kCausedBy)));
}

absl::Status ClassifyRouteError(const absl::Status& error, const std::string& where) {
  const std::string cause = absl::StrCat(" (", error.message(), ")");
  switch (error.code()) {
    case absl::StatusCode::kUnavailable:
      return Undelivered(CallError::HOST_UNAVAILABLE, where + " is unavailable" + cause);
    case absl::StatusCode::kResourceExhausted:
      return CallFailure(CallError::OVERLOADED, AnswerWasLost(error) ? CallError::DELIVERED : CallError::NOT_DELIVERED,
                         "too many calls are queued for " + where + cause);
    case absl::StatusCode::kDeadlineExceeded:
      return CallFailure(CallError::TIMEOUT, CallError::MAYBE_DELIVERED, where + " did not reply before the deadline");
    default:
      return CallFailure(CallError::CONNECTION_LOST, CallError::MAYBE_DELIVERED, "lost contact with " + where + cause);
  }
}

std::string QuotedExcerpt(absl::string_view text) {
  return absl::StrCat("\"", absl::CEscape(text.substr(0, kMaxExcerptBytes)),
                      text.size() > kMaxExcerptBytes ? "...\"" : "\"");
}

}  // namespace troupe
