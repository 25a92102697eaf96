// Helpers for code that reads or writes Protobuf's wire format itself, to avoid copying or parsing a field.
// Protobuf's own equivalents are internal, and may change in any release.
#ifndef TROUPE_PROTO_WIRE_FIELDS_H_
#define TROUPE_PROTO_WIRE_FIELDS_H_

#include <google/protobuf/io/coded_stream.h>

#include <cstddef>
#include <cstdint>

namespace troupe::wire_fields {

// The lowest three bits of a tag. The other bits are the field's number.
enum FieldEncoding : uint8_t { kVarint, kFixed64, kDelimited, kStartGroup, kEndGroup, kFixed32 };

constexpr uint32_t DelimitedTag(int field) { return static_cast<uint32_t>(field) << 3 | kDelimited; }

// The size of a length-delimited field without its tag.
inline size_t DelimitedSize(size_t content_bytes) {
  return google::protobuf::io::CodedOutputStream::VarintSize32(static_cast<uint32_t>(content_bytes)) + content_bytes;
}

// Skips the field whose tag has just been read. Returns false if the field is malformed, or if its groups nest deeper
// than the stream's recursion limit.
inline bool SkipField(google::protobuf::io::CodedInputStream& input, uint32_t tag) {
  if (tag >> 3 == 0) return false;
  switch (tag & 7) {
    case kVarint: {
      uint64_t value = 0;
      return input.ReadVarint64(&value);
    }
    case kFixed64:
      return input.Skip(8);
    case kDelimited: {
      int size = 0;
      return input.ReadVarintSizeAsInt(&size) && input.Skip(size);
    }
    case kStartGroup: {
      if (!input.IncrementRecursionDepth()) return false;
      const uint32_t end_tag = tag - kStartGroup + kEndGroup;
      for (uint32_t inner = input.ReadTag(); inner != end_tag; inner = input.ReadTag()) {
        if (!SkipField(input, inner)) return false;
      }
      input.DecrementRecursionDepth();
      return true;
    }
    case kFixed32:
      return input.Skip(4);
    default:
      return false;
  }
}

}  // namespace troupe::wire_fields

#endif  // TROUPE_PROTO_WIRE_FIELDS_H_
