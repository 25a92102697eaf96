// The method names and the LinkBatch encoding of link.proto.
//
// Batches are written and read with protobuf's coded streams. The generated class would hold one more string per frame,
// and could not limit their number while it parses.
#ifndef TROUPE_SERVER_PEER_LINK_WIRE_H_
#define TROUPE_SERVER_PEER_LINK_WIRE_H_

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "cluster/transport/lane_socket.h"
#include "cluster/transport/transport.h"

namespace troupe {

inline constexpr size_t kMaxLinkBatchBytes = kMaxFrameBytes + (64 << 10);
inline constexpr size_t kMaxLinkBatchMessages = 4096;

// For example "/troupe.internal.v1.LinkService/Actors".
std::string LinkMethodName(Lane lane);

// Builds serialized batches in a buffer that it reuses.
class LinkBatchWriter {
 public:
  void Add(LaneMessage::Kind kind, std::string_view bytes);
  std::string_view bytes() const { return bytes_; }
  void Clear();

 private:
  std::string bytes_;
};

// Replaces `messages` with those of the batch. Returns kInvalidArgument if it is malformed or exceeds a limit.
absl::Status ReadLinkBatch(std::string_view batch, std::vector<LaneMessage>& messages);

}  // namespace troupe

#endif  // TROUPE_SERVER_PEER_LINK_WIRE_H_
