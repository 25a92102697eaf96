// The help pages of troupe-node. The manual and the man page are generated from them, and expect each flag to begin
// a line that is indented by two spaces.
#include <string_view>

#include "server/config/node_config.h"

namespace troupe {
namespace {

constexpr std::string_view kHelp =
    R"(Runs one Troupe node until SIGTERM or Ctrl-C. Without TLS, every caller has full access.

Usage
  troupe-node [FLAG...]         start a node
  troupe-node init [FLAG...]    create a cluster of one node, once, before starting with those flags
  troupe-node recover [ARG...]  recover from a loss of quorum; see troupe-node recover --help

Identity and membership
  --name=NAME                 unique node name, of 1 to 63 characters from a-z 0-9 - _ .
                              (default n1)
  --listen=HOST:PORT          address for clients and other nodes; the host 0.0.0.0 means all
                              interfaces, and [::] the same with IPv6 too; beyond loopback it needs
                              TLS (default 127.0.0.1:7101)
  --advertise=HOST:PORT       address that others connect to (default: that of --listen, with this
                              machine's hostname in place of 0.0.0.0)
  --join=HOST:PORT,...        up to 16 nodes of the cluster to join; without this flag, a node that
                              has no data creates a new cluster on loopback, and elsewhere needs init

Data
  --data-dir=DIR              data directory, created if missing (default ./troupe-data/NAME)
  --disk-reserve=SIZE         reject writes that add data when less space is free; a size such as
                              10GiB, a percentage of the volume, or auto (default: the size of the
                              node's data, but at most 5% of the volume and at least 256MiB)
  --reinitialize              rebuild this node's corrupt or lost data from other replicas

Other protocols
  --http=HOST:PORT            address of the console, metrics and HTTP API, or off (default:
                              loopback, at the port of --listen plus 200)
  --etcd-listen=HOST:PORT     address of etcd's v3 API (default off)
  --etcd-advertise=HOST:PORT  address that etcd's clients are told to connect to (default: derived
                              from --etcd-listen)

Logging and shutdown
  --log-level=LEVEL           debug, info, warning or error (default info)
  --log-format=FORMAT         text or json (default text)
  --stop-timeout=TIME         time limit for a graceful shutdown, from 1s to 10m (default 5s)

Configuration
  --config=FILE               TOML file of at most 1 MiB, with flag names as keys, such as
                              data-dir = "/srv/n1"
  --print-config              print each setting and its source, then exit
  --version                   print the version, then exit

Each setting also has an environment variable, such as TROUPE_DATA_DIR for --data-dir. A flag
overrides the variable, which overrides the file.

More flags
  --help=cluster              creating a cluster, placing replicas and detecting failures:
                              --zone --storage --replace-after --snapshot-rate --gossip-period
                              --suspect-timeout --replicas --shards
                              --bootstrap-expect --keep-cluster
  --help=security             TLS and access from other machines:
                              --tls-cert --tls-key --tls-ca --tls-mode
                              --etcd-tls-cert --etcd-tls-key --etcd-tls-ca --etcd-client-cert-auth
                              --http-tls-cert --http-tls-key
                              --metrics-listen --websocket-origins
  --help=tracing              exporting traces to OpenTelemetry:
                              --otlp-endpoint --otlp-ca --otlp-headers-file --trace-sample-ratio
  --help=tuning               threads, memory and the transport between nodes:
                              --threads --memory --pin-threads --peer-transport

Example: a cluster of three nodes on one machine, each in its own terminal
  troupe-node --name=n1 --listen=127.0.0.1:7101
  troupe-node --name=n2 --listen=127.0.0.1:7102 --join=127.0.0.1:7101
  troupe-node --name=n3 --listen=127.0.0.1:7103 --join=127.0.0.1:7101

Then list the nodes, and write a key
  troupe members
  troupe set greeting hello

Exit codes
  0  clean shutdown
  1  failure to start, fatal error, or a shutdown that timed out
  2  usage error
)";

constexpr std::string_view kClusterHelp =
    R"(Flags of troupe-node for creating a cluster and placing its replicas. See --help for the others.

Placement
  --zone=NAME                 failure domain, such as a rack; a shard's replicas are spread
                              over zones
  --storage=on|off            with off, the node serves clients and runs actors, but holds no
                              replicas, and needs --join (default on)
  --replace-after=TIME        rebuild a node's replicas elsewhere once it has been down for this
                              long, from 1s to 720h, or off (default 5m); give all nodes the same
                              value
  --snapshot-rate=SIZE        bytes per second for outgoing Raft snapshots, and for splits
                              (default 64MiB)

Failure detection: raise these on all nodes if the network is slower than a LAN
  --gossip-period=TIME        time between probes of other nodes, from 100ms to 10s (default 500ms)
  --suspect-timeout=TIME      time from a missed probe until a node is declared dead, from two
                              periods to 10m (default four periods)

Creating a cluster: these have no effect later
  --replicas=1|3|5            replicas of each shard (default 3); troupe rebalance --replicas
                              changes the number
  --shards=N|auto             a fixed number of shards from 1 to 1024, or auto, which starts with 3
                              and splits them as the cluster grows (default auto)
  --bootstrap-expect=N        create one cluster from the N nodes in --join, started in any order

Ending a quarantine
  --keep-cluster=ID           serve the new cluster with this ID, although another cluster still
                              counts this node as a member

Example: after troupe certs pki a b c, run this on each of the hosts a, b and c, with its own name
  troupe-node --name=a --listen=0.0.0.0:7101 --join=a:7101,b:7101,c:7101 --bootstrap-expect=3 \
    --tls-cert=pki/a.crt --tls-key=pki/a.key --tls-ca=pki/ca.crt
)";

constexpr std::string_view kSecurityHelp =
    R"(Flags of troupe-node for TLS. With TLS, callers need a client certificate or a token (troupe auth).

