// A condition on a key, without which a write of it does not happen.
#ifndef TROUPE_KVSTORE_KEYSPACE_CONDITION_H_
#define TROUPE_KVSTORE_KEYSPACE_CONDITION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "kvstore/keyspace/record.h"

namespace troupe {

struct Condition {
  enum class Kind { kNone, kAbsent, kPresent, kVersion, kValue };
  Kind kind = Kind::kNone;
  uint64_t version = 0;
  std::string value;

  static Condition IfAbsent() { return {Kind::kAbsent, 0, ""}; }
  static Condition IfPresent() { return {Kind::kPresent, 0, ""}; }
  static Condition IfVersion(uint64_t version) { return {Kind::kVersion, version, ""}; }
  static Condition IfValue(std::string value) { return {Kind::kValue, 0, std::move(value)}; }

  // `now` is the key as it stands; none when there is no such key.
  bool Holds(const std::optional<Record>& now) const { return HoldsFor(now.has_value() ? &*now : nullptr); }
  bool HoldsFor(const Record* now) const {
    switch (kind) {
      case Kind::kNone:
        return true;
      case Kind::kAbsent:
        return now == nullptr;
      case Kind::kPresent:
        return now != nullptr;
      case Kind::kVersion:
        return now != nullptr && now->version == version;
      case Kind::kValue:
        return now != nullptr && now->value == value;
    }
    return false;
  }
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_KEYSPACE_CONDITION_H_
