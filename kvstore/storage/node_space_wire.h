// The form in which heartbeats and node profiles carry a NodeSpace.
#ifndef TROUPE_KVSTORE_STORAGE_NODE_SPACE_WIRE_H_
#define TROUPE_KVSTORE_STORAGE_NODE_SPACE_WIRE_H_

#include <memory>
#include <string>

#include "kvstore/storage/node_space.h"

namespace troupe {

// Rounds the sizes of replicas up to whole KiB. The result is never empty.
std::string EncodeNodeSpace(const NodeSpace& space);
// Null for a malformed report, and for the empty string.
std::shared_ptr<const NodeSpace> DecodeNodeSpace(const std::string& bytes);

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_NODE_SPACE_WIRE_H_
