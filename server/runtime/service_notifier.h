// Tells systemd, or another service manager, about the node's state, by the datagram protocol of sd_notify(3).
#ifndef TROUPE_SERVER_RUNTIME_SERVICE_NOTIFIER_H_
#define TROUPE_SERVER_RUNTIME_SERVICE_NOTIFIER_H_

#include <atomic>
#include <string>

#include "actor/base/mutex.h"

namespace troupe {

// Thread-safe, and never blocks. A failure is logged once, and does not affect the node.
class ServiceNotifier {
 public:
  // `address` is the value of NOTIFY_SOCKET: an absolute path, or an abstract name after "@". If it is empty, the
  // notifier does nothing.
  explicit ServiceNotifier(std::string address);
  ~ServiceNotifier();

  // Sends nothing if the status has not changed. Before Stopping, it also ends the service's start, like Ready: a wait
  // for other nodes has no limit, and systemd would hold up the host's boot for as long.
  void Status(const std::string& status);
  void Ready(const std::string& status);
  void Stopping();
  // Sends the latest message again if it was not delivered, as when the manager's queue was full.
  void Retry();

 private:
  void Send(const std::string& message);
  void Deliver() TROUPE_REQUIRES(mutex_);

  const std::string address_;
  int socket_ = -1;
  std::atomic<bool> stopping_ = false;
  Mutex mutex_;
  std::string latest_ TROUPE_GUARDED_BY(mutex_);
  bool delivered_ TROUPE_GUARDED_BY(mutex_) = true;
  bool warned_ TROUPE_GUARDED_BY(mutex_) = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_SERVICE_NOTIFIER_H_
