#include "server/rpc/message_reader.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// Moves bytes to `out` until it has `size`. Returns whether it does.
bool FillTo(size_t size, std::string_view& bytes, std::string& out) {
  const std::string_view part = bytes.substr(0, size - out.size());
  out.append(part);
  bytes.remove_prefix(part.size());
  return out.size() == size;
}

}  // namespace

MessageReader::Event MessageReader::Read(std::string_view& bytes) {
  if (in_body_) {
    if (!FillTo(start_.size, bytes, body_)) return Event::kNeedsMore;
    in_body_ = false;
    return Event::kMessage;
  }
  if (!FillTo(kMessagePrefix, bytes, prefix_)) return Event::kNeedsMore;
  start_ = ReadMessageStart(prefix_);
  prefix_.clear();
  in_body_ = true;
  return Event::kPrefix;
}

absl::Status MessageReader::CheckStart(size_t max_bytes, bool gzip) const {
  if (start_.compressed && !gzip) {
    return absl::UnimplementedError("this compression is not supported; use grpc-encoding gzip, or none");
  }
  if (start_.size <= max_bytes) return absl::OkStatus();
  // Other gRPC servers answer RESOURCE_EXHAUSTED. Here that means overload, and would invite retries without end.
  return absl::InvalidArgumentError(
      absl::StrCat("a request has at most ", max_bytes, " bytes, and this one has ", start_.size));
}

std::string MessageReader::TakeMessage() { return std::exchange(body_, std::string()); }

}  // namespace troupe
