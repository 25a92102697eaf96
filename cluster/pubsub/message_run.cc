#include "cluster/pubsub/message_run.h"

#include <glog/logging.h>
#include <google/protobuf/io/coded_stream.h>

#include <utility>

#include "proto/wire_fields.h"

namespace troupe::pubsub {
namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;
using messaging::v1::TopicMessage;

constexpr uint32_t kPublishedTag = wire_fields::DelimitedTag(messaging::v1::PublishRequest::kMessagesFieldNumber);
constexpr uint32_t kRunTag = wire_fields::DelimitedTag(messaging::v1::SubscribeResponse::kMessagesFieldNumber);

// Calls `take(field, content)` for each length-delimited field with the tag `wanted`, and skips the others. `field`
// includes the tag and the length. Returns false if `take` does, or if the bytes are malformed.
template <typename Take>
bool ForEachField(std::string_view bytes, uint32_t wanted, Take take) {
  CodedInputStream input(reinterpret_cast<const uint8_t*>(bytes.data()), static_cast<int>(bytes.size()));
  for (size_t begin = 0; begin < bytes.size(); begin = input.CurrentPosition()) {
    if (const uint32_t tag = input.ReadTag(); tag != wanted) {
      if (!wire_fields::SkipField(input, tag)) return false;
      continue;
    }
    int size = 0;
    if (!input.ReadVarintSizeAsInt(&size) || !input.Skip(size)) return false;
    const std::string_view field = bytes.substr(begin, input.CurrentPosition() - begin);
    if (!take(field, field.substr(field.size() - size))) return false;
  }
  return true;
}

bool ParseInto(TopicMessage& message, std::string_view content) {
  return message.ParseFromArray(content.data(), static_cast<int>(content.size()));
}

}  // namespace

void AppendToRun(const TopicMessage& message, std::string& bytes) {
  const size_t begin = bytes.size();
  const size_t size = message.ByteSizeLong();
  bytes.resize(begin + CodedOutputStream::VarintSize32(kRunTag) + wire_fields::DelimitedSize(size));
  uint8_t* next = CodedOutputStream::WriteTagToArray(kRunTag, reinterpret_cast<uint8_t*>(&bytes[begin]));
  next = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(size), next);
  (void)message.SerializeWithCachedSizesToArray(next);
}

SharedRun RunOf(const TopicMessage& message) {
  MessageRun run{.length = 1};
  AppendToRun(message, run.bytes);
  return std::make_shared<const MessageRun>(std::move(run));
}

void SplitRun(const MessageRun& run, absl::FunctionRef<void(std::string_view)> take) {
  CHECK(ForEachField(run.bytes, kRunTag, [&](std::string_view field, std::string_view) {
    take(field);
    return true;
  }));
}

bool IsValidRun(std::string_view bytes, uint32_t length) {
  if (length > 1 && bytes.size() > MessageRun::kMaxBytes) return false;
  TopicMessage message;
  size_t messages = 0;
  size_t their_bytes = 0;
  const bool parsed = ForEachField(bytes, kRunTag, [&](std::string_view field, std::string_view content) {
    ++messages;
    their_bytes += field.size();
    // Subscribers parse these very bytes, and their parsers reject some padded tags and lengths that this one accepts.
    return field.size() == 1 + wire_fields::DelimitedSize(content.size()) && ParseInto(message, content) &&
           message.ack_token() == 0;
  });
  return parsed && messages == length && their_bytes == bytes.size();
}

bool ParsePublishedMessages(std::string_view request, absl::FunctionRef<void(TopicMessage&)> take) {
  TopicMessage message;
  return ForEachField(request, kPublishedTag, [&](std::string_view, std::string_view content) {
    if (!ParseInto(message, content)) return false;
    take(message);
    return true;
  });
}

}  // namespace troupe::pubsub
