#include "clients/cpp/lease_api.h"

#include <charconv>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/limits.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

absl::StatusOr<uint64_t> ParseLeaseId(std::string_view text) {
  uint64_t lease = 0;
  const std::from_chars_result parsed = std::from_chars(text.data(), text.data() + text.size(), lease, 16);
  if (text.size() == 16 && parsed.ptr == text.data() + 16 && lease != 0 && lease <= kMaxLeaseId) return lease;
  return absl::InvalidArgumentError(absl::StrCat(
      KeyForPeople(text), " is not a lease ID; give the 16 hexadecimal digits that `troupe lease grant` printed"));
}

}  // namespace troupe
