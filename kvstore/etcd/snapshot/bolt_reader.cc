#include "kvstore/etcd/snapshot/bolt_reader.h"

#include <algorithm>
#include <optional>

#include "absl/strings/str_cat.h"

namespace troupe::etcd::bolt {
namespace {

constexpr int kMaxDepth = 24;
constexpr size_t kMaxBoltKeyBytes = 32 << 10;
constexpr size_t kMaxEntryBytes = 16 << 20;
// Holds the elements of any node. Entries beyond this are read one by one.
constexpr size_t kMaxBufferedBytes = sizeof(PageHeader) + UINT16_MAX * kElementBytes;

// What lies beyond the bytes keeps its default.
template <typename Struct>
Struct StructAt(std::string_view bytes, size_t offset = 0) {
  Struct result;
  if (offset < bytes.size()) bytes.copy(reinterpret_cast<char*>(&result), sizeof result, offset);
  return result;
}

absl::StatusOr<Meta> ReadMeta(const Input& input, uint64_t page_offset) {
  const uint64_t offset = page_offset + sizeof(PageHeader);
  if (offset + sizeof(Meta) > input.bytes) return absl::DataLossError("the snapshot is truncated within its header");
  const absl::StatusOr<std::string> bytes = input.read(offset, sizeof(Meta));
  if (!bytes.ok()) return bytes.status();
  const auto meta = StructAt<Meta>(*bytes);
  if (meta.magic != Meta().magic || meta.version != Meta().version || meta.checksum != ChecksumOf(meta) ||
      meta.page_bytes < kMinPageBytes) {
    return Damaged("it lacks the header of etcd's database");
  }
  return meta;
}

absl::StatusOr<Meta> ReadLatestMeta(const Input& input) {
  // bbolt would make do with one valid Meta, but the other may have had the last writes.
  const absl::StatusOr<Meta> first = ReadMeta(input, 0);
  if (!first.ok()) return first.status();
  const absl::StatusOr<Meta> second = ReadMeta(input, first->page_bytes);
  if (!second.ok()) return second.status();
  return first->transaction > second->transaction ? *first : *second;
}

// One visit of one tree.
class TreeWalk {
 public:
  TreeWalk(const Input& input, const Meta& meta, Reader::Visitor visit) : input_(input), meta_(meta), visit_(visit) {}

  absl::Status VisitBucket(std::string_view bucket) {
    if (bucket.size() < sizeof(BucketHeader)) return Damaged("a bucket has no root");
    if (const uint64_t root = StructAt<BucketHeader>(bucket).root; root != 0) return VisitPage(root, 0);
    bucket.remove_prefix(sizeof(BucketHeader));
    return VisitNode({.bytes = bucket.size(), .start = bucket}, 0);
  }

 private:
  struct Node {
    uint64_t offset = 0;
    uint64_t bytes = 0;
    std::string_view start;  // the part that is in memory
  };

  absl::Status VisitPage(uint64_t id, int depth) {
    if (id >= meta_.pages) return Damaged(absl::StrCat("page ", id, " is beyond its end"));
    const uint64_t offset = id * meta_.page_bytes;
    absl::StatusOr<std::string> start = input_.read(offset, sizeof(PageHeader));
    if (!start.ok()) return start.status();
    const auto header = StructAt<PageHeader>(*start);
    const uint64_t pages = uint64_t{1} + header.further_pages, bytes = pages * meta_.page_bytes;
    if (header.id != id || pages > meta_.pages - id) return Damaged(absl::StrCat("page ", id, " has a wrong header"));
    visited_pages_ += pages;
    if (depth > kMaxDepth || visited_pages_ > meta_.pages) return Damaged("its pages do not form a tree");
    start = input_.read(offset, std::min<uint64_t>(bytes, kMaxBufferedBytes));
    return start.ok() ? VisitNode({offset, bytes, *start}, depth) : start.status();
  }

