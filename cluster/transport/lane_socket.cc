#include "cluster/transport/lane_socket.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "absl/strings/ascii.h"
#include "cluster/tls/tls_stream.h"

namespace troupe {
namespace {

constexpr std::string_view kMagic("TROUPE\x01", 7);
constexpr size_t kHeaderBytes = 4;
// A buffer that had to grow further for a large message is not kept.
constexpr size_t kKeptBytes = 256 << 10;
static_assert(kMaxRaftFrameBytes < (1 << 24), "the length has three bytes");

size_t SizeOf(std::string_view header) {
  const auto byte = [header](size_t i) { return size_t{static_cast<unsigned char>(header[i])}; };
  return byte(0) | byte(1) << 8 | byte(2) << 16;
}

// Moves bytes from the front of `data` to `target`, and returns whether `target` now has `size` of them.
bool FillUpTo(size_t size, std::string_view& data, std::string& target) {
  const std::string_view taken = data.substr(0, size - target.size());
  target.append(taken);
  data.remove_prefix(taken.size());
  return target.size() == size;
}

}  // namespace

std::string SystemCause(int error) {
  std::string cause = std::strerror(error);
  cause[0] = absl::ascii_tolower(cause[0]);
  return cause;
}

std::string LaneGreeting(Lane lane) {
  std::string greeting(kMagic);
  greeting.push_back(static_cast<char>(lane));
  return greeting;
}

std::optional<Lane> LaneOf(std::string_view greeting) {
  if (greeting.size() != kLaneGreetingBytes || greeting.substr(0, kMagic.size()) != kMagic) return std::nullopt;
  const auto lane = static_cast<unsigned char>(greeting.back());
  return lane < kLanes ? std::optional(static_cast<Lane>(lane)) : std::nullopt;
}

LaneSocket::~LaneSocket() { close(fd_); }

void LaneSocket::AddGreeting(Lane lane) { out_.append(LaneGreeting(lane)); }

void LaneSocket::Add(LaneMessage::Kind kind, std::string_view bytes) {
  const size_t size = bytes.size();
  const char header[kHeaderBytes] = {static_cast<char>(size), static_cast<char>(size >> 8),
                                     static_cast<char>(size >> 16), static_cast<char>(kind)};
  out_.append(header, kHeaderBytes);
  out_.append(bytes);
}

bool LaneSocket::Flush() {
  while (sent_ < out_.size()) {
    const char* data = out_.data() + sent_;
    const size_t size = out_.size() - sent_;
    const ssize_t sent = tls_ != nullptr ? tls_->Send(data, size) : send(fd_, data, size, MSG_NOSIGNAL);
    if (sent < 0 && errno == EINTR) continue;
    if (sent < 0 && (errno == EAGAIN || errno == EWOULDBLOCK)) return false;
    if (sent < 0) break;
    sent_ += static_cast<size_t>(sent);
  }
  if (out_.capacity() > kKeptBytes) {
    out_ = std::string();
  } else {
    out_.clear();
  }
  sent_ = 0;
  return true;
}

absl::Status LaneSocket::Receive(std::vector<char>& buffer, std::vector<LaneMessage>& messages) {
  const ssize_t got =
      tls_ != nullptr ? tls_->Receive(buffer.data(), buffer.size()) : recv(fd_, buffer.data(), buffer.size(), 0);
  if (got == 0) return absl::UnavailableError("");
  if (got < 0 && errno == EPROTO && tls_ != nullptr && !tls_->error().ok()) return tls_->error();
  if (got < 0) {
    return errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR ? absl::OkStatus()
                                                                     : absl::UnavailableError(SystemCause(errno));
  }
  return Parse({buffer.data(), static_cast<size_t>(got)}, messages);
}

// A large message takes several reads. Its bytes go straight into the string that is delivered, so each is copied once.
absl::Status LaneSocket::Parse(std::string_view data, std::vector<LaneMessage>& messages) {
  while (FillUpTo(kHeaderBytes, data, header_)) {
    const size_t size = SizeOf(header_);
    const auto kind = static_cast<unsigned char>(header_[3]);
    if (size > max_message_bytes_) return absl::InvalidArgumentError("a frame above the limit");
    if (kind > static_cast<unsigned char>(LaneMessage::Kind::kWho)) {
      return absl::InvalidArgumentError("a message of an unknown kind");
    }
    body_.reserve(size);
    if (!FillUpTo(size, data, body_)) break;
    messages.push_back({static_cast<LaneMessage::Kind>(kind), std::exchange(body_, {})});
    header_.clear();
  }
  return absl::OkStatus();
}

void LaneSocket::EndWrites() { shutdown(fd_, SHUT_WR); }
void LaneSocket::Shutdown() { shutdown(fd_, SHUT_RDWR); }

}  // namespace troupe
