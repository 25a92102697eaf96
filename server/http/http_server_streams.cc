// The part of HttpServer that serves streams, and held requests, which count as streams.
#include <microhttpd.h>

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "server/http/http_server_impl.h"
#include "server/http/http_stream.h"
#include "server/http/tls_relay.h"

namespace troupe {
namespace {

// Calls back at the first event on the socket of a suspended connection, which the library does not watch.
class OneShotWatcher final : public EventLoop::Watcher {
 public:
  OneShotWatcher(EventLoop& loop, int fd, std::function<void()> then) : loop_(loop), fd_(fd), then_(std::move(then)) {}

  void OnReady(bool, bool) override {
    const std::function<void()> then = std::move(then_);
    loop_.Unwatch(fd_);
    then();
  }

 private:
  EventLoop& loop_;
  const int fd_;
  std::function<void()> then_;
};

}  // namespace

bool HttpServer::Impl::Hold(MHD_Connection* connection, std::function<void()> on_hang_up) {
  if (!AdmitsStream()) return false;
  held_[connection] = std::move(on_hang_up);
  // If the client sends more first, Look finds its end.
  const int fd = connections_[connection].fd;
  loop_.Watch(fd, std::make_shared<OneShotWatcher>(loop_, fd, [this, connection] { ReportIfHungUp(connection); }));
  return true;
}

void HttpServer::Impl::ReportIfHungUp(MHD_Connection* connection) {
  const auto held = held_.find(connection);
  if (held != held_.end() && HasHungUp(connections_[connection].fd)) std::exchange(held->second, [] {})();
}

void HttpServer::Impl::EndHold(MHD_Connection* connection) {
  if (held_.erase(connection) == 0) return;
  loop_.Unwatch(connections_[connection].fd);
  connections_[connection].RestartClock();
}

void HttpServer::Impl::Pause(MHD_Connection* connection, const std::shared_ptr<HttpStream>& stream) {
  const int fd = connections_[connection].fd;
  if (!stream->drained()) {
    loop_.Watch(fd, std::make_shared<OneShotWatcher>(loop_, fd, [stream] { stream->Wake(); }));
    loop_.AwaitWritable(fd);
  } else if (stream->when_taken_ != nullptr) {
    loop_.Post(std::exchange(stream->when_taken_, nullptr));
  }
  MHD_suspend_connection(connection);
  stream->go_on_ = [this, connection, fd] {
    loop_.Unwatch(fd);
    MHD_resume_connection(connection);
    RunSoon();
  };
}

ssize_t HttpServer::Impl::OnRoomInStream(void* reader, uint64_t, char* buffer, size_t size) {
  const auto& [server, connection, stream] = *static_cast<StreamReader*>(reader);
  const bool own_chunks = stream->chunks_ == HttpStream::Chunks::kOwn;
  if (own_chunks) {
    // The library has sent the headers by now, and adds only the final, empty chunk.
    stream->WriteTo(server.connections_[connection].fd);
    if (stream->gone_) return MHD_CONTENT_READER_END_WITH_ERROR;  // perhaps within a chunk
  }
  if (stream->gone_ || (stream->finishing_ && stream->waiting_.empty())) return MHD_CONTENT_READER_END_OF_STREAM;
  if (own_chunks || stream->waiting_.empty()) {
    server.Pause(connection, stream);
    return 0;
  }
  const size_t count = std::min(size, stream->waiting_.size());
  std::copy_n(stream->waiting_.begin(), count, buffer);
  stream->waiting_.erase(0, count);
  return static_cast<ssize_t>(count);
}

}  // namespace troupe
