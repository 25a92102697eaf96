// Decompresses a gzip message within a size limit.
#ifndef TROUPE_SERVER_RPC_GUNZIP_H_
#define TROUPE_SERVER_RPC_GUNZIP_H_

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace troupe {

// Asks `reserve` before the result grows by some bytes, and stops with its error. Fails with kInvalidArgument as soon
// as the result exceeds `max_bytes`, and with kInternal if the input is not gzip.
absl::StatusOr<std::string> Gunzip(std::string_view compressed, size_t max_bytes,
                                   const std::function<absl::Status(size_t bytes)>& reserve);

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_GUNZIP_H_
