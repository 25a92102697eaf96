// Runs the election of --bootstrap-expect (cluster/bootstrap/election.h) over gRPC, before the node has its stores.
#ifndef TROUPE_SERVER_RUNTIME_BOOTSTRAP_H_
#define TROUPE_SERVER_RUNTIME_BOOTSTRAP_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "cluster/bootstrap/election.h"
#include "kvstore/directory/data_dir.h"
#include "server/rpc/rpc_call.h"

namespace troupe {

class TlsContext;

// Thread-safe. It must outlive the server that has its method.
class Bootstrap {
 public:
  // Gets the cause and the remedy after each round that decides nothing. An error ends the election.
  using Waiting = absl::FunctionRef<absl::Status(const std::string& cause, const std::string& remedy)>;

  // Polls with mutual TLS, unless `tls` is null. Must be called before Elect.
  void SetTls(std::shared_ptr<const TlsContext> tls) { tls_ = std::move(tls); }

  // Adds the method that answers other nodes' polls.
  void AddTo(std::map<std::string, RpcMethod>& methods);

  // Blocks until this node is to bootstrap the cluster (true), or to join it (false). `settings` are by flag.
  absl::StatusOr<bool> Elect(DataDir& directory, const std::vector<std::string>& addresses,
                             std::map<std::string, std::string> settings, Waiting waiting);

  // From now on, polls are told whether this node is a member or still joining. `is_member` may run on any thread.
  void OnNodeStarted(const DataDir& directory, std::function<bool()> is_member);

 private:
  void Report(const bootstrap::NodeState& state);
  void Answer(RpcCall& call) const;

  std::shared_ptr<const TlsContext> tls_;
  mutable Mutex mutex_;
  std::optional<bootstrap::NodeState> state_ TROUPE_GUARDED_BY(mutex_);
  std::function<bool()> is_member_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_BOOTSTRAP_H_
