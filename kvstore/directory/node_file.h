// The text of NODE, the file that says whose data a directory holds and in which format.
//
// It is rewritten atomically at every start, as lines of `key = value`: format (always first), cluster_id, node_id,
// node_name, role (founder or member), generation, pid, started, and a checksum of all bytes before that line.
//
// A recovery replaces the first 8 digits of cluster_id at random, adds one to the next 8, and keeps the last 16. So
// nodes can tell a cluster's successor from an unrelated cluster.
#ifndef TROUPE_KVSTORE_DIRECTORY_NODE_FILE_H_
#define TROUPE_KVSTORE_DIRECTORY_NODE_FILE_H_

#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kvstore/directory/data_dir.h"

namespace troupe::node_file {

// Release 0.1 wrote this format. It has a role, and a cluster id that may be empty; format 1 knew founders only.
inline constexpr uint64_t kLegacyFormat = 2;

// Whether NODE can hold the text between quotes as it is.
bool IsPlain(std::string_view text);
// Whether the text is the ID of a node or cluster.
bool IsId(std::string_view text);
std::string ChecksumText(std::string_view text);

std::string FormatNodeFile(const DataDir::NodeFile& node);
// Errors name `path`.
absl::StatusOr<DataDir::NodeFile> ParseNodeFile(const std::string& path, const std::string& text);

}  // namespace troupe::node_file

#endif  // TROUPE_KVSTORE_DIRECTORY_NODE_FILE_H_
