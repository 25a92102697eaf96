// The two bidirectional streams of etcd's API. Unlike Troupe's own, they have no heartbeats.
#ifndef TROUPE_SERVER_ETCD_STREAMS_H_
#define TROUPE_SERVER_ETCD_STREAMS_H_

#include <memory>

#include "server/etcd/methods.h"

namespace troupe::etcd {

// It goes on after a half-close.
std::unique_ptr<EtcdStream> OpenWatchStream(const EtcdCall& call);

// Replies in the order of the requests. It ends at the first error, or after a half-close with the last reply.
std::unique_ptr<EtcdStream> OpenKeepAliveStream(const EtcdCall& call);

}  // namespace troupe::etcd

#endif  // TROUPE_SERVER_ETCD_STREAMS_H_
