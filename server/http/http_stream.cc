#include "server/http/http_stream.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {

std::string HttpStream::Chunk(const std::string& text) {
  return absl::StrCat(absl::Hex(text.size()), "\r\n", text, "\r\n");
}

bool HttpStream::Send(std::string_view text) {
  // Whoever does not take what is sent is sent away, and can come again.
  gone_ |= waiting_.size() + text.size() > kMaxWaiting;
  if (gone_) return false;
  waiting_.append(text);
  Wake();
  return true;
}

void HttpStream::End() {
  gone_ = true;
  Wake();
}

void HttpStream::Finish() {
  finishing_ = true;
  Wake();
}

void HttpStream::WhenTaken(std::function<void()> then) {
  when_taken_ = std::move(then);
  Wake();
}

void HttpStream::Wake() {
  if (go_on_ != nullptr) std::exchange(go_on_, nullptr)();
}

void HttpStream::WriteTo(int fd) {
  if (gone_ || waiting_.empty()) return;
  const ssize_t sent = send(fd, waiting_.data(), waiting_.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
  if (sent >= 0) {
    waiting_.erase(0, static_cast<size_t>(sent));
    return;
  }
  // Unread input would end each wait for space at once. No request can follow on this connection.
  std::array<char, 4096> dropped;
  gone_ = (errno != EAGAIN && errno != EINTR) || recv(fd, dropped.data(), dropped.size(), MSG_DONTWAIT) == 0;
}

}  // namespace troupe
