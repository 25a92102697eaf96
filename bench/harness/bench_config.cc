#include "bench/harness/bench_config.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <system_error>

#include "absl/status/status.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "bench/harness/bench_flags.h"

namespace troupe {
namespace {

using bench::CredentialFile;
using bench::Quoted;
using bench::Unknown;
using bench::WrongValue;

constexpr std::string_view kHelp =
    R"(troupe-bench kv                             benchmark one temporary node, in about 1.5 minutes
troupe-bench kv --json >results.jsonl       one JSON object a line: name, value, unit, min, max
troupe-bench kv --endpoint=127.0.0.1:7101   benchmark a running node
troupe-bench kv --nodes=3 [--etcd=PATH]     three nodes, compared with etcd and Redis, in about 35 minutes
troupe-bench raft [--json]                  the Raft core alone, without network and disk
troupe-bench actors [--json]                the actor runtime alone, in about 5 minutes
troupe-bench remote [--json]                actor messages between two processes, in about a minute
troupe-bench scale [--json]                 rebalancing, the planner and gossip, in about 3 minutes
troupe-bench production [--json]            the cost of TLS and roles, and memory under overload, in about 2 minutes
troupe-bench virtual [--json]               virtual and durable actors on three nodes, in about 18 minutes
troupe-bench load --help                    a load tester for durable actors, which has its own flags
./run bench messaging --help                pub/sub and the SDKs; it runs "troupe-bench client HOST:PORT..."

kv: unary set and get with 1 and 64 callers: 16-byte keys, 100-byte values, 100,000 keys. Two baselines are measured
too: a 128-byte append with fdatasync on the node's disk, and the smallest gRPC call to the same node.
Each result is the median of the runs, with minimum and maximum. noise is the CPU time of all other processes, in
percent of one core. A busy disk accounts for about 20; above that, measure again.
Each run's result is printed on stderr as it is measured. If kv fails, stdout still has the results up to then.

--json              JSON lines instead of the table
--seconds=N         the length of a run, such as 0.5 (default 2; a fifth of it for each program of actors, a quarter
                    for remote); each case warms up for at most 1 s first
--runs=N            timed runs of each case (default 5; for scale 1; production and virtual measure memory once;
                    virtual kills ten owners for each run, and measures drain once)
--quick             all but raft and kv on one node: run each program once and briefly, as a smoke test
--only=NAME[,NAME]  actors: only these programs, such as ping_pong,ask; with --nodes=3: such as kv3.set_64,
                    kv3.list_20_tag, kv3.cas_64, kv3.transfer_64, kv3.atomic_get_64, kv3.watch_1000, kv3.keys_1m,
                    kv3.get_512, kv3.contention, kv3.values_10kb or kv3.beyond_memory;
                    remote: any of tell,ask_64,ask_1,stall; scale: any of resize,data,planner,swim;
                    production: any of tls,memory; virtual: any of ask,durable,hot,memory,failover,backlog,drain
--peers=DIR         actors, remote, virtual: compare with the programs for other runtimes in DIR (./run bench compiles
                    them), which takes at least twice as long
--nodes=3           kv: unary calls go to the leader of the key's shard, or as kv3.*_any_node to any node; all other
                    callers use the client library
--etcd=PATH         kv with --nodes=3: the etcd server to compare with (default /usr/bin/etcd, if it is installed);
                    with "off", neither etcd nor Redis is run
--troupe-node=PATH  kv, scale, production, virtual: the node to measure (default: the one beside troupe-bench)
--watched           the cost of scraping metrics every second: for each program of actors, or for kv with --nodes=3,
                    which then also opens a console page and measures nothing else
--down=SECONDS      kv with --nodes=3: only measure how a node catches up after being down this long under load
--round-trip=MS     kv with --nodes=3: delay the links between the nodes, and measure only kv3.contention
--endpoint=HOST:PORT  writes 100,000 keys "bench:..." there and leaves them; skips the disk baseline
--tls-ca=FILE --tls-cert=FILE --tls-key=FILE --token-file=FILE
                    with --endpoint: as for troupe; the role needs --monitor --read=bench: --write=bench:
--help

Exit codes: 0 success, 1 the benchmark or a call failed, 2 usage error, 130 interrupted.
Temporary nodes use a new directory under TMPDIR (default /tmp). It is removed at the end; after a failure the nodes'
logs stay.
)";

const std::vector<std::string> kSuites = {"kv", "raft", "actors", "remote", "scale", "production", "virtual", "load"};
const std::vector<std::string> kFlags = {"--json",       "--seconds",     "--runs",      "--endpoint", "--quick",
                                         "--only",       "--peers",       "--nodes",     "--down",     "--watched",
                                         "--etcd",       "--help",        "--tls-ca",    "--tls-cert", "--tls-key",
                                         "--token-file", "--troupe-node", "--round-trip"};

absl::Status SetSeconds(const std::string& flag, const std::string& value, absl::Duration& duration) {
  double seconds = 0;
  // The condition is written so that it refuses "nan", too.
  if (!absl::SimpleAtod(value, &seconds) || !(seconds >= 0.05 && seconds <= 3600)) {
    return WrongValue(flag, value, "a number from 0.05 to 3600");
  }
  duration = absl::Seconds(seconds);
  return absl::OkStatus();
}

absl::Status SetPeers(const std::string& value, BenchConfig& config) {
  // The directory's name becomes part of a shell command.
  if (value.empty() || value.find('\'') != std::string::npos) {
    return WrongValue("--peers", value, "a directory without a quote in its name");
  }
  config.peers = value;
  return absl::OkStatus();
}

absl::Status SetTroupeNode(const std::string& value, BenchConfig& config) {
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(value, ignored) || access(value.c_str(), X_OK) != 0) {
    return WrongValue("--troupe-node", value, "the path of a troupe-node program");
  }
  config.troupe_node = std::filesystem::absolute(value, ignored);
  return absl::OkStatus();
}

