// The release of etcd that a node reports to etcd's clients.
#ifndef TROUPE_SERVER_ETCD_VERSION_H_
#define TROUPE_SERVER_ETCD_VERSION_H_

namespace troupe::etcd {

// Clients choose features by it. Kubernetes trusts the progress of watches only from 3.5.13 on.
inline constexpr char kEtcdVersion[] = "3.6.0";

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_VERSION_H_
