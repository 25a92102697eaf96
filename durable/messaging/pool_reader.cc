#include "durable/messaging/pool_reader.h"

#include <algorithm>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// What a damaged row leaves out shows in the size of the result.
void AppendPoolNode(const PoolNode& node, durable::TurnRows& rows, std::string& json) {
  if (!IsPoolObject(node)) {
    json += node.json();
    for (uint32_t i = 0; i < node.rows(); ++i) json += rows.Get(PoolRowOf(node, i));
    return;
  }
  std::vector<PoolNode> buckets(node.rows());
  std::vector<std::pair<std::string, const PoolNode*>> members;
  const auto add_members = [&](const PoolNode& holder) {
    for (const PoolNode& member : holder.members()) members.emplace_back(KeyOfMember(member, rows), &member);
  };
  add_members(node);
  for (uint32_t i = 0; i < node.rows(); ++i) {
    if (buckets[i].ParseFromString(rows.Get(PoolRowOf(node, i)))) add_members(buckets[i]);
  }
  std::ranges::sort(members);
  json += '{';
  for (const auto& [key, member] : members) {
    absl::StrAppend(&json, member == members.front().second ? "" : ",", QuotedPoolKey(key), ":");
    AppendPoolNode(*member, rows, json);
  }
  json += '}';
}

std::string ReadHeadDocument(const std::string& document, const JsonPath& path) {
  if (path.empty()) return document;
  const nlohmann::json root = nlohmann::json::parse(document);
  const nlohmann::json* value = &root;
  for (const std::string& key : path) {
    if (!value->contains(key)) return "";
    value = &value->at(key);
  }
  return value->dump();
}

}  // namespace

absl::StatusOr<std::string> PrintPoolNode(const PoolNode& node, durable::TurnRows& rows) {
  std::string json;
  json.reserve(JsonBytesOf(node));
  AppendPoolNode(node, rows, json);
  if (json.size() != JsonBytesOf(node)) return DamagedPoolError();
  return json;
}

absl::StatusOr<const PoolNode*> FindPoolNode(const PoolNode& root, const JsonPath& path, durable::TurnRows& rows,
                                             PoolNode& bucket) {
  const PoolNode* node = &root;
  for (const std::string& name : path) {
    if (!IsPoolObject(*node)) return nullptr;
    const std::string key = StoredPoolKey(name);
    if (node->rows() > 0) {
      const uint64_t row = PoolRowOf(*node, BucketOfHash(HashOfMember(node->id(), key), node->rows()));
      if (!bucket.ParseFromString(rows.Get(row))) return DamagedPoolError();
      node = &bucket;
    }
    const int position = PositionOfMember(*node, key);
    if (position == node->members_size() || node->members(position).key() != key) return nullptr;
    node = &node->members(position);
  }
  return node;
}

std::string KeyOfMember(const PoolNode& member, durable::TurnRows& rows) {
  if (!HasLongKey(member)) return member.key();
  std::string quoted;
  AppendPoolNode(member.name(), rows, quoted);
  const auto parsed = nlohmann::json::parse(quoted, nullptr, /*allow_exceptions=*/false);
  return parsed.is_string() ? parsed.get<std::string>() : "";
}

absl::StatusOr<std::string> ReadPoolValue(const internal::v1::StoredPool& pool, const JsonPath& path,
                                          durable::TurnRows& rows) {
  if (absl::Status valid = CheckJsonPath(path); !valid.ok()) return valid;
  if (!pool.has_root()) return ReadHeadDocument(pool.document(), path);
  PoolNode bucket;
  const absl::StatusOr<const PoolNode*> found = FindPoolNode(pool.root(), path, rows, bucket);
  if (!found.ok()) return found.status();
  const PoolNode* const node = *found;
  if (node == nullptr) return std::string();
  if (JsonBytesOf(*node) <= kMaxPoolReadBytes) return PrintPoolNode(*node, rows);
  return absl::OutOfRangeError(absl::StrCat("the value has ", JsonBytesOf(*node), " bytes, and a read or watch gives ",
                                            "at most ", kMaxPoolReadBytes, ": ask for longer paths"));
}

}  // namespace troupe
