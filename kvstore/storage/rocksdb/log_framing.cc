#include "kvstore/storage/rocksdb/log_framing.h"

#include <bit>
#include <cstdint>
#include <string>
#include <string_view>

namespace troupe {
namespace {

// A file is a sequence of blocks, and no record crosses a block's end. A record is checksum(4) length(2) type(1)
// payload, with little-endian numbers. The checksum covers type and payload.
constexpr size_t kLengthOffset = 4;
constexpr size_t kTypeOffset = 6;
constexpr size_t kHeaderBytes = 7;
// Full record, first, middle and last fragment. The other types need options that release 0.1 did not set.
constexpr char kMinType = 1;
constexpr char kMaxType = 4;
constexpr std::string_view kRecycledTypes = "\x05\x06\x07\x08\x0b";

uint32_t ReadLittleEndian(std::string_view bytes) {
  uint32_t number = 0;
  for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte) number = number << 8 | static_cast<uint8_t>(*byte);
  return number;
}

bool IsZeros(std::string_view bytes) { return bytes.find_first_not_of('\0') == std::string_view::npos; }

// Whether the record's checksum, a masked CRC-32C, matches some prefix of it. The record is then complete, whatever its
// length field says.
bool ChecksumMatchesPrefix(std::string_view record) {
  constexpr uint32_t kPolynomial = 0x82f63b78, kMaskDelta = 0xa282ead8;
  const uint32_t expected = std::rotl(ReadLittleEndian(record.substr(0, kLengthOffset)) - kMaskDelta, 15);
  uint32_t crc = ~uint32_t{0};
  for (const char byte : record.substr(kTypeOffset)) {
    crc ^= static_cast<uint8_t>(byte);
    for (int bit = 0; bit < 8; ++bit) crc = (crc >> 1) ^ ((crc & 1) * kPolynomial);
    if (~crc == expected) return true;
  }
  return false;
}

LogFraming CheckBlock(std::string_view block) {
  // The end of a block is padding if no header fits into it.
  for (size_t offset = 0; offset < block.size() && offset + kHeaderBytes <= kLogBlockBytes;) {
    const std::string_view record = block.substr(offset);
    if (record.size() < kHeaderBytes || IsZeros(record)) return LogFraming::kTornTail;
    if (record[kTypeOffset] < kMinType || record[kTypeOffset] > kMaxType) return LogFraming::kDamaged;
    offset += kHeaderBytes + ReadLittleEndian(record.substr(kLengthOffset, 2));
    if (offset > kLogBlockBytes) return LogFraming::kDamaged;
    if (offset > block.size()) return ChecksumMatchesPrefix(record) ? LogFraming::kDamaged : LogFraming::kTornTail;
  }
  return LogFraming::kIntact;
}

}  // namespace

bool HasRecycledRecord(std::string_view block) {
  for (size_t offset = 0; offset + kHeaderBytes <= block.size();) {
    // RocksDB takes a header without length and type for padding, and skips the rest of the block.
    if (IsZeros(block.substr(offset + kLengthOffset, kHeaderBytes - kLengthOffset))) return false;
    if (kRecycledTypes.find(block[offset + kTypeOffset]) != std::string_view::npos) return true;
    offset += kHeaderBytes + ReadLittleEndian(block.substr(offset + kLengthOffset, 2));
  }
  return false;
}

LogFraming CheckLogFraming(std::istream& file) {
  LogFraming framing = LogFraming::kIntact;
  std::string buffer(kLogBlockBytes, '\0');
  while (file.read(buffer.data(), kLogBlockBytes).gcount() > 0) {
    const std::string_view block(buffer.data(), static_cast<size_t>(file.gcount()));
    if (framing == LogFraming::kIntact) {
      framing = CheckBlock(block);
    } else if (!IsZeros(block)) {
      return LogFraming::kDamaged;
    }
  }
  return file.eof() ? framing : LogFraming::kDamaged;
}

}  // namespace troupe
