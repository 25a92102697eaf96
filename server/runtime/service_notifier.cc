#include "server/runtime/service_notifier.h"

#include <glog/logging.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstring>
#include <utility>

#include "support/text.h"

namespace troupe {
namespace {

// systemd ignores a message above 4 KiB, and a status that is not UTF-8. A newline would begin another assignment.
std::string StatusAssignment(const std::string& status) {
  constexpr size_t kMaxStatusBytes = 900;  // escaping makes at most four bytes of one
  return "STATUS=" + Harmless(status.substr(0, kMaxStatusBytes));
}

}  // namespace

ServiceNotifier::ServiceNotifier(std::string address) : address_(std::move(address)) {
  if (address_.empty()) return;
  if ((address_[0] != '/' && address_[0] != '@') || address_.size() >= sizeof(sockaddr_un::sun_path)) {
    LOG(WARNING) << "NOTIFY_SOCKET is ignored: it must start with / or @, and be shorter than "
                 << sizeof(sockaddr_un::sun_path) << " bytes";
    return;
  }
  socket_ = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  PLOG_IF(WARNING, socket_ < 0) << "cannot create a socket for NOTIFY_SOCKET";
}

ServiceNotifier::~ServiceNotifier() {
  if (socket_ >= 0) close(socket_);
}

void ServiceNotifier::Status(const std::string& status) {
  if (!stopping_) return Ready(status);
  Send(StatusAssignment(status));
}

void ServiceNotifier::Ready(const std::string& status) { Send("READY=1\n" + StatusAssignment(status)); }

void ServiceNotifier::Stopping() {
  stopping_ = true;
  Send("STOPPING=1");
}

void ServiceNotifier::Retry() {
  const MutexLock lock(mutex_);
  Deliver();
}

void ServiceNotifier::Send(const std::string& message) {
  const MutexLock lock(mutex_);
  if (message != latest_) delivered_ = false;
  latest_ = message;
  Deliver();
}

void ServiceNotifier::Deliver() {
  if (socket_ < 0 || delivered_) return;
  sockaddr_un to{};
  to.sun_family = AF_UNIX;
  address_.copy(to.sun_path, address_.size());
  if (address_[0] == '@') to.sun_path[0] = '\0';
  // An abstract name has no terminator: all bytes up to the length belong to it.
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + address_.size());
  delivered_ = sendto(socket_, latest_.data(), latest_.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&to),
                      length) >= 0;
  const int error = errno;
  if (delivered_ || std::exchange(warned_, true)) return;
  LOG(WARNING) << "cannot notify the service manager at " << Quoted(address_) << ": " << std::strerror(error);
}

}  // namespace troupe
