#include "kvstore/etcd/snapshot/snapshot_reader.h"

#include <algorithm>
#include <array>
#include <unordered_set>

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/model/limits.h"
#include "support/sha256.h"
#include "troupe/internal/v1/etcd_rows.pb.h"

namespace troupe::etcd {
namespace {

constexpr uint64_t kChecksumPieceBytes = 1 << 20;
constexpr size_t kMaxListedNames = 100;
constexpr size_t kMaxAuthEntryBytes = 2 << 20;

// Takes 40 bytes for a key of any length.
class SeenKeys {
 public:
  explicit SeenKeys(size_t expected) { hashes_.reserve(expected); }

  // Returns whether the key is new.
  bool Insert(std::string_view key) {
    Hash hash{};
    sha256_.Add(key);
    sha256_.Finish().copy(reinterpret_cast<char*>(hash.data()), sizeof hash);
    return hashes_.insert(hash).second;
  }

 private:
  using Hash = std::array<uint64_t, 2>;
  struct FirstHalf {
    size_t operator()(const Hash& hash) const noexcept { return hash[0]; }
  };

  Sha256 sha256_;
  std::unordered_set<Hash, FirstHalf> hashes_;
};

absl::Status VerifyChecksum(const bolt::Input& input) {
  if (input.bytes % bolt::kMinPageBytes != Sha256::kBytes) {
    return absl::DataLossError("the snapshot is truncated, or has extra bytes at its end");
  }
  const uint64_t end = input.bytes - Sha256::kBytes;
  Sha256 checksum;
  for (uint64_t offset = 0; offset < end; offset += kChecksumPieceBytes) {
    const absl::StatusOr<std::string> piece = input.read(offset, std::min(kChecksumPieceBytes, end - offset));
    if (!piece.ok()) return piece.status();
    checksum.Add(*piece);
  }
  const absl::StatusOr<std::string> stored = input.read(end, Sha256::kBytes);
  if (!stored.ok()) return stored.status();
  return *stored == checksum.Finish() ? absl::OkStatus() : bolt::Damaged("its checksum does not match");
}

bool ParseValue(std::string_view value, google::protobuf::MessageLite& into) {
  return into.ParseFromArray(value.data(), static_cast<int>(value.size()));
}

bool IsPutAt(int64_t revision, const etcdserverpb::KeyValue& item) {
  return !item.key().empty() && item.mod_revision() == revision && item.create_revision() >= 1 &&
         item.create_revision() <= revision && item.version() >= 1 && item.version() <= kMaxLoadedRevision;
}

// `bytes` counts the entries of both buckets.
template <typename Entry>
absl::Status ReadAuthEntries(const bolt::Reader& file, std::string_view bucket, SnapshotSummary::Names& names,
                             std::vector<Entry>& entries, size_t& bytes) {
  return file.VisitBackwards(bucket, [&](std::string_view name, std::string_view value) {
    if (++names.count > kMaxListedNames) names.first.pop_back();
    names.first.emplace(names.first.begin(), name);
    bytes += sizeof(Entry) + name.size() + value.size();
    if (bytes > kMaxAuthEntryBytes) return absl::OkStatus();
    if (!ParseValue(value, entries.emplace_back())) return bolt::Damaged("a user or role is malformed");
    entries.back().set_name(std::string(name));
    return absl::OkStatus();
  });
}

}  // namespace

absl::StatusOr<SnapshotReader> SnapshotReader::Open(const bolt::Input& input) {
  absl::StatusOr<bolt::Reader> file = bolt::Reader::Open(input);
  if (!file.ok()) return file.status();
  SnapshotReader reader(*std::move(file));
  reader.summary_.has_checksum = input.bytes % bolt::kMinPageBytes != 0;
  absl::Status status = reader.summary_.has_checksum ? VerifyChecksum(input) : absl::OkStatus();
  if (status.ok()) status = reader.ReadRevision();
  if (status.ok()) status = reader.ReadLeases();
  if (status.ok()) status = reader.ReadAuth();
  if (!status.ok()) return status;
  return reader;
}

absl::Status SnapshotReader::VisitKeys(absl::FunctionRef<absl::Status(etcdserverpb::KeyValue&)> visit,
                                       size_t keys_per_pass) const {
  const uint64_t passes = 1 + summary_.changes / keys_per_pass;
  for (uint64_t pass = 0; pass < passes; ++pass) {
    SeenKeys seen(summary_.changes / passes);
    absl::Status visited = VisitChanges([&](const ChangeKey& change, etcdserverpb::KeyValue& item) {
      const bool is_latest = std::hash<std::string>()(item.key()) % passes == pass && seen.Insert(item.key());
      return is_latest && !change.deletes ? visit(item) : absl::OkStatus();
    });
    if (!visited.ok()) return visited;
  }
  return absl::OkStatus();
}

absl::Status SnapshotReader::VisitChanges(ChangeVisitor visit) const {
  etcdserverpb::KeyValue item;
  return file_.VisitBackwards(kKeyBucket, [&](std::string_view key, std::string_view value) {
    std::optional<ChangeKey> change = ChangeKey::Decode(key);
    if (!change.has_value()) return bolt::Damaged("a change has no revision");
    // A restore raises the revision with an empty value, which is no key.
    change->deletes |= value.empty();
    if (ParseValue(value, item) && (change->deletes || IsPutAt(change->revision, item))) return visit(*change, item);
    return bolt::Damaged(absl::StrCat("a change of revision ", change->revision, " is malformed"));
  });
}

absl::Status SnapshotReader::ReadRevision() {
  absl::Status visited = VisitChanges([this](const ChangeKey& change, etcdserverpb::KeyValue&) {
    ++summary_.changes;
    summary_.revision = std::max(summary_.revision, change.revision);
    return absl::OkStatus();
  });
  if (!visited.ok()) return visited;
  // A compaction may have removed the last change.
  return file_.VisitBackwards(kMetaBucket, [this](std::string_view key, std::string_view value) {
    if (std::ranges::count(kCompactionKeys, key) == 0) return absl::OkStatus();
    const std::optional<ChangeKey> compacted = ChangeKey::Decode(value);
    if (!compacted.has_value()) return bolt::Damaged("a compaction has no revision");
    summary_.revision = std::max(summary_.revision, compacted->revision);
    return absl::OkStatus();
  });
}

absl::Status SnapshotReader::ReadLeases() {
  return file_.VisitBackwards(kLeaseBucket, [this](std::string_view key, std::string_view value) {
    internal::v1::EtcdLease lease;
    const uint64_t id = ParseValue(value, lease) ? static_cast<uint64_t>(lease.id()) : 0;
    if (id == 0 || key != EncodeLeaseKey(id) || lease.ttl_seconds() > kMaxLeaseSeconds) {
      return bolt::Damaged("a lease is malformed");
    }
    summary_.leases.emplace(id, lease.ttl_seconds());
    if (summary_.leases.size() <= WorkLimits().leases) return absl::OkStatus();
    return absl::OutOfRangeError(absl::StrCat("the snapshot exceeds the limit of ", WorkLimits().leases,
                                              " leases; revoke some in etcd, and save again"));
  });
}

absl::Status SnapshotReader::ReadAuth() {
  absl::Status status = file_.VisitBackwards(kAuthBucket, [this](std::string_view key, std::string_view value) {
    if (key == "authEnabled") summary_.auth_enabled = !value.starts_with('\0');
    return absl::OkStatus();
  });
  size_t bytes = 0;
  status.Update(ReadAuthEntries(file_, kUsersBucket, summary_.users, summary_.stored_users, bytes));
  status.Update(ReadAuthEntries(file_, kRolesBucket, summary_.roles, summary_.stored_roles, bytes));
  std::ranges::reverse(summary_.stored_users);
  std::ranges::reverse(summary_.stored_roles);
  return status;
}

}  // namespace troupe::etcd
