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
#include "server/config/node_config.h"
#include "support/text.h"

namespace troupe {
namespace {

constexpr std::string_view kHelp =
    R"(troupe-bench kv                             benchmark one temporary node, in about 1.5 minutes
troupe-bench kv --json >results.jsonl       one JSON object a line: name, value, unit, min, max
troupe-bench kv --endpoint=127.0.0.1:7101   benchmark a running node
troupe-bench kv --nodes=3 [--etcd=PATH]     three nodes, compared with etcd, in about 35 minutes
troupe-bench etcd [--etcd=PATH]             the etcd endpoint of three nodes, compared with etcd, in about 5 minutes
troupe-bench raft [--json]                  the Raft core alone, without network and disk
troupe-bench actors [--json]                the actor runtime alone, in about 5 minutes
troupe-bench remote [--json]                actor messages between two processes, in about a minute
troupe-bench scale [--json]                 rebalancing, splits, the planner and gossip, in about 7 minutes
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
--runs=N            timed runs of each case (default 5; for etcd 3, for scale 1; memory is measured once;
                    failover has ten faults for each run; virtual measures drain once)
--quick             all but raft and kv on one node: run each program once and briefly, as a smoke test
--only=NAME[,NAME]  actors: only these programs, such as ping_pong,ask; with --nodes=3: such as kv3.set_64,
                    kv3.list_20_tag, kv3.cas_64, kv3.transfer_64, kv3.atomic_get_64, kv3.watch_1000, kv3.keys_1m,
                    kv3.get_512, kv3.contention, kv3.serial, kv3.values_10kb or kv3.beyond_memory;
                    remote: any of tell,ask_64,ask_1,stall;
                    scale: any of resize,data,split,doubling,sets,planner,swim,idle;
                    production: any of tls,memory; etcd: any of put,update,get,range,watch,list,resume,memory,auth;
                    virtual: any of ask,durable,hot,memory,failover,backlog,drain,status
--peers=DIR         actors, remote, virtual: compare with the programs for other runtimes in DIR (./run bench compiles
                    them), which takes at least twice as long
--nodes=3           kv: unary calls go to the leader of the key's shard, or as kv3.*_any_node to any node; all other
                    callers use the client library
--etcd=PATH         etcd, kv with --nodes=3: the etcd server to compare with (default /usr/bin/etcd, if installed);
                    with "off", etcd is not run
--troupe-node=PATH  kv, etcd, scale, production, virtual: the node to measure (default: the one beside troupe-bench)
--baseline-node=PATH  kv with --nodes=3: compare with this node instead of other stores. Both clusters get equally
                    many calls at the same time, and *.cpu_ratio is the nodes' CPU time per call over the baseline's;
                    scale: also run split, doubling and sets with this node, and report *.baseline_ratio
--shards=N          kv with --nodes=3: the number of shards (default 3), except for kv3.contention and kv3.idle
--keys=N            kv with --nodes=3: the number of keys that are written for listings (default 1000000);
                    scale: the number of keys for split, and for doubling, whose values have 1,000 bytes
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

// In the order of BenchSuite.
const std::vector<std::string> kSuites = {"kv",         "raft",    "actors", "remote", "scale",
                                          "production", "virtual", "etcd",   "load"};

bench::BenchFlag SecondsFlag(const std::string& name, absl::Duration& duration) {
  return {name, "a number from 0.05 to 3600", [&duration](const std::string& value) {
            double seconds = 0;
            // The condition is written so that it refuses "nan", too.
            if (!absl::SimpleAtod(value, &seconds) || !(seconds >= 0.05 && seconds <= 3600)) return false;
            duration = absl::Seconds(seconds);
            return true;
          }};
}

bench::BenchFlag NodeFlag(const std::string& name, std::string& program) {
  return {name, "the path of a troupe-node program", [&program](const std::string& value) {
            std::error_code ignored;
            program = std::filesystem::absolute(value, ignored);
            return std::filesystem::is_regular_file(value, ignored) && access(value.c_str(), X_OK) == 0;
          }};
}

std::vector<bench::BenchFlag> FlagsOf(BenchConfig& config) {
  return {
      SecondsFlag("--seconds", config.seconds),
      SecondsFlag("--down", config.down),
      bench::NumberFlag("--runs", 1, 1000, config.runs),
      bench::NumberFlag("--round-trip", 1, 1000, config.round_trip_ms),
      bench::NumberFlag("--shards", 1, NodeConfig::kMaxShards, config.shards),
      bench::NumberFlag("--keys", 100, 10'000'000, config.keys),
      bench::SwitchFlag("--quick", config.quick),
      bench::SwitchFlag("--watched", config.watched),
      bench::PathFlag("--etcd", config.etcd, "the path of an etcd server program, or off"),
      {"--nodes", "1 or 3",
       [&](const auto& value) { return (value == "1" || value == "3") && absl::SimpleAtoi(value, &config.nodes); }},
      {"--only", "names of figures, such as ping_pong,ask",
       [&](const auto& value) {
         config.only = absl::StrSplit(value, ',', absl::SkipEmpty());
         return !config.only.empty();
       }},
      // The directory's name becomes part of a shell command.
      {"--peers", "a directory without a quote in its name",
       [&](const auto& value) { return !config.peers.assign(value).empty() && value.find('\'') == std::string::npos; }},
      NodeFlag("--troupe-node", config.troupe_node),
      NodeFlag("--baseline-node", config.baseline_node),
  };
}

// Whether `text` is `start`, or begins with `start` and a dot.
bool BeginsWithPart(std::string_view text, std::string_view start) {
  return text.starts_with(start) && (text.size() == start.size() || text[start.size()] == '.');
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
  const absl::StatusOr<bench::BenchArguments> given = bench::ParseFlags(args, FlagsOf(config), config);
  if (!given.ok()) return given.status();
  std::string suite;
  for (const std::string& word : given->words) {
    if (!suite.empty()) return absl::InvalidArgumentError("one benchmark at a time: " + Quoted(word));
    const auto found = std::ranges::find(kSuites, word);
    if (found == kSuites.end()) return bench::Unknown("benchmark", word, kSuites);
    if (word == "load") return absl::InvalidArgumentError("load must come before its flags: troupe-bench load --help");
    suite = word;
    config.suite = static_cast<BenchSuite>(found - kSuites.begin());
  }
  if (config.nodes > 1 && (suite != "kv" || !config.endpoint.empty())) {
    return absl::InvalidArgumentError("--nodes: belongs to kv, without --endpoint");
  }
  if (config.watched && config.nodes == 1 && suite != "actors") {
    return absl::InvalidArgumentError("--watched: belongs to actors, and to --nodes=3");
  }
  for (const std::string flag : {"--keys", "--baseline-node"}) {
    if (config.nodes == 1 && suite != "scale" && given->flags.contains(flag)) {
      return absl::InvalidArgumentError(flag + ": belongs to --nodes=3, and to scale");
    }
  }
  for (const std::string flag : {"--down", "--shards"}) {
    if (config.nodes == 1 && given->flags.contains(flag)) {
      return absl::InvalidArgumentError(flag + ": belongs to --nodes=3");
    }
  }
  for (const std::string flag : {"--etcd", "--watched", "--down", "--round-trip"}) {
    if (!config.baseline_node.empty() && given->flags.contains(flag)) {
      return absl::InvalidArgumentError("--baseline-node: cannot be combined with " + flag);
    }
  }
  if (config.round_trip_ms > 0 && (config.nodes == 1 || config.watched || config.down > absl::ZeroDuration())) {
    return absl::InvalidArgumentError("--round-trip: belongs to --nodes=3, without --watched and --down");
  }
  if (config.nodes == 1 && suite != "etcd" && !config.etcd.empty()) {
    return absl::InvalidArgumentError("--etcd: belongs to etcd, and to --nodes=3");
  }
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
  if (const std::string flag = given->CredentialFlag(); !flag.empty() && config.endpoint.empty()) {
    return absl::InvalidArgumentError(absl::StrCat(flag, ": belongs to kv with --endpoint"));
  }
  const bool starts_no_node = suite == "raft" || suite == "actors" || suite == "remote" || !config.endpoint.empty();
  if (starts_no_node && config.troupe_node != BenchConfig().troupe_node) {
    return absl::InvalidArgumentError(
        "--troupe-node: belongs to kv without --endpoint, scale, production, virtual and etcd");
  }
  if (!config.peers.empty() && suite != "actors" && suite != "remote" && suite != "virtual" && !suite.empty()) {
    return absl::InvalidArgumentError("--peers: belongs to actors, remote and virtual");
  }
  const char* selection = config.quick ? "--quick" : !config.only.empty() ? "--only" : nullptr;
  if ((suite == "kv" || suite == "raft") && config.nodes == 1 && selection != nullptr) {
    return absl::InvalidArgumentError(
        absl::StrCat(selection, ": belongs to actors, remote, scale, production, virtual and etcd"));
  }
  if (suite == "scale" && !given->flags.contains("--runs")) config.runs = 1;
  if (suite == "etcd" && !given->flags.contains("--runs")) config.runs = 3;
  if ((suite == "kv" || suite == "etcd" || suite == "production" || suite == "virtual") && config.quick) {
    config.runs = 1;
    config.seconds = absl::Milliseconds(500);
  }
  return config;
}

std::string_view BenchHelp() { return kHelp; }

}  // namespace troupe
