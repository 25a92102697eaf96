// A CallError in an absl::Status, as both nodes and clients write and read it.
#ifndef TROUPE_PROTO_CALL_STATUS_H_
#define TROUPE_PROTO_CALL_STATUS_H_

#include <optional>
#include <string>

#include "absl/status/status.h"
#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

inline constexpr char kCallErrorUrl[] = "type.googleapis.com/troupe.actor.v1.CallError";

// These texts are frozen, because nodes and SDKs of release 0.7 send and read them.
inline absl::string_view DeliverySuffix(actor::v1::CallError::Delivery delivery) {
  if (delivery == actor::v1::CallError::NOT_DELIVERED) return "; the message was not delivered";
  if (delivery == actor::v1::CallError::DELIVERED) return "; the message was delivered";
  return "; the message may have been delivered";
}

// Adds the CallError to the details, and the delivery to the end of the text.
inline absl::Status WithCallError(const absl::Status& status, const actor::v1::CallError& error) {
  absl::Status result(status.code(), absl::StrCat(status.message(), DeliverySuffix(error.delivery())));
  status.ForEachPayload([&](absl::string_view url, const absl::Cord& payload) {
    result.SetPayload(url, absl::Cord(std::string(payload)));
  });
  result.SetPayload(kCallErrorUrl, absl::Cord(error.SerializeAsString()));
  return result;
}

inline absl::Status WithCallError(const absl::Status& status, actor::v1::CallError::Reason reason,
                                  actor::v1::CallError::Delivery delivery) {
  actor::v1::CallError error;
  error.set_reason(reason);
  error.set_delivery(delivery);
  return WithCallError(status, error);
}

inline std::optional<actor::v1::CallError> CallErrorOf(const absl::Status& status) {
  const auto payload = status.GetPayload(kCallErrorUrl);
  actor::v1::CallError error;
  if (!payload.has_value() || !error.ParseFromString(std::string(*payload))) return std::nullopt;
  return error;
}

// The text that WithCallError was given.
inline absl::string_view CauseWithoutDelivery(const absl::Status& status) {
  const std::optional<actor::v1::CallError> error = CallErrorOf(status);
  const absl::string_view text = status.message();
  return error.has_value() ? text.substr(0, text.rfind(DeliverySuffix(error->delivery()))) : text;
}

}  // namespace troupe

#endif  // TROUPE_PROTO_CALL_STATUS_H_
