#include "server/peer/link_wire.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <cstdint>

#include "absl/strings/str_cat.h"
#include "proto/wire_fields.h"
#include "troupe/internal/v1/link.pb.h"

namespace troupe {
namespace {

using google::protobuf::io::CodedInputStream;
using google::protobuf::io::CodedOutputStream;
using internal::v1::LinkBatch;
using wire_fields::DelimitedTag;

// A buffer that grew beyond this for a large frame is released.
constexpr size_t kKeptBufferBytes = 512 << 10;

// Indexed by LaneMessage::Kind.
constexpr std::array<uint32_t, 4> kTags = {
    DelimitedTag(LinkBatch::kFramesFieldNumber), DelimitedTag(LinkBatch::kHelloFieldNumber),
    DelimitedTag(LinkBatch::kFarewellFieldNumber), DelimitedTag(LinkBatch::kWhoFieldNumber)};

absl::Status Malformed() { return absl::InvalidArgumentError("a malformed LinkBatch"); }

}  // namespace

std::string LinkMethodName(Lane lane) {
  constexpr std::array<const char*, kLanes> kNames = {"Control", "Raft", "Actors", "Bulk", "Beats"};
  return absl::StrCat("/troupe.internal.v1.LinkService/", kNames[static_cast<size_t>(lane)]);
}

void LinkBatchWriter::Add(LaneMessage::Kind kind, std::string_view bytes) {
  std::array<uint8_t, 10> header;  // two varints of 32 bits
  uint8_t* end = CodedOutputStream::WriteTagToArray(kTags[static_cast<size_t>(kind)], header.data());
  end = CodedOutputStream::WriteVarint32ToArray(static_cast<uint32_t>(bytes.size()), end);
  bytes_.append(reinterpret_cast<const char*>(header.data()), static_cast<size_t>(end - header.data()));
  bytes_.append(bytes);
}

void LinkBatchWriter::Clear() {
  bytes_.clear();
  if (bytes_.capacity() > kKeptBufferBytes) bytes_.shrink_to_fit();
}

absl::Status ReadLinkBatch(std::string_view batch, std::vector<LaneMessage>& messages) {
  messages.clear();
  if (batch.size() > kMaxLinkBatchBytes) return absl::InvalidArgumentError("a batch above the limit");
  CodedInputStream input(reinterpret_cast<const uint8_t*>(batch.data()), static_cast<int>(batch.size()));
  while (const uint32_t tag = input.ReadTag()) {
    const auto* known = std::find(kTags.begin(), kTags.end(), tag);
    if (known == kTags.end()) {
      if (!wire_fields::SkipField(input, tag)) return Malformed();
      continue;
    }
    int size = 0;
    if (!input.ReadVarintSizeAsInt(&size)) return Malformed();
    const auto start = static_cast<size_t>(input.CurrentPosition());
    if (!input.Skip(size)) return Malformed();
    const std::string_view bytes = batch.substr(start, static_cast<size_t>(size));
    if (bytes.size() > kMaxFrameBytes) return absl::InvalidArgumentError("a frame above the limit");
    if (messages.size() == kMaxLinkBatchMessages) return absl::InvalidArgumentError("too many frames in a batch");
    messages.push_back({static_cast<LaneMessage::Kind>(known - kTags.begin()), std::string(bytes)});
  }
  return input.ConsumedEntireMessage() ? absl::OkStatus() : Malformed();
}

}  // namespace troupe
