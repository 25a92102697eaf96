#include "server/rpc/test_caller.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

namespace troupe {
namespace {

int ConnectFrom(const std::string& from, int port) {
  const int fd = ::socket(AF_INET, SOCK_STREAM, 0);
  sockaddr_in address = {};
  address.sin_family = AF_INET;
  CHECK_EQ(::inet_pton(AF_INET, from.c_str(), &address.sin_addr), 1);
  CHECK_EQ(::bind(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(static_cast<uint16_t>(port));
  CHECK_EQ(::connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
  const timeval patience = {.tv_sec = 20, .tv_usec = 0};
  CHECK_EQ(::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
  const int on = 1;
  CHECK_EQ(::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
  return fd;
}

}  // namespace

struct TestCaller::Callbacks {
  static TestCaller& Of(void* user_data) { return *static_cast<TestCaller*>(user_data); }

  static int OnHeader(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                      const uint8_t* value, size_t value_size, uint8_t, void* user_data) {
    Of(user_data).replies_[frame->hd.stream_id].headers.emplace(
        std::string(reinterpret_cast<const char*>(name), name_size),
        std::string(reinterpret_cast<const char*>(value), value_size));
    return 0;
  }
  static int OnData(nghttp2_session*, uint8_t, int32_t stream, const uint8_t* data, size_t size, void* user_data) {
    Of(user_data).replies_[stream].body.append(reinterpret_cast<const char*>(data), size);
    return 0;
  }
  static int OnClosed(nghttp2_session*, int32_t stream, uint32_t error, void* user_data) {
    Of(user_data).replies_[stream].closed = true;
    Of(user_data).replies_[stream].reset = error;
    return 0;
  }
  static ssize_t Read(nghttp2_session*, int32_t stream, uint8_t* buffer, size_t size, uint32_t* flags,
                      nghttp2_data_source*, void* user_data) {
    auto& [body, whole] = Of(user_data).bodies_.at(stream);
    const size_t now = std::min(size, body.size());
    std::memcpy(buffer, body.data(), now);
    body.erase(0, now);
    if (body.empty() && whole) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return now == 0 && !whole ? static_cast<ssize_t>(NGHTTP2_ERR_DEFERRED) : static_cast<ssize_t>(now);
  }
};

int TestCaller::Reply::status() const {
  const auto found = headers.find("grpc-status");
  return found == headers.end() ? -1 : std::stoi(found->second);
}

TestCaller::TestCaller(int port, const std::string& from, uint32_t window) : fd_(ConnectFrom(from, port)) {
  nghttp2_session_callbacks* callbacks = nullptr;
  CHECK_EQ(nghttp2_session_callbacks_new(&callbacks), 0);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, &Callbacks::OnHeader);
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, &Callbacks::OnData);
  nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, &Callbacks::OnClosed);
  CHECK_EQ(nghttp2_session_client_new(&session_, callbacks, this), 0);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry settings = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window};
  nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &settings, 1);
  // The connection has a window, too.
  nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, static_cast<int32_t>(std::max(window, 65535U)));
  Flush();
}

TestCaller::~TestCaller() {
  nghttp2_session_del(session_);
  ::close(fd_);
}

std::string TestCaller::Message(const std::string& bytes) {
  std::string message(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) message.push_back(static_cast<char>(bytes.size() >> shift));
  return message + bytes;
}

int32_t TestCaller::Begin(const std::string& path, std::string body, bool whole,
                          std::vector<std::pair<std::string, std::string>> metadata) {
  std::vector<std::pair<std::string, std::string>> headers = {
      {":method", "POST"},    {":scheme", "http"}, {":path", path},
      {":authority", "test"}, {"te", "trailers"},  {"content-type", "application/grpc"}};
  headers.insert(headers.end(), metadata.begin(), metadata.end());
  std::vector<nghttp2_nv> fields;
  for (auto& [name, value] : headers) {
    fields.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()), name.size(),
                      value.size(), NGHTTP2_NV_FLAG_NONE});
  }
  nghttp2_data_provider provider = {.source = {}, .read_callback = &Callbacks::Read};
  const int32_t call = nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(), &provider, nullptr);
  CHECK_GT(call, 0) << nghttp2_strerror(call);
  bodies_[call] = {std::move(body), whole};
  Flush();
  return call;
}

std::optional<TestCaller::Reply> TestCaller::Await(int32_t call) {
  while (!replies_[call].closed) {
    if (!ReadOnce()) return std::nullopt;
  }
  return replies_[call];
}

bool TestCaller::AwaitBody(int32_t call, size_t bytes) {
  while (replies_[call].body.size() < bytes) {
    if (!ReadOnce()) return false;
  }
  return true;
}

bool TestCaller::AwaitEnd() {
  while (ReadOnce()) {
  }
  char byte = 0;
  return ::recv(fd_, &byte, 1, MSG_DONTWAIT) == 0 || errno == ECONNRESET;
}

bool TestCaller::ReadOnce() {
  uint8_t buffer[1 << 16];
  const ssize_t got = ::recv(fd_, buffer, sizeof buffer, 0);
  if (got <= 0 || nghttp2_session_mem_recv(session_, buffer, static_cast<size_t>(got)) < 0) return false;
  Flush();
  return true;
}

void TestCaller::Flush() {
  const uint8_t* data = nullptr;
  for (ssize_t size = nghttp2_session_mem_send(session_, &data); size > 0;
       size = nghttp2_session_mem_send(session_, &data)) {
    for (ssize_t sent = 0; sent < size;) {
      const ssize_t now = ::send(fd_, data + sent, static_cast<size_t>(size - sent), MSG_NOSIGNAL);
      if (now <= 0) return;
      sent += now;
    }
  }
}

}  // namespace troupe
