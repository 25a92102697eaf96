// If-Match and If-None-Match (RFC 9110, section 13.1) for keys, whose entity tag is their version.
#ifndef TROUPE_SERVER_HTTP_PRECONDITIONS_H_
#define TROUPE_SERVER_HTTP_PRECONDITIONS_H_

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "absl/status/status.h"
#include "kvstore/keyspace/condition.h"

namespace troupe {

std::string EntityTag(uint64_t version);

class Preconditions {
 public:
  // Takes the headers' values; nullopt for a header that was not sent.
  Preconditions(std::optional<std::string_view> if_match, std::optional<std::string_view> if_none_match);

  // INVALID_ARGUMENT if a header is empty or malformed. Such a header matches no version.
  absl::Status Validate() const;

  // `version` is nullopt for a key that does not exist.
  bool IfMatchHolds(std::optional<uint64_t> version) const;
  bool IfNoneMatchHolds(std::optional<uint64_t> version) const;
  bool Hold(std::optional<uint64_t> version) const { return IfMatchHolds(version) && IfNoneMatchHolds(version); }

  // The equivalent condition of the store, if there is one. There is none for a list of versions, for example.
  std::optional<Condition> AsCondition() const;

 private:
  enum class Comparison { kStrong, kWeak };
  struct TagList {
    bool valid = false;
    bool any = false;
    std::set<uint64_t> versions;

    bool Matches(std::optional<uint64_t> version) const { return version && (any || versions.contains(*version)); }
  };

  static TagList Parse(std::string_view header, Comparison comparison);

  std::optional<TagList> if_match_;
  std::optional<TagList> if_none_match_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_PRECONDITIONS_H_
