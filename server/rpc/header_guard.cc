#include "server/rpc/header_guard.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

namespace troupe {
namespace {

constexpr size_t kFrameHead = 9;
constexpr unsigned char kHeaders = 1, kContinuation = 9;
constexpr unsigned char kEndHeaders = 4, kPadded = 8, kPriority = 32;
constexpr size_t kMaxFrame = 16 << 10;
constexpr size_t kMaxBlock = 1 << 20;
// Above what a server allows for all headers together, and above what the table holds.
constexpr size_t kLongest = 17'000, kLongestOfMany = 4200;
constexpr size_t kMany = 32 << 10;

unsigned char At(std::string_view bytes, size_t i) { return static_cast<unsigned char>(bytes[i]); }

size_t PayloadSize(std::string_view head) { return size_t{At(head, 0)} << 16 | size_t{At(head, 1)} << 8 | At(head, 2); }

// Takes an integer off the front, whose first byte has `bits` of it (RFC 7541, section 5.1).
std::optional<size_t> TakeInteger(std::string_view& bytes, int bits) {
  if (bytes.empty()) return std::nullopt;
  const size_t most = (size_t{1} << bits) - 1;
  size_t value = At(bytes, 0) & most;
  bytes.remove_prefix(1);
  if (value < most) return value;
  for (int shift = 0; shift <= 28; shift += 7) {
    if (bytes.empty()) return std::nullopt;
    const unsigned char byte = At(bytes, 0);
    bytes.remove_prefix(1);
    value += size_t{byte & 0x7fU} << shift;
    if ((byte & 0x80) == 0) return value;
  }
  return std::nullopt;
}

// Moves a string from the front of `bytes` to `out`, cut if it is long.
bool MoveString(std::string_view& bytes, std::string& out) {
  const std::string_view start = bytes;
  const std::optional<size_t> size = TakeInteger(bytes, 7);
  if (!size || *size > bytes.size()) return false;
  bytes.remove_prefix(*size);
  const size_t longest = out.size() > kMany ? kLongestOfMany : kLongest;
  if (*size <= longest) {
    out.append(start.substr(0, start.size() - bytes.size()));
    return true;
  }
  // The text may be packed and could not be cut just anywhere, so plain letters take its place.
  out.push_back(0x7f);
  size_t rest = longest - 0x7f;
  for (; rest >= 0x80; rest >>= 7) out.push_back(static_cast<char>(rest | 0x80));
  out.push_back(static_cast<char>(rest));
  out.append(longest, 'x');
  return true;
}

void AppendFrame(size_t size, unsigned char kind, unsigned char flags, std::string_view stream,
                 std::string_view payload, std::string& out) {
  for (int shift = 16; shift >= 0; shift -= 8) out.push_back(static_cast<char>(size >> shift));
  out.push_back(static_cast<char>(kind));
  out.push_back(static_cast<char>(flags));
  out.append(stream);
  out.append(payload);
}

// Returns the block with long strings cut, to 17,000 bytes at first and to 4,200 if there are more. Empty if the block
// is malformed.
std::string CutStrings(std::string_view block) {
  std::string cut;
  while (!block.empty()) {
    const std::string_view start = block;
    const unsigned char first = At(block, 0);
    const bool indexed = (first & 0x80) != 0, resizes = (first & 0xe0) == 0x20;
    const int bits = indexed ? 7 : (first & 0x40) != 0 ? 6 : resizes ? 5 : 4;
    const std::optional<size_t> index = TakeInteger(block, bits);
    if (!index) return "";
    cut.append(start.substr(0, start.size() - block.size()));
    if (indexed || resizes) continue;
    // A literal has its name in the table or in full, and then its value.
    if (*index == 0 && !MoveString(block, cut)) return "";
    if (!MoveString(block, cut)) return "";
  }
  return cut;
}

}  // namespace

bool HeaderGuard::Pass(std::string_view in, std::string& out) {
  while (!in.empty()) {
    if (left_ == 0) {
      const size_t more = std::min(kFrameHead - head_.size(), in.size());
      head_.append(in.substr(0, more));
      in.remove_prefix(more);
      if (head_.size() < kFrameHead) return true;
      if (!BeginFrame(out)) return false;
    }
    const size_t more = std::min(left_, in.size());
    (holding_ ? block_ : out).append(in.substr(0, more));
    in.remove_prefix(more);
    left_ -= more;
    if (left_ == 0 && holding_ && last_ && !EndBlock(out)) return false;
  }
  return true;
}

bool HeaderGuard::BeginFrame(std::string& out) {
  const std::string head = std::exchange(head_, std::string());
  left_ = PayloadSize(head);
  const unsigned char kind = At(head, 3), flags = At(head, 4);
  if (!holding_ && kind == kHeaders && (flags & kEndHeaders) == 0) {
    holding_ = true;
    first_head_ = head;
  } else if (!holding_) {
    out.append(head);
    return true;
  } else if (kind != kContinuation || head.substr(5) != first_head_.substr(5)) {
    return false;  // nothing else may come between the frames of a block
  }
  last_ = (flags & kEndHeaders) != 0;
  return block_.size() + left_ <= kMaxBlock && (left_ > 0 || !last_ || EndBlock(out));
}

bool HeaderGuard::EndBlock(std::string& out) {
  const unsigned char flags = At(first_head_, 4);
  const size_t first_size = PayloadSize(first_head_);
  const size_t prefix = (flags & kPadded ? 1 : 0) + (flags & kPriority ? 5 : 0);
  if (first_size < prefix) return false;
  const size_t padding = flags & kPadded ? At(block_, 0) : 0;
  if (first_size - prefix < padding) return false;
  // The padding is at the end of the first frame, in the middle of the block.
  block_.erase(first_size - padding, padding);
  const std::string cut = CutStrings(std::string_view(block_).substr(prefix));
  if (cut.empty()) return false;
  const std::string_view stream = std::string_view(first_head_).substr(5);
  for (size_t at = 0; at < cut.size(); at += kMaxFrame) {
    const std::string_view part = std::string_view(cut).substr(at, kMaxFrame);
    const unsigned char ends = at + part.size() == cut.size() ? kEndHeaders : 0;
    const auto kept = static_cast<unsigned char>(at == 0 ? flags & ~(kPadded | kPriority | kEndHeaders) : 0);
    AppendFrame(part.size(), at == 0 ? kHeaders : kContinuation, ends | kept, stream, part, out);
  }
  holding_ = last_ = false;
  block_ = std::string();
  return true;
}

}  // namespace troupe
