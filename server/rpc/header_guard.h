// Lets a call with metadata that is far too large end alone. nghttp2 ends the whole connection, and all calls on it, if
// one header has more than 64 KiB or comes in more than a few frames. Here such headers are cut to what it takes,
// before it sees them; the call is then refused for the size that is left. Both ends keep their tables of headers
// alike, since a header above 4 KiB empties the table whatever its size is. Source: RFC 9113 (frames), RFC 7541
// (headers).
#ifndef TROUPE_SERVER_RPC_HEADER_GUARD_H_
#define TROUPE_SERVER_RPC_HEADER_GUARD_H_

#include <cstddef>
#include <string>
#include <string_view>

namespace troupe {

// One connection's bytes, from the client's preface on. Not thread-safe.
class HeaderGuard {
 public:
  // Puts into `out` what nghttp2 may see of these bytes. Returns false if the connection must end: its headers are
  // above 1 MiB, or they make no sense.
  bool Pass(std::string_view in, std::string& out);

 private:
  bool BeginFrame(std::string& out);
  bool EndBlock(std::string& out);

  static constexpr size_t kPreface = 24;

  size_t left_ = kPreface;  // bytes of the current frame's payload
  std::string head_;        // the beginning of a frame
  // A block of headers that comes in several frames is held back until it is whole.
  bool holding_ = false;
  bool last_ = false;
  std::string first_head_;
  std::string block_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_HEADER_GUARD_H_