absl::Status SetOnly(const std::string& value, BenchConfig& config) {
  config.only = absl::StrSplit(value, ',', absl::SkipEmpty());
  if (config.only.empty()) return WrongValue("--only", value, "names of figures, such as ping_pong,ask");
  return absl::OkStatus();
}

// Whether `text` is `start`, or begins with `start` and a dot.
bool BeginsWithPart(std::string_view text, std::string_view start) {
  return text.starts_with(start) && (text.size() == start.size() || text[start.size()] == '.');
}

absl::Status SetFlag(const std::string& flag, const std::string& value, BenchConfig& config) {
  if (flag == "--seconds") return SetSeconds(flag, value, config.seconds);
  if (flag == "--down") return SetSeconds(flag, value, config.down);
  if (flag == "--runs") return bench::SetNumber(flag, value, 1, 1000, config.runs);
  if (flag == "--round-trip") return bench::SetNumber(flag, value, 1, 1000, config.round_trip_ms);
  if (flag == "--peers") return SetPeers(value, config);
  if (flag == "--troupe-node") return SetTroupeNode(value, config);
  if (flag == "--nodes") {
    if (value != "1" && value != "3") return WrongValue("--nodes", value, "1 or 3");
    config.nodes = value[0] - '0';
    return absl::OkStatus();
  }
  if (flag == "--etcd") {
    config.etcd = value;
    return value.empty() ? WrongValue(flag, value, "the path of an etcd server program, or off") : absl::OkStatus();
  }
  if (std::string* file = CredentialFile(flag, config)) return bench::SetPath(flag, value, *file);
  if (flag == "--only") return SetOnly(value, config);
  return bench::SetEndpoint(value, config.endpoint);
}

}  // namespace

bool NamesFigure(std::string_view name, std::string_view figure) {
  constexpr std::string_view kSuite = "actors.";
  for (std::string_view* text : {&name, &figure}) {
    if (text->starts_with(kSuite)) text->remove_prefix(kSuite.size());
  }
  return BeginsWithPart(figure, name) || BeginsWithPart(name, figure);
}

bool BenchConfig::Wants(std::string_view figure) const {
  return only.empty() ||
         std::any_of(only.begin(), only.end(), [&](const std::string& name) { return NamesFigure(name, figure); });
}

