// Converts between what clients send and receive (a message name, and JSON or protobuf bytes) and an actor's types.
#ifndef TROUPE_CLUSTER_APP_PAYLOAD_CODEC_H_
#define TROUPE_CLUSTER_APP_PAYLOAD_CODEC_H_

#include <cstddef>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "cluster/app/actor_catalog.h"
#include "troupe/actor/v1/actor.pb.h"

namespace troupe {

inline constexpr size_t kMaxCallPayloadBytes = 1 << 20;

// All errors are those of call_error.h.

// The one of the actor's `messages` that the call names, by its full name or its last part.
absl::StatusOr<const ExposedMessage*> SelectMessage(const std::vector<ExposedMessage>& messages,
                                                    const actor::v1::Call& call);
// The call's payload as protobuf bytes.
absl::StatusOr<std::string> PayloadAsProtobuf(const ExposedMessage& message, actor::v1::Call& call);
// The reply to `message`, from its protobuf bytes.
absl::StatusOr<actor::v1::Reply> EncodeReply(const ExposedMessage& message, std::string bytes, bool as_json,
                                             size_t max_bytes = kMaxCallPayloadBytes);

actor::v1::MessageType DescribeMessage(const ExposedMessage& message);

}  // namespace troupe

#endif  // TROUPE_CLUSTER_APP_PAYLOAD_CODEC_H_
