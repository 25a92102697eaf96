// The logic of troupe.keyspace.v1.KeyspaceService, below gRPC. It validates a change and sends it to the keyspace's
// owner. There is no catalog: a listing scans the heads in all shards.
//
// Read next: keyspace_warnings.h.
#ifndef TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_ADMIN_H_
#define TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_ADMIN_H_

#include "actor/base/time.h"
#include "cluster/operators/done.h"
#include "troupe/keyspace/v1/keyspace.pb.h"

namespace troupe {

class Router;

namespace etcd {

// Thread-safe, and never blocks. The router must outlive the calls. This object need not.
class KeyspaceAdmin {
 public:
  explicit KeyspaceAdmin(Router& router) : router_(router) {}

  void Create(const keyspace::v1::CreateKeyspaceRequest& request, Duration timeout,
              Done<keyspace::v1::Keyspace> done) const;
  void Update(const keyspace::v1::UpdateKeyspaceRequest& request, Duration timeout,
              Done<keyspace::v1::Keyspace> done) const;
  void Delete(const keyspace::v1::DeleteKeyspaceRequest& request, Duration timeout,
              Done<keyspace::v1::Keyspace> done) const;
  void Load(const keyspace::v1::LoadKeyspaceRequest& request, Duration timeout,
            Done<keyspace::v1::Keyspace> done) const;
  void Open(const keyspace::v1::OpenKeyspaceRequest& request, Duration timeout,
            Done<keyspace::v1::Keyspace> done) const;
  void List(const keyspace::v1::ListKeyspacesRequest& request, Duration timeout,
            Done<keyspace::v1::ListKeyspacesResponse> done) const;

 private:
  Router& router_;
};

}  // namespace etcd
}  // namespace troupe

#endif  // TROUPE_KVSTORE_ETCD_ADMIN_KEYSPACE_ADMIN_H_