  --tls-cert=FILE             the node's certificate, then its intermediates; its common name
                              must be that of --name
  --tls-key=FILE              the certificate's private key, without a passphrase
  --tls-ca=FILE               the CAs that sign the certificates of nodes and clients, and their
                              revocation lists
  --tls-mode=MODE             required (the default with a certificate); transitional: also accept
                              plaintext and anonymous callers, while a running cluster moves to TLS;
                              or off: serve beyond loopback without TLS, open to all who reach it
  --metrics-listen=HOST:PORT  serve only /metrics and the probes here, without TLS or authentication
                              (default off)
  --websocket-origins=ORIGIN,...
                              web pages that may open a WebSocket, such as https://app.example.com,
                              or * for all (default none)

The three files are PEM. Give all or none. The node reloads them when they change.
--listen may be an address beyond loopback only with these files or with --tls-mode=off.
--http may be an address beyond loopback only when TLS is required.

A certificate for one client port, from any issuer
  --etcd-tls-cert=FILE        the certificate of --etcd-listen, which then refuses plaintext
  --etcd-tls-key=FILE         its private key
  --etcd-tls-ca=FILE          the CAs from which every client of that port needs a certificate
  --etcd-client-cert-auth=on  such a certificate logs in as the user that its common name names,
                              without a password, as with etcd's --client-cert-auth (default off)
  --http-tls-cert=FILE        the certificate of --http, such as a public one for browsers
  --http-tls-key=FILE         its private key

These files are reloaded too, and never let a node join. They protect no other port: unless the
nodes require TLS, anyone who reaches --listen or --http has full access to all data.

Example
  troupe certs pki n1
  troupe-node --name=n1 --tls-cert=pki/n1.crt --tls-key=pki/n1.key --tls-ca=pki/ca.crt
  troupe --tls-cert=pki/admin.crt --tls-key=pki/admin.key --tls-ca=pki/ca.crt status
)";

constexpr std::string_view kTracingHelp =
    R"(Flags of troupe-node for tracing. A request with a sampled W3C traceparent is always traced.

  --otlp-endpoint=URL         export spans to this OTLP/gRPC collector: http://HOST:PORT, or
                              https://HOST:PORT for TLS (default off)
  --otlp-ca=FILE              the CAs that sign the collector's certificate, as PEM
                              (default: the system's)
  --otlp-headers-file=FILE    headers for the collector, such as credentials, one "name: value" per
                              line
  --trace-sample-ratio=R      the share of requests without a traceparent to trace, 0 to 1 (default
                              0)

The node reloads both files when they change. troupe --trace needs none of these flags.

Example
  troupe-node --name=n1 --otlp-endpoint=http://collector:4317 --trace-sample-ratio=0.01
)";

constexpr std::string_view kTuningHelp =
    R"(Flags of troupe-node for resources and speed. Each node may have its own values.

  --threads=N                 worker threads, 1 to 1024 (default: one for each available CPU)
  --memory=SIZE               budget for caches, queues and virtual actors, at least 256MiB
                              (default: the memory of the machine or cgroup)
  --pin-threads=CPUS          bind each worker thread to one CPU: on, off (default), or a list
                              such as 0-3,8
  --peer-transport=grpc|tcp   protocol for dialling other nodes; tcp has lower latency, and every
                              node accepts both (default grpc)

Example
  troupe-node --name=n1 --threads=4 --memory=2GiB --peer-transport=tcp
)";

}  // namespace

std::string_view NodeHelp() { return kHelp; }

std::string_view NodeClusterHelp() { return kClusterHelp; }

std::string_view NodeSecurityHelp() { return kSecurityHelp; }

std::string_view NodeTracingHelp() { return kTracingHelp; }

std::string_view NodeTuningHelp() { return kTuningHelp; }

}  // namespace troupe
