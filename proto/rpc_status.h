// An absl::Status as the bytes of a google.rpc.Status, and back. So it travels in gRPC's trailer
// grpc-status-details-bin, and in the answers of a session.
#ifndef TROUPE_PROTO_RPC_STATUS_H_
#define TROUPE_PROTO_RPC_STATUS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/time/time.h"
#include "absl/types/optional.h"
#include "troupe/internal/v1/peer.pb.h"

namespace troupe {

// A code that this release does not know becomes UNKNOWN.
inline absl::Status StatusFromWire(int64_t code, absl::string_view message) {
  const bool known = code >= 0 && code <= static_cast<int>(absl::StatusCode::kUnauthenticated);
  return {known ? static_cast<absl::StatusCode>(code) : absl::StatusCode::kUnknown, message};
}

inline std::string EncodeStatus(const absl::Status& status) {
  internal::v1::StatusDetails details;
  details.set_code(status.raw_code());
  details.set_message(std::string(status.message()));
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) {
    google::protobuf::Any& any = *details.add_details();
    any.set_type_url(std::string(url));
    any.set_value(std::string(payload));
  });
  return details.SerializeAsString();
}

// Adds the details in `bytes` to the status.
inline void AddDetails(const std::string& bytes, absl::Status& status) {
  internal::v1::StatusDetails details;
  if (!details.ParseFromString(bytes)) return;
  for (const google::protobuf::Any& detail : details.details()) {
    status.SetPayload(detail.type_url(), absl::Cord(detail.value()));
  }
}

inline absl::Status DecodeStatus(const std::string& bytes) {
  internal::v1::StatusDetails details;
  if (!details.ParseFromString(bytes)) return absl::InternalError("the status of an answer is malformed");
  absl::Status status = StatusFromWire(details.code(), details.message());
  AddDetails(bytes, status);
  return status;
}

inline constexpr char kRetryInfoUrl[] = "type.googleapis.com/google.rpc.RetryInfo";

// Tells a caller who is refused for lack of room when to try again. Leaves any other status as it is.
inline absl::Status WithRetryHint(absl::Status status) {
  constexpr int kRetryAfterNanos = 100'000'000;
  if (!absl::IsResourceExhausted(status)) return status;
  internal::v1::RetryInfo hint;
  hint.mutable_retry_delay()->set_nanos(kRetryAfterNanos);
  status.SetPayload(kRetryInfoUrl, absl::Cord(hint.SerializeAsString()));
  return status;
}

// Returns after which time another try makes sense; nothing if it will never succeed.
inline std::optional<absl::Duration> RetryHintOf(const absl::Status& status) {
  const absl::optional<absl::Cord> payload = status.GetPayload(kRetryInfoUrl);
  internal::v1::RetryInfo hint;
  if (!payload.has_value() || !hint.ParseFromString(std::string(*payload))) return std::nullopt;
  return absl::Seconds(hint.retry_delay().seconds()) + absl::Nanoseconds(hint.retry_delay().nanos());
}

inline constexpr char kNotAppliedUrl[] = "type.googleapis.com/troupe.kv.v1.NotApplied";

// For the error of an attempt that has had no effect and will have none. Adds NotApplied to the two codes that would
// leave this open and to the refusal of a request ID that is in use, and leaves any other status as it is.
inline absl::Status AsRefusal(absl::Status status) {
  if (absl::IsUnavailable(status) || absl::IsResourceExhausted(status) || absl::IsAlreadyExists(status)) {
    status.SetPayload(kNotAppliedUrl, absl::Cord());
  }
  return status;
}

inline bool IsNotApplied(const absl::Status& status) { return status.GetPayload(kNotAppliedUrl).has_value(); }

// For quoting an error in another, whose outcome may differ: its text up to the promise that nothing was done. Those
// words are frozen, because nodes and clients of release 0.7 read them. No other code may look for them.
inline absl::string_view CauseOfRefusal(const absl::Status& error) {
  return error.message().substr(0, error.message().rfind("; nothing was done"));
}

}  // namespace troupe

#endif  // TROUPE_PROTO_RPC_STATUS_H_
