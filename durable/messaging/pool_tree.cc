#include "durable/messaging/pool_tree.h"

#include <algorithm>
#include <cstddef>
#include <set>
#include <utility>

#include "absl/status/statusor.h"
#include "absl/strings/str_cat.h"
#include "durable/messaging/pool_garbage.h"
#include "durable/messaging/pool_reader.h"

namespace troupe {
namespace {

// A document of this size stays in the state.
constexpr uint64_t kSmallDocumentBytes = 2048;
// A larger value gets rows. An object gives them up again at half of this.
constexpr uint64_t kMaxInlineBytes = 256;
// On average, a bucket has between half of this and this. An update of 1,000 buckets then fits into a commit.
constexpr uint64_t kBucketBytes = 1024;
constexpr size_t kTextRowBytes = 32 << 10;
// An update frees subtrees of up to this size itself, until it has deleted so many rows.
constexpr uint64_t kMaxReleasedBytes = 4096;
constexpr uint32_t kMaxReleasedRows = 1024;
constexpr uint64_t kEmptyObjectBytes = 2;

void SortMembers(PoolNode& holder) {
  auto& members = *holder.mutable_members();
  std::sort(members.pointer_begin(), members.pointer_end(),
            [](const PoolNode* a, const PoolNode* b) { return a->key() < b->key(); });
}

// Returns the size of the key and its colon as JSON.
uint64_t NameMember(PoolNode& member, const std::string& key) {
  std::string quoted = QuotedPoolKey(key);
  const uint64_t bytes = quoted.size() + 1;
  member.set_key(StoredPoolKey(key));
  if (key.size() > kMaxPlainKeyBytes) member.mutable_name()->set_json(std::move(quoted));
  return bytes;
}

void FillPoolNode(PoolNode& node, const nlohmann::json& value) {
  if (!value.is_object()) return node.set_json(value.dump());
  uint64_t bytes = kEmptyObjectBytes + (value.empty() ? 0 : value.size() - 1);
  for (const auto& [key, child] : value.get_ref<const nlohmann::json::object_t&>()) {
    PoolNode& member = *node.add_members();
    FillPoolNode(member, child);
    bytes += NameMember(member, key) + JsonBytesOf(member);
  }
  SortMembers(node);
  node.set_bytes(bytes);
}

// The trail's last object now has so many bytes.
void ResizeTrail(const PoolTree::Trail& trail, uint64_t bytes) {
  const uint64_t before = trail.back()->bytes();
  for (PoolNode* const object : trail) object->set_bytes(object->bytes() - before + bytes);
}

uint64_t WeightOfMembers(const PoolNode& holder) {
  uint64_t weight = 0;
  for (const PoolNode& member : holder.members()) weight += member.ByteSizeLong();
  return weight;
}

uint32_t BucketsFor(uint64_t weight, uint32_t current) {
  if (weight <= (current == 0 ? kMaxInlineBytes : kMaxInlineBytes / 2)) return 0;
  const uint64_t least = (weight + kBucketBytes - 1) / kBucketBytes;
  return static_cast<uint32_t>(std::clamp<uint64_t>(current, least, 2 * weight / kBucketBytes + 1));
}

bool HasPoolRows(const PoolNode& node) {
  return node.rows() > 0 || node.name().rows() > 0 || std::ranges::any_of(node.members(), HasPoolRows);
}

}  // namespace

PoolTree::PoolTree(internal::v1::StoredPool& pool, durable::TurnRows& rows)
    : pool_(pool), rows_(rows), had_rows_(pool.has_root()) {
  if (had_rows_) return;
  FillPoolNode(root(), pool.document().empty() ? nlohmann::json::object() : nlohmann::json::parse(pool.document()));
  pool.clear_document();
}

PoolNode& PoolTree::LoadBucket(const PoolNode& object, uint32_t index) {
  const auto [entry, is_new] = buckets_.try_emplace(PoolRowOf(object, index));
  Bucket& bucket = entry->second;
  if (is_new && index < object.rows()) {
    bucket.stored = rows_.Get(entry->first);
    if (!bucket.holder.ParseFromString(bucket.stored)) status_.Update(DamagedPoolError());
    bucket.stored_weight = WeightOfMembers(bucket.holder);
  }
  return bucket.holder;
}

PoolNode& PoolTree::HolderOf(PoolNode& object, const std::string& stored_key) {
  if (object.rows() == 0) return object;
  return LoadBucket(object, BucketOfHash(HashOfMember(object.id(), stored_key), object.rows()));
}

PoolNode* PoolTree::Find(PoolNode& object, const std::string& key) {
  const std::string stored_key = StoredPoolKey(key);
  PoolNode& holder = HolderOf(object, stored_key);
  const int position = PositionOfMember(holder, stored_key);
  const bool found = position < holder.members_size() && holder.members(position).key() == stored_key;
  return found ? holder.mutable_members(position) : nullptr;
}

PoolNode& PoolTree::Set(const Trail& trail, const std::string& key, const nlohmann::json& value) {
  PoolNode& object = *trail.back();
  uint64_t bytes = object.bytes();
  PoolNode* member = Find(object, key);
  if (member == nullptr) {
    PoolNode named;
    bytes += NameMember(named, key) + (bytes == kEmptyObjectBytes ? 0 : 1);
    PoolNode& holder = HolderOf(object, named.key());
    const int position = PositionOfMember(holder, named.key());
    member = holder.add_members();
    *member = std::move(named);
    auto& members = *holder.mutable_members();
    std::rotate(members.pointer_begin() + position, members.pointer_end() - 1, members.pointer_end());
  } else {
    bytes -= JsonBytesOf(*member);
    PoolNode old = std::exchange(*member, PoolNode());
    member->set_key(old.key());
    // After an undone turn, release_name() can return a cleared message although has_name() is false.
    if (HasLongKey(old)) member->set_allocated_name(old.release_name());
    Release(old);
  }
  FillPoolNode(*member, value);
  ResizeTrail(trail, bytes + JsonBytesOf(*member));
  return *member;
}

void PoolTree::Remove(const Trail& trail, const std::string& key) {
  PoolNode& object = *trail.back();
  const PoolNode* const member = Find(object, key);
  if (member == nullptr) return;
  const uint64_t bytes = object.bytes() - QuotedPoolKey(key).size() - 1 - JsonBytesOf(*member);
  ResizeTrail(trail, bytes == kEmptyObjectBytes ? bytes : bytes - 1);
  Release(*member);
  PoolNode& holder = HolderOf(object, member->key());
  holder.mutable_members()->DeleteSubrange(PositionOfMember(holder, member->key()), 1);
}

void PoolTree::SetRoot(const nlohmann::json& object) {
  Release(std::exchange(root(), PoolNode()));
  FillPoolNode(root(), object);
}

// Garbage is purged by its stored rows, which may name a subtree that this turn has released already. It is then purged
// twice, which does no harm.
void PoolTree::Release(const PoolNode& node) {
  if (node.rows() > 0 && (node.bytes() > kMaxReleasedBytes || released_rows_ + node.rows() > kMaxReleasedRows)) {
    return AddPoolGarbage(node, pool_);
  }
  released_rows_ += node.rows();
  if (HasLongKey(node)) Release(node.name());
  for (const PoolNode& member : node.members()) Release(member);
  for (uint32_t i = 0; i < node.rows(); ++i) {
    // A damaged value can still be replaced.
    const absl::Status before = status_;
    if (IsPoolObject(node)) Release(LoadBucket(node, i));
    status_ = before;
    rows_.Put(PoolRowOf(node, i), "");
  }
}

absl::Status PoolTree::Store() {
  if (!status_.ok()) return status_;
  if (had_rows_ || root().bytes() > kSmallDocumentBytes) Settle(root());
  if (!status_.ok() || HasPoolRows(root())) return status_;
  absl::StatusOr<std::string> document = PrintPoolNode(root(), rows_);
  if (!document.ok()) return document.status();
  pool_.set_document(*std::move(document));
  pool_.clear_root();
  return absl::OkStatus();
}

void PoolTree::Settle(PoolNode& node) {
  if (HasLongKey(node)) SettleText(*node.mutable_name());
  if (!IsPoolObject(node)) return SettleText(node);
  for (PoolNode& member : *node.mutable_members()) Settle(member);
  const auto for_loaded_buckets = [&](uint32_t count, const auto& visit) {
    auto each = buckets_.lower_bound(PoolRowOf(node, 0));
    for (; each != buckets_.end() && each->first < PoolRowOf(node, count); ++each) visit(each->first, each->second);
  };
  uint64_t weight = node.weight() + WeightOfMembers(node);
  for_loaded_buckets(node.rows(), [&](uint64_t, Bucket& bucket) {
    for (PoolNode& member : *bucket.holder.mutable_members()) Settle(member);
    weight += WeightOfMembers(bucket.holder) - bucket.stored_weight;
  });
  const uint32_t before = node.rows(), after = BucketsFor(weight, before);
  if (after != before) Rehash(node, after);
  for_loaded_buckets(std::max(before, after), [&](uint64_t row, const Bucket& bucket) {
    if (std::string value = bucket.holder.SerializeAsString(); value != bucket.stored) rows_.Put(row, std::move(value));
  });
  node.set_weight(after == 0 ? 0 : weight);
  if (after == 0) node.clear_id();
}

void PoolTree::SettleText(PoolNode& node) {
  if (node.json().size() <= kMaxInlineBytes) return;
  const std::string json = std::exchange(*node.mutable_json(), {});
  if (json.size() > kMaxPoolReadBytes) {
    return status_.Update(absl::OutOfRangeError(
        absl::StrCat("a value has ", json.size(), " bytes as compact JSON, ", "so no read could return it: split it")));
  }
  pool_.set_last_id(pool_.last_id() + 1);
  node.set_id(pool_.last_id());
  node.set_bytes(json.size());
  node.set_text(json.front() == '[' ? PoolNode::ARRAY : PoolNode::STRING);
  for (size_t offset = 0; offset < json.size(); offset += kTextRowBytes) {
    rows_.Put(PoolRowOf(node, node.rows()), json.substr(offset, kTextRowBytes));
    node.set_rows(node.rows() + 1);
  }
}

void PoolTree::Rehash(PoolNode& object, uint32_t buckets) {
  const uint32_t fewer = std::min(object.rows(), buckets), more = std::max(object.rows(), buckets);
  if (object.rows() == 0) {
    pool_.set_last_id(pool_.last_id() + 1);
    object.set_id(pool_.last_id());
  }
  // Members move only between a bucket that comes or goes, and the one that it is split from or merged into.
  std::set<uint32_t> affected;
  for (uint32_t index = fewer; index < more; ++index) {
    affected.insert(index);
    if (fewer > 0) affected.insert(BucketOfHash(index, fewer));
  }
  std::vector<PoolNode> moving(affected.size() + 1);
  auto next = moving.begin();
  (next++)->mutable_members()->Swap(object.mutable_members());
  for (const uint32_t index : affected) (next++)->Swap(&LoadBucket(object, index));
  object.set_rows(buckets);
  for (PoolNode& holder : moving) {
    for (PoolNode& member : *holder.mutable_members()) HolderOf(object, member.key()).add_members()->Swap(&member);
  }
  SortMembers(object);
  for (const uint32_t index : affected) SortMembers(LoadBucket(object, index));
}

}  // namespace troupe
