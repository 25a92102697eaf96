#include "server/runtime/node_tls.h"

#include <algorithm>
#include <utility>

namespace troupe {
namespace {

absl::Status LoadInto(TlsOptions options, std::shared_ptr<TlsContext>& context) {
  absl::StatusOr<std::shared_ptr<TlsContext>> loaded = TlsContext::Load(std::move(options));
  if (!loaded.ok()) return loaded.status();
  context = *std::move(loaded);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<NodeTls> NodeTls::Load(const NodeConfig& config) {
  NodeTls tls;
  absl::Status status;
  if (const TlsMode mode = TlsModeOf(config); mode != TlsMode::kOff) {
    status = LoadInto({.certificate = config.tls_cert,
                       .key = config.tls_key,
                       .ca = config.tls_ca,
                       .node_name = config.name,
                       .mode = mode},
                      tls.node);
  }
  tls.etcd = tls.http = tls.node;
  // A port without a CA of its own still accepts the client certificates of the nodes' CA, if there is one.
  if (status.ok() && !config.etcd_tls_cert.empty() && !config.etcd_listen.empty()) {
    const bool own_ca = !config.etcd_tls_ca.empty();
    status = LoadInto({.certificate = config.etcd_tls_cert,
                       .key = config.etcd_tls_key,
                       .ca = own_ca ? config.etcd_tls_ca : config.tls_ca,
                       .port_flags = "--etcd-tls",
                       .own_ca = own_ca},
                      tls.etcd);
  }
  if (status.ok() && !config.http_tls_cert.empty() && config.http != "off") {
    status = LoadInto({.certificate = config.http_tls_cert,
                       .key = config.http_tls_key,
                       .ca = config.tls_ca,
                       .port_flags = "--http-tls"},
                      tls.http);
  }
  if (!status.ok()) return status;
  return tls;
}

std::vector<std::shared_ptr<TlsContext>> NodeTls::All() const {
  std::vector<std::shared_ptr<TlsContext>> all;
  for (const std::shared_ptr<TlsContext>& context : {node, etcd, http}) {
    if (context != nullptr && std::ranges::count(all, context) == 0) all.push_back(context);
  }
  return all;
}

}  // namespace troupe
