// Stands in front of the table of methods.h: checks each caller, selects its keyspace, and ends the streams that may
// not go on. Callers get etcd's errors, and the audit log has the reasons.
//
// Read next: authenticator.h, key_needs.h.
#ifndef TROUPE_SERVER_ETCD_METHOD_GUARD_H_
#define TROUPE_SERVER_ETCD_METHOD_GUARD_H_

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "actor/base/mutex.h"
#include "server/etcd/authenticator.h"
#include "server/etcd/methods.h"
#include "server/etcd/refused_watches.h"

namespace troupe::etcd {

// Thread-safe. It must outlive the use of its methods, and so must its arguments. A call that waits counts as a stream.
class EtcdGuard {
 public:
  EtcdGuard(const ApiBackend& backend, RecipeRunner& recipes, PortTrust trust, int hashing_threads);

  // For RpcServer::SetAdmission. Takes any path that a client sends.
  absl::Status Admit(const std::string& path, const RemotePeer& peer, const std::string& authorization) const;

  // Anybody may send a probe. It is about the default keyspace, unless its credentials are those of a user with
  // another.
  absl::StatusOr<std::string> KeyspaceOfProbe(const RemotePeer& peer, const std::string& authorization) const;

  // The table's methods, each with its check.
  std::map<std::string, RpcMethod> Bind();

  // False while the port would refuse everybody, because the node does not know its users.
  bool KnowsCallers() const;

  // Ends the streams and the watches that their callers could no longer begin. Call it at least once a second.
  void RecheckStreams();
  // Ends the streams that should move away from a node that is cut off.
  void EvictStreams();
  // Refuses the logins that wait for a hash, and all later ones.
  void StopLogins() { passwords_.Close(); }

 private:
  using TableRow = std::map<std::string, EtcdMethod>::value_type;
  struct Admitted;
  class Stream;

  absl::StatusOr<Principal> Authorize(const TableRow& row, const RemotePeer& peer,
                                      const std::string& authorization) const;
  EtcdCall CallOf(const TableRow& row, const std::shared_ptr<RpcCall>& rpc, const Principal& principal);
  void Handle(const TableRow& row, const std::shared_ptr<RpcCall>& rpc, const std::string& request);
  std::unique_ptr<RpcStream> Open(const TableRow& row, const std::shared_ptr<RpcCall>& rpc);
  void Track(const std::shared_ptr<Admitted>& stream);
  // Gives the stream's user as it is now, or ends the stream and gives null.
  std::shared_ptr<const AuthUser> Recheck(Admitted& stream) const;
  // Gives EtcdCall::still_admitted.
  std::function<bool()> AdmissionOf(const std::shared_ptr<Admitted>& stream) const;
  // Also forgets those that are over.
  std::vector<std::shared_ptr<Admitted>> OpenStreams();

  const ApiBackend& backend_;
  RecipeRunner& recipes_;
  PasswordChecker passwords_;
  const Authenticator authenticator_;
  const std::shared_ptr<std::atomic<size_t>> pending_renewals_ = std::make_shared<std::atomic<size_t>>(0);
  RefusedWatches refused_watches_;
  Mutex mutex_;
  std::vector<std::weak_ptr<Admitted>> streams_ TROUPE_GUARDED_BY(mutex_);
};

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_METHOD_GUARD_H_
