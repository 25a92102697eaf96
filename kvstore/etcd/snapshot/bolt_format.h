// The file format of bbolt, in which etcd stores its data.
//
// A file is an array of pages. Pages 0 and 1 each have a Meta, and the one with the later transaction counts. It names
// the root of a B+ tree whose values are buckets, and each bucket is another such tree. A node takes one or more
// consecutive pages: a PageHeader, its elements, and then their keys and values.
#ifndef TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_FORMAT_H_
#define TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_FORMAT_H_

#include <bit>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <type_traits>

namespace troupe::etcd::bolt {

// The structs below are stored as they are in memory.
static_assert(std::endian::native == std::endian::little);

template <typename Struct>
std::string_view BytesOf(const Struct& from) {
  static_assert(std::has_unique_object_representations_v<Struct>);
  return {reinterpret_cast<const char*>(&from), sizeof from};
}

inline constexpr uint32_t kMinPageBytes = 512;
inline constexpr uint64_t kMetaPages = 2;

struct PageHeader {
  static constexpr uint16_t kBranch = 1, kLeaf = 2, kMeta = 4;

  uint64_t id = 0;
  uint16_t kind = 0;
  uint16_t elements = 0;
  uint32_t further_pages = 0;
};

// In both kinds of element, the key's offset counts from the element.
struct BranchElement {
  uint32_t offset = 0;
  uint32_t key_bytes = 0;
  uint64_t child = 0;
};

struct LeafElement {
  uint32_t is_bucket = 0;
  uint32_t offset = 0;
  uint32_t key_bytes = 0;
  uint32_t value_bytes = 0;  // the value follows the key
};

inline constexpr size_t kElementBytes = sizeof(LeafElement);
static_assert(sizeof(BranchElement) == kElementBytes);

struct BucketHeader {
  uint64_t root = 0;  // 0 if its only leaf follows this header
  uint64_t sequence = 0;
};

struct Meta {
  uint32_t magic = 0xED0CDAED;
  uint32_t version = 2;
  uint32_t page_bytes = 0;
  uint32_t flags = 0;
  BucketHeader buckets = {};
  uint64_t free_list = ~uint64_t{0};  // none, so bbolt finds the free pages itself
  uint64_t pages = 0;
  uint64_t transaction = 0;
  uint64_t checksum = 0;
};

inline bool HasMagicNumber(std::string_view start_of_file) {
  return start_of_file.find(BytesOf(Meta().magic)) == sizeof(PageHeader);
}

// FNV-1a of the fields before the checksum.
inline uint64_t ChecksumOf(const Meta& meta) {
  uint64_t hash = 0xCBF29CE484222325;
  for (const char byte : BytesOf(meta).substr(0, offsetof(Meta, checksum))) {
    hash = (hash ^ static_cast<uint8_t>(byte)) * 0x100000001B3;
  }
  return hash;
}

}  // namespace troupe::etcd::bolt

#endif  // TROUPE_KVSTORE_ETCD_SNAPSHOT_BOLT_FORMAT_H_
