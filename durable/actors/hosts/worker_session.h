// Passes the requests of one stream of HostService to its WorkerHost, and stops that when the stream ends.
#ifndef TROUPE_DURABLE_ACTORS_HOSTS_WORKER_SESSION_H_
#define TROUPE_DURABLE_ACTORS_HOSTS_WORKER_SESSION_H_

#include <memory>

#include "cluster/streams/client_stream.h"
#include "durable/actors/hosts/worker_host.h"

namespace troupe::durable {

// `system` must outlive the session.
std::unique_ptr<ClientSession<actor::v1::HostRequest>> OpenWorkerSession(ActorSystem& system, const WorkerEnv& env,
                                                                         std::shared_ptr<ClientSink> sink);

}  // namespace troupe::durable

#endif  // TROUPE_DURABLE_ACTORS_HOSTS_WORKER_SESSION_H_
