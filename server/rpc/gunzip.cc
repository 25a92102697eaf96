#include "server/rpc/gunzip.h"

#define ZLIB_CONST
#include <glog/logging.h>
#include <zlib.h>

#include <array>
#include <memory>

#include "absl/strings/str_cat.h"

namespace troupe {

absl::StatusOr<std::string> Gunzip(std::string_view compressed, size_t max_bytes,
                                   const std::function<absl::Status(size_t bytes)>& reserve) {
  constexpr int kGzipOnly = 16;
  z_stream stream{};
  CHECK_EQ(inflateInit2(&stream, MAX_WBITS + kGzipOnly), Z_OK);
  const std::unique_ptr<z_stream, int (*)(z_stream*)> cleanup(&stream, &inflateEnd);
  stream.next_in = reinterpret_cast<const Bytef*>(compressed.data());
  stream.avail_in = static_cast<uInt>(compressed.size());

  std::string result;
  std::array<char, size_t{32} << 10> chunk;
  while (true) {
    stream.next_out = reinterpret_cast<Bytef*>(chunk.data());
    stream.avail_out = chunk.size();
    const int outcome = inflate(&stream, Z_NO_FLUSH);
    if (outcome != Z_OK && outcome != Z_STREAM_END) {
      return absl::InternalError(
          absl::StrCat("the request is not valid gzip: ", stream.msg != nullptr ? stream.msg : "it is cut short"));
    }
    const size_t size = chunk.size() - stream.avail_out;
    if (result.size() + size > max_bytes) {
      return absl::InvalidArgumentError(
          absl::StrCat("a request has at most ", max_bytes, " bytes, and this one has more when decompressed"));
    }
    if (absl::Status reserved = reserve(size); !reserved.ok()) return reserved;
    result.append(chunk.data(), size);
    if (outcome != Z_STREAM_END) continue;
    if (stream.avail_in == 0) return result;
    // Another member follows (RFC 1952, section 2.2).
    inflateReset(&stream);
  }
}

}  // namespace troupe
