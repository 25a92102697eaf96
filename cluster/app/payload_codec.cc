#include "cluster/app/payload_codec.h"

#include <google/protobuf/util/json_util.h>

#include <memory>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "cluster/app/call_error.h"
#include "proto/json_mapping.h"

namespace troupe {
namespace {

using google::protobuf::Message;

// The parser's first line. It goes on to echo the input, with a caret under the fault.
std::string ParserComplaint(const std::string& text) {
  absl::string_view line = absl::string_view(text).substr(0, text.find('\n'));
  absl::ConsumePrefix(&line, ": ");
  absl::ConsumeSuffix(&line, ".");
  return std::string(line.substr(0, 300));
}

}  // namespace

absl::StatusOr<const ExposedMessage*> SelectMessage(const std::vector<ExposedMessage>& messages,
                                                    const actor::v1::Call& call) {
  const ExposedMessage* match = nullptr;
  int matches = 0;
  for (const ExposedMessage& message : messages) {
    if (message.name() == call.message()) return &message;
    if (message.prototype->GetDescriptor()->name() != call.message()) continue;
    match = &message;
    ++matches;
  }
  if (matches == 1) return match;
  const auto name = [](std::string* out, const ExposedMessage& message) { out->append(message.name()); };
  return Undelivered(CallError::UNKNOWN_MESSAGE,
                     absl::StrCat(call.actor(), matches == 0 ? " has no message " : " has several messages named ",
                                  QuotedExcerpt(call.message()), ": it accepts ", absl::StrJoin(messages, ", ", name)));
}

absl::StatusOr<std::string> PayloadAsProtobuf(const ExposedMessage& message, actor::v1::Call& call) {
  if (!call.has_json()) return std::move(*call.mutable_protobuf());
  const std::unique_ptr<Message> parsed(message.prototype->New());
  const auto status = google::protobuf::util::JsonStringToMessage(call.json(), parsed.get());
  // The parser has limited the nesting.
  const absl::Status fits = status.ok() ? CheckJsonMapping(*parsed->GetDescriptor(), call.json())
                                        : absl::InvalidArgumentError(ParserComplaint(std::string(status.message())));
  if (fits.ok()) return parsed->SerializeAsString();
  return Undelivered(CallError::MALFORMED, absl::StrCat("invalid JSON for ", message.name(), " (", fits.message(),
                                                        "): its form is ", DescribeMessage(message).json_template()));
}

absl::StatusOr<actor::v1::Reply> EncodeReply(const ExposedMessage& message, std::string bytes, bool as_json,
                                             size_t max_bytes) {
  actor::v1::Reply reply;
  if (message.reply_prototype != nullptr) reply.set_message(message.reply_prototype->GetDescriptor()->full_name());
  if (!as_json || bytes.size() > max_bytes) {
    reply.set_protobuf(std::move(bytes));
  } else if (message.reply_prototype == nullptr) {
    reply.set_json("{}");
  } else {
    const std::unique_ptr<Message> parsed(message.reply_prototype->New());
    if (!parsed->ParseFromString(bytes)) {
      return ApplicationFailure(absl::InternalError("the reply is invalid: a string field may not be UTF-8"));
    }
    absl::StatusOr<std::string> json = MessageAsJson(*parsed);
    if (!json.ok()) return ApplicationFailure(json.status());
    reply.set_json(*std::move(json));
  }
  const size_t size = reply.protobuf().size() + reply.json().size();
  if (size <= max_bytes) return reply;
  return CallFailure(CallError::TOO_LARGE, CallError::DELIVERED,
                     absl::StrCat("the reply has ", size, " bytes, and the limit is ", max_bytes));
}

actor::v1::MessageType DescribeMessage(const ExposedMessage& message) {
  actor::v1::MessageType type;
  type.set_name(message.name());
  if (message.reply_prototype != nullptr) type.set_reply(message.reply_prototype->GetDescriptor()->full_name());
  type.set_json_template(MessageAsJson(*message.prototype).value_or("{}"));
  return type;
}

}  // namespace troupe
