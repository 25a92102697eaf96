// The parts of a node's process that have something to tell.
#ifndef TROUPE_SERVER_HTTP_NODE_PARTS_H_
#define TROUPE_SERVER_HTTP_NODE_PARTS_H_

#include <functional>
#include <string>

#include "actor/executor/thread_executor.h"
#include "cluster/transport/tcp_transport.h"
#include "kvstore/storage/disk.h"
#include "kvstore/storage/disk_space.h"
#include "server/node/node.h"

namespace troupe {

class AuditLog;
class MethodStats;
class TlsContext;
class WebSocketServer;
struct ApiBackend;
struct OtlpStats;

struct NodeParts {
  TroupeNode& node;
  const TcpTransport& transport;
  const ThreadExecutor& executor;
  Disk disk;
  std::function<DiskReport()> disk_report;
  const TlsContext* tls;  // null if TLS is off
  const AuditLog& audit;
  WebSocketServer& websocket;
  const OtlpStats& otlp;
  const ApiBackend& api;
  const MethodStats* etcd_requests;  // null if etcd's API is off
  std::function<uint64_t()> backup_limited_bytes;
  std::function<std::string()> why_not_synced;  // see kvstore/admin/sync_check.h
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_NODE_PARTS_H_
