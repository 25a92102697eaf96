// The page tokens of KvService::List. A token names its listing and the key that the page follows, so any node can go
// on from there.
#ifndef TROUPE_KVSTORE_SERVICE_LIST_TOKEN_H_
#define TROUPE_KVSTORE_SERVICE_LIST_TOKEN_H_

#include <string>

#include "absl/status/statusor.h"
#include "kvstore/keyspace/record.h"

namespace troupe {

// The key `after` need not exist.
std::string MakePageToken(const std::string& prefix, const ScanRange& range, const std::string& after);
absl::StatusOr<std::string> KeyOfPageToken(const std::string& text, const std::string& prefix, const ScanRange& range);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_SERVICE_LIST_TOKEN_H_
