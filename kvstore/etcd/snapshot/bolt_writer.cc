#include "kvstore/etcd/snapshot/bolt_writer.h"

#include "kvstore/etcd/snapshot/bolt_format.h"

namespace troupe::etcd::bolt {
namespace {

// With one page for a leaf, values of a little over half a page would double the file.
constexpr size_t kPagesPerLeaf = 4;
// With etcd's keys, such a branch fills 4 KiB.
constexpr size_t kChildrenPerBranch = 120;
// bbolt panics when it deletes below a branch with fewer.
constexpr size_t kMinChildren = 2;

}  // namespace

Writer::Writer(const Layout& layout) : page_bytes_(layout.page_bytes) {
  for (; next_page_ < kMetaPages; ++next_page_) {
    Meta meta{.page_bytes = page_bytes_, .buckets = {layout.root}, .pages = layout.pages, .transaction = next_page_};
    meta.checksum = ChecksumOf(meta);
    output_.append(BytesOf(PageHeader{next_page_, PageHeader::kMeta})).append(BytesOf(meta));
    PadPage();
  }
}

void Writer::Add(std::string key, std::string value) {
  const size_t bytes = kElementBytes + key.size() + value.size();
  if (!leaf_.empty() && sizeof(PageHeader) + leaf_bytes_ + bytes > kPagesPerLeaf * page_bytes_) EndLeaf();
  leaf_.push_back({std::move(key), std::move(value)});
  leaf_bytes_ += bytes;
}

void Writer::EndBucket(std::string_view name) {
  if (leaf_.empty()) {
    buckets_[std::string(name)].append(BytesOf(BucketHeader())).append(BytesOf(PageHeader{.kind = PageHeader::kLeaf}));
    return;
  }
  EndLeaf();
  // Only the level above the root has a single child.
  for (size_t level = 0; branches_[level].size() > 1; ++level) {
    AddChild(level + 1, WriteNode(PageHeader::kBranch, branches_[level]));
  }
  buckets_.emplace(name, BytesOf(BucketHeader{branches_.back().front().child}));
  branches_.clear();
}

Layout Writer::Finish() {
  for (const auto& [name, bucket] : buckets_) leaf_.push_back({.key = name, .value = bucket, .is_bucket = true});
  const uint64_t root = WriteNode(PageHeader::kLeaf, leaf_).child;
  return {page_bytes_, next_page_, root};
}

void Writer::EndLeaf() {
  AddChild(0, WriteNode(PageHeader::kLeaf, leaf_));
  leaf_.clear();
  leaf_bytes_ = 0;
}

void Writer::AddChild(size_t level, Entry child) {
  if (level == branches_.size()) branches_.emplace_back();
  std::vector<Entry>& children = branches_[level];
  children.push_back(std::move(child));
  if (children.size() < kChildrenPerBranch + kMinChildren) return;
  Entry branch = WriteNode(PageHeader::kBranch, std::span(children).first(kChildrenPerBranch));
  children.erase(children.begin(), children.begin() + kChildrenPerBranch);
  AddChild(level + 1, std::move(branch));
}

Writer::Entry Writer::WriteNode(uint16_t kind, std::span<const Entry> entries) {
  std::string elements;
  size_t body_bytes = entries.size() * kElementBytes;
  for (const Entry& entry : entries) {
    const auto offset = static_cast<uint32_t>(body_bytes - elements.size());
    const auto key_bytes = static_cast<uint32_t>(entry.key.size());
    const auto value_bytes = static_cast<uint32_t>(entry.value.size());
    elements += kind == PageHeader::kLeaf ? BytesOf(LeafElement{entry.is_bucket, offset, key_bytes, value_bytes})
                                          : BytesOf(BranchElement{offset, key_bytes, entry.child});
    body_bytes += key_bytes + value_bytes;
  }
  const PageHeader header{.id = next_page_,
                          .kind = kind,
                          .elements = static_cast<uint16_t>(entries.size()),
                          .further_pages = static_cast<uint32_t>((sizeof(PageHeader) + body_bytes - 1) / page_bytes_)};
  output_.append(BytesOf(header)).append(elements);
  for (const Entry& entry : entries) output_.append(entry.key).append(entry.value);
  PadPage();
  next_page_ += 1 + header.further_pages;
  return {.key = entries.empty() ? "" : entries.front().key, .child = header.id};
}

void Writer::PadPage() { output_.resize((output_.size() + page_bytes_ - 1) / page_bytes_ * page_bytes_); }

}  // namespace troupe::etcd::bolt
