// SWIM's messages as protobuf.
#ifndef TROUPE_CLUSTER_MEMBERSHIP_SWIM_WIRE_H_
#define TROUPE_CLUSTER_MEMBERSHIP_SWIM_WIRE_H_

#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "cluster/swim/message.h"
#include "troupe/internal/v1/membership.pb.h"

namespace troupe {

std::string EncodeSwimMessage(const swim::Message& message, const internal::v1::LineageStamp* stamp = nullptr);

// kInvalidArgument: the bytes are no message of SWIM.
absl::StatusOr<swim::Message> DecodeSwimMessage(const std::string& bytes,
                                                std::optional<internal::v1::LineageStamp>* stamp = nullptr);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_MEMBERSHIP_SWIM_WIRE_H_