absl::StatusOr<BenchConfig> ParseBenchConfig(const std::vector<std::string>& args) {
  BenchConfig config;
  std::string suite;
  bool has_runs = false;
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& arg = args[i];
    if (arg.empty() || arg[0] != '-') {
      if (!suite.empty()) return absl::InvalidArgumentError(absl::StrCat("one benchmark at a time: ", Quoted(arg)));
      if (std::find(kSuites.begin(), kSuites.end(), arg) == kSuites.end()) return Unknown("benchmark", arg, kSuites);
      if (arg == "load") return absl::InvalidArgumentError("load must come before its flags: troupe-bench load --help");
      suite = arg;
      config.suite = arg == "raft"         ? BenchSuite::kRaft
                     : arg == "actors"     ? BenchSuite::kActors
                     : arg == "remote"     ? BenchSuite::kRemote
                     : arg == "scale"      ? BenchSuite::kScale
                     : arg == "production" ? BenchSuite::kProduction
                     : arg == "virtual"    ? BenchSuite::kVirtual
                                           : BenchSuite::kKv;
      continue;
    }
    const size_t equals = arg.find('=');
    const std::string flag = arg.substr(0, equals);
    if (flag == "--json" || flag == "--quick" || flag == "--watched" || flag == "--help" || flag == "-h") {
      if (equals != std::string::npos) return absl::InvalidArgumentError(absl::StrCat(flag, " takes no value"));
      (flag == "--json"      ? config.json
       : flag == "--quick"   ? config.quick
       : flag == "--watched" ? config.watched
                             : config.help) = true;
    } else if (std::ranges::count(kFlags, flag) > 0) {
      const absl::StatusOr<std::string> value = bench::TakeValue(args, i);
      if (!value.ok()) return value.status();
      absl::Status set = SetFlag(flag, *value, config);
      if (!set.ok()) return set;
      has_runs |= flag == "--runs";
    } else {
      return Unknown("flag", flag, kFlags);
    }
  }
  if (config.nodes > 1 && (suite != "kv" || !config.endpoint.empty())) {
    return absl::InvalidArgumentError("--nodes: belongs to kv, without --endpoint");
  }
  if (config.watched && config.nodes == 1 && suite != "actors") {
    return absl::InvalidArgumentError("--watched: belongs to actors, and to --nodes=3");
  }
  if (config.nodes == 1 && config.down > absl::ZeroDuration()) {
    return absl::InvalidArgumentError("--down: belongs to --nodes=3");
  }
  if (config.round_trip_ms > 0 && (config.nodes == 1 || config.watched || config.down > absl::ZeroDuration())) {
    return absl::InvalidArgumentError("--round-trip: belongs to --nodes=3, without --watched and --down");
  }
  if (config.nodes == 1 && !config.etcd.empty()) return absl::InvalidArgumentError("--etcd: belongs to --nodes=3");
  if (!config.etcd.empty() && (config.watched || config.down > absl::ZeroDuration())) {
    return absl::InvalidArgumentError("--etcd: --watched and --down compare with no other store");
  }
  if (suite.empty() && !config.help) {
    return absl::InvalidArgumentError(absl::StrCat("which benchmark? there is: ", absl::StrJoin(kSuites, " ")));
  }
  if (!suite.empty() && suite != "kv" && !config.endpoint.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(
        "--endpoint: belongs to kv; ", suite,
        suite == "raft" || suite == "actors" ? " measures the core in this process" : " starts its own nodes"));
  }
  for (const std::string& flag : kFlags) {
    const std::string* file = CredentialFile(flag, config);
    if (file == nullptr || file->empty() || !config.endpoint.empty()) continue;
    return absl::InvalidArgumentError(absl::StrCat(flag, ": belongs to kv with --endpoint"));
  }
  const bool starts_no_node = suite == "raft" || suite == "actors" || suite == "remote" || !config.endpoint.empty();
  if (starts_no_node && config.troupe_node != BenchConfig().troupe_node) {
    return absl::InvalidArgumentError("--troupe-node: belongs to kv without --endpoint, scale, production and virtual");
  }
  if (!config.peers.empty() && suite != "actors" && suite != "remote" && suite != "virtual" && !suite.empty()) {
    return absl::InvalidArgumentError("--peers: belongs to actors, remote and virtual");
  }
  const char* selection = config.quick ? "--quick" : !config.only.empty() ? "--only" : nullptr;
  if ((suite == "kv" || suite == "raft") && config.nodes == 1 && selection != nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat(selection, ": belongs to actors, remote, scale, production and virtual"));
  }
  if (suite == "scale" && !has_runs) config.runs = 1;
  if ((suite == "kv" || suite == "production" || suite == "virtual") && config.quick) {
    config.runs = 1;
    config.seconds = absl::Milliseconds(500);
  }
  return config;
}

std::string_view BenchHelp() { return kHelp; }

}  // namespace troupe