  absl::Status VisitNode(const Node& node, int depth) {
    const auto header = StructAt<PageHeader>(node.start);
    if (ElementOffset(header.elements) > node.bytes) return Damaged("a page has too many entries");
    if (header.kind == PageHeader::kLeaf) return VisitLeaf(node, header.elements);
    if (header.kind != PageHeader::kBranch) return Damaged("a page is neither a branch nor a leaf");
    for (size_t i = header.elements; i-- > 0;) {
      const uint64_t child = StructAt<BranchElement>(node.start, ElementOffset(i)).child;
      if (absl::Status visited = VisitPage(child, depth + 1); !visited.ok()) return visited;
    }
    return absl::OkStatus();
  }

  absl::Status VisitLeaf(const Node& node, size_t elements) {
    uint64_t end = node.bytes;
    for (size_t i = elements; i-- > 0;) {
      const auto element = StructAt<LeafElement>(node.start, ElementOffset(i));
      const uint64_t begin = ElementOffset(i) + element.offset;
      const uint64_t bytes = uint64_t{element.key_bytes} + element.value_bytes;
      if (begin + bytes > end || element.key_bytes > kMaxBoltKeyBytes) return Damaged("an entry exceeds its space");
      if (absl::Status visited = VisitEntry(node, begin, bytes, element.key_bytes); !visited.ok()) return visited;
      end = begin;
    }
    return absl::OkStatus();
  }

  absl::Status VisitEntry(const Node& node, uint64_t begin, size_t bytes, size_t key_bytes) {
    if (bytes > kMaxEntryBytes) {
      return absl::OutOfRangeError("the snapshot has a value above 16 MiB; delete it in etcd, compact, and save again");
    }
    const bool buffered = begin + bytes <= node.start.size();
    const absl::StatusOr<std::string> read = buffered ? std::string() : input_.read(node.offset + begin, bytes);
    if (!read.ok()) return read.status();
    const std::string_view entry = buffered ? node.start.substr(begin, bytes) : std::string_view(*read);
    const std::string_view key = entry.substr(0, key_bytes);
    if (previous_key_.has_value() && key >= *previous_key_) return Damaged("its entries are out of order");
    previous_key_ = key;
    return visit_(key, entry.substr(key_bytes));
  }

  static uint64_t ElementOffset(size_t index) { return sizeof(PageHeader) + index * kElementBytes; }

  const Input& input_;
  const Meta& meta_;
  const Reader::Visitor visit_;
  uint64_t visited_pages_ = 0;
  std::optional<std::string> previous_key_;
};

}  // namespace

absl::Status Damaged(const std::string& detail) { return absl::DataLossError("the snapshot is damaged: " + detail); }

absl::StatusOr<uint64_t> DeclaredBytes(std::string_view start) {
  const auto read = [start](uint64_t offset, size_t bytes) { return std::string(start.substr(offset, bytes)); };
  const absl::StatusOr<Meta> meta = ReadLatestMeta({start.size(), read});
  if (!meta.ok()) return meta.status();
  if (meta->pages > UINT64_MAX / meta->page_bytes) return Damaged("its header has an impossible size");
  return meta->pages * meta->page_bytes;
}

absl::StatusOr<Reader> Reader::Open(Input input) {
  const absl::StatusOr<Meta> latest = ReadLatestMeta(input);
  if (!latest.ok()) return latest.status();
  const Meta& meta = *latest;
  if (const uint64_t pages = input.bytes / meta.page_bytes; pages < meta.pages) {
    return absl::DataLossError(absl::StrCat("the snapshot is truncated: it has ", pages, " of ", meta.pages, " pages"));
  }
  return Reader(std::move(input), meta);
}

absl::Status Reader::VisitBackwards(std::string_view bucket, Visitor visit) const {
  std::optional<std::string> found;
  const auto find = [&](std::string_view name, std::string_view value) {
    if (name == bucket) found = value;
    return absl::OkStatus();
  };
  if (absl::Status read = TreeWalk(input_, meta_, find).VisitBucket(BytesOf(meta_.buckets)); !read.ok()) return read;
  if (!found.has_value()) return Damaged("it lacks the bucket " + std::string(bucket));
  return TreeWalk(input_, meta_, visit).VisitBucket(*found);
}

}  // namespace troupe::etcd::bolt
