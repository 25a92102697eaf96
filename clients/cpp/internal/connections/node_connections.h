// A client's connections for all calls but those about keys and actors. Thread-safe.
//
// A request goes to the node that was reached last, at first to the first endpoint. When no connection can be made, or
// another cluster answers, it goes to the next, because then nothing was done. A node that is slow to connect goes on
// connecting while the next ones are tried, so an advertised address that never answers does not use up the timeout.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_CONNECTIONS_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_CONNECTIONS_H_

#include <grpcpp/grpcpp.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "actor/base/mutex.h"
#include "clients/cpp/internal/connections/channel_factory.h"
#include "troupe/kv/v1/kv.pb.h"

namespace troupe {

struct KnownNodes {
  // The nodes that may be asked, the endpoints first.
  std::function<std::vector<std::string>()> addresses;
  // Who must answer at a discovered address (see node_check.h). It gives none for an endpoint.
  std::function<std::optional<kv::v1::Routes::Identity>(const std::string& address)> expected_at = nullptr;
  // Discovers nodes in the background.
  std::function<void()> refresh = [] {};
};

struct Connection {
  using Rpc = std::function<grpc::Status(const Connection&, grpc::ClientContext*)>;

  std::string address;
  std::shared_ptr<grpc::Channel> channel;
  // Who has answered at a discovered address, and on which of the channel's connections.
  std::optional<kv::v1::Routes::Identity> identity = std::nullopt;
  std::shared_ptr<const grpc::AuthContext> transport = nullptr;
};

class NodeConnections {
 public:
  NodeConnections(KnownNodes known, std::shared_ptr<ChannelFactory> channels)
      : known_(std::move(known)), channels_(std::move(channels)) {}

  // Runs `rpc` on the first node that can be reached. If it is `urgent`, it does not wait for one slow handshake.
  absl::Status Send(const Connection::Rpc& rpc, absl::Duration timeout, const std::stop_token& cancel, bool urgent);
  // Makes later requests start at the next node, unless another call has moved on from this one already.
  void PassOver(const std::string& node);
  // Makes later requests to the node use a new connection instead of this one, which a partition may have left dead.
  void Disconnect(const Connection& connection);

  bool IsDownloading(const Connection& connection) const {
    return channels_->watchdog().IsDownloading(connection.channel);
  }
  bool HasReceived(const Connection& connection, absl::Duration time) const {
    return channels_->watchdog().HasReceived(connection.channel, time);
  }
  const KnownNodes& known() const { return known_; }

 private:
  struct Outgoing {
    const Connection::Rpc& rpc;
    absl::Duration timeout;
    absl::Time deadline;
    const std::stop_token& cancel;
  };

  // Returns the result of the request. Otherwise nothing was sent, and `failure` is empty if it is still connecting.
  std::optional<absl::Status> SendTo(Connection& connection, const Outgoing& request, absl::Time ready_by,
                                     absl::Time confirm_by, std::string& failure);
  // While `connection` is connecting, opens more to its address, and replaces it if one of them is ready first. A load
  // balancer without health checks keeps leading connections to a frozen node.
  void RaceHandshakes(Connection& connection, absl::Time deadline, const std::stop_token& cancel);
  // How long a request waits for a connection before it turns to the next of so many nodes.
  absl::Duration HeadStart(const std::string& node, size_t nodes) const;
  // The nodes to try, the one that was reached last before all others.
  std::vector<std::string> Nodes();
  void Prefer(const std::string& node);
  Connection ConnectionTo(const std::string& node);
  // Returns why the connection does not lead to an endpoint or to the expected node, or none if it does.
  std::optional<std::string> Confirm(Connection& connection, absl::Time deadline, const std::stop_token& cancel);

  const KnownNodes known_;
  const std::shared_ptr<ChannelFactory> channels_;
  Mutex mutex_;
  std::string preferred_ TROUPE_GUARDED_BY(mutex_);
  std::map<std::string, Connection> connections_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CONNECTIONS_NODE_CONNECTIONS_H_
