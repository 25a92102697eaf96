#include "kvstore/etcd/snapshot/snapshot_format.h"

#include <endian.h>

#include "kvstore/etcd/model/limits.h"
#include "kvstore/etcd/snapshot/bolt_format.h"

namespace troupe::etcd {
namespace {

std::string ToBigEndian(uint64_t number) { return std::string(bolt::BytesOf(htobe64(number))); }

uint64_t FromBigEndian(std::string_view bytes) {
  uint64_t number = 0;
  bytes.copy(reinterpret_cast<char*>(&number), sizeof number);
  return be64toh(number);
}

}  // namespace

std::string EncodeLeaseKey(uint64_t id) { return ToBigEndian(id); }

std::optional<ChangeKey> ChangeKey::Decode(std::string_view bytes) {
  const bool deletes = bytes.size() == 18 && bytes.back() == 't';
  if ((bytes.size() != 17 && !deletes) || bytes[8] != '_') return std::nullopt;
  const auto revision = static_cast<int64_t>(FromBigEndian(bytes));
  if (revision < 0 || revision > kMaxLoadedRevision) return std::nullopt;
  return ChangeKey{revision, FromBigEndian(bytes.substr(9)), deletes};
}

std::string ChangeKey::Encode() const {
  return ToBigEndian(static_cast<uint64_t>(revision)) + '_' + ToBigEndian(index) + (deletes ? "t" : "");
}

}  // namespace troupe::etcd
