// Breaks connections that hang, so that their calls and streams are retried on new ones.
//
// A client behind a load balancer has no other address to turn to. gRPC's keepalive timeout would also break a slow
// link, on which the ping waits behind a large message. So the pings only provoke traffic, and a connection is silent
// when no byte has moved for 2 s. It is broken only if a new connection to the same address gets an answer meanwhile.
// Otherwise nothing would be gained, and calls to a node that has merely paused would fail.
//
// Read next: channel_socket.h.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CONNECTION_WATCHDOG_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CONNECTION_WATCHDOG_H_

#include <grpcpp/grpcpp.h>

#include <functional>
#include <list>
#include <memory>
#include <thread>

#include "absl/time/time.h"
#include "actor/base/mutex.h"

namespace troupe {

// Thread-safe. Its thread starts with the first channel.
class ConnectionWatchdog {
 public:
  using Dial = std::function<std::shared_ptr<grpc::Channel>(grpc::ChannelArguments)>;

  ~ConnectionWatchdog();

  // Makes a channel with `dial`, which it keeps for probes.
  std::shared_ptr<grpc::Channel> Connect(const Dial& dial);
  // Whether bytes have arrived on the channel within `time`.
  bool HasReceived(const std::shared_ptr<grpc::Channel>& channel, absl::Duration time);
  // Whether more than pings and heartbeats has arrived of late, so that a large message may be on its way.
  bool IsDownloading(const std::shared_ptr<grpc::Channel>& channel);

 private:
  class WatchedChannel;

  // Null for a channel that Connect has not made.
  std::shared_ptr<WatchedChannel> Find(const std::shared_ptr<grpc::Channel>& channel);
  void Run();

  Mutex mutex_;
  CondVar stop_;
  bool stopping_ TROUPE_GUARDED_BY(mutex_) = false;
  std::list<std::shared_ptr<WatchedChannel>> channels_ TROUPE_GUARDED_BY(mutex_);
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_CONNECTION_WATCHDOG_H_
