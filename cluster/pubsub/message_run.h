// Consecutive messages for the same recipients, which are routed, queued and sent as one string of bytes. Pure.
//
// A run owns its bytes, so a slow subscriber keeps no more memory than is counted for it.
#ifndef TROUPE_CLUSTER_PUBSUB_MESSAGE_RUN_H_
#define TROUPE_CLUSTER_PUBSUB_MESSAGE_RUN_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "troupe/messaging/v1/pubsub.pb.h"

namespace troupe::pubsub {

struct MessageRun {
  // A single message may be larger.
  static constexpr size_t kMaxBytes = 32 << 10;

  // A SubscribeResponse that has only messages. Concatenation merges several into one response.
  std::string bytes;
  uint32_t length = 0;
};
using SharedRun = std::shared_ptr<const MessageRun>;

// Appends the message in the encoding of a run.
void AppendToRun(const messaging::v1::TopicMessage& message, std::string& bytes);
SharedRun RunOf(const messaging::v1::TopicMessage& message);

// Passes the bytes of each message, which are a run of one.
void SplitRun(const MessageRun& run, absl::FunctionRef<void(std::string_view)> take);

// Whether bytes from another node are a run of `length` messages, none of which asks for an acknowledgement.
bool IsValidRun(std::string_view bytes, uint32_t length);

// Parses the messages of a PublishRequest one after the other into the same object, so that none allocates. Returns
// false if the request is malformed, possibly after some calls of `take`.
bool ParsePublishedMessages(std::string_view request, absl::FunctionRef<void(messaging::v1::TopicMessage&)> take);

}  // namespace troupe::pubsub

#endif  // TROUPE_CLUSTER_PUBSUB_MESSAGE_RUN_H_
