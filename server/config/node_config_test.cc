#include "server/config/node_config.h"

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/strings/ascii.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Pair;
using testing::StartsWith;

// A machine with these variables and files.
struct Machine {
  std::map<std::string, std::string> variables;
  std::map<std::string, std::string> files;

  absl::StatusOr<ParsedConfig> Parse(const std::vector<std::string>& args) const {
    return ParseNodeConfig(
        args,
        [this](const std::string& name) -> std::optional<std::string> {
          auto found = variables.find(name);
          if (found == variables.end()) return std::nullopt;
          return found->second;
        },
        [this](const std::string& path) -> absl::StatusOr<std::string> {
          auto found = files.find(path);
          if (found == files.end()) return absl::NotFoundError("No such file or directory");
          return found->second;
        });
  }

  std::string Error(const std::vector<std::string>& args) const {
    absl::StatusOr<ParsedConfig> parsed = Parse(args);
    if (parsed.ok()) return "(accepted)";
    EXPECT_EQ(parsed.status().code(), absl::StatusCode::kInvalidArgument);
    return std::string(parsed.status().message());
  }

  std::string FileError(const std::string& text) {
    files["a.toml"] = text;
    return Error({"--config=a.toml"});
  }
};

TEST(NodeConfigTest, WithoutAnythingItIsTheDefaults) {
  absl::StatusOr<ParsedConfig> parsed = Machine().Parse({});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->action, ParsedConfig::Action::kRun);
  EXPECT_EQ(parsed->config.name, "n1");
  EXPECT_EQ(parsed->config.listen, "127.0.0.1:7101");
  EXPECT_EQ(parsed->config.data_dir, "./troupe-data/n1");
  EXPECT_EQ(parsed->config.log_level, "info");
}

TEST(NodeConfigTest, AFlagOutranksTheEnvironmentAndThatTheFile) {
  Machine machine;
  machine.files["a.toml"] = "name = \"f\"\nlisten = \"f:1\"\ndata-dir = \"f\"\n";
  machine.variables = {{"TROUPE_CONFIG", "a.toml"}, {"TROUPE_LISTEN", "localhost:1"}, {"TROUPE_DATA_DIR", "e"}};
  absl::StatusOr<ParsedConfig> parsed = machine.Parse({"--data-dir", "flag"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->config.name, "f");
  EXPECT_EQ(parsed->config.listen, "localhost:1");
  EXPECT_EQ(parsed->config.data_dir, "flag");
  EXPECT_THAT(
      parsed->origins,
      ElementsAre(
          Pair("advertise", "default"), Pair("bootstrap-expect", "default"), Pair("data-dir", "flag --data-dir"),
          Pair("disk-reserve", "default"), Pair("etcd-advertise", "default"), Pair("etcd-client-cert-auth", "default"),
          Pair("etcd-listen", "default"), Pair("etcd-tls-ca", "default"), Pair("etcd-tls-cert", "default"),
          Pair("etcd-tls-key", "default"), Pair("gossip-period", "default"), Pair("http", "default"),
          Pair("http-tls-cert", "default"), Pair("http-tls-key", "default"), Pair("join", "default"),
          Pair("keep-cluster", "default"), Pair("listen", "env TROUPE_LISTEN"), Pair("log-format", "default"),
          Pair("log-level", "default"), Pair("memory", "default"), Pair("metrics-listen", "default"),
          Pair("name", "file a.toml:1"), Pair("otlp-ca", "default"), Pair("otlp-endpoint", "default"),
          Pair("otlp-headers-file", "default"), Pair("peer-transport", "default"), Pair("pin-threads", "default"),
          Pair("replace-after", "default"), Pair("replicas", "default"), Pair("shards", "default"),
          Pair("snapshot-rate", "default"), Pair("stop-timeout", "default"), Pair("storage", "default"),
          Pair("suspect-timeout", "default"), Pair("threads", "default"), Pair("tls-ca", "default"),
          Pair("tls-cert", "default"), Pair("tls-key", "default"), Pair("tls-mode", "default"),
          Pair("trace-sample-ratio", "default"), Pair("websocket-origins", "default"), Pair("zone", "default")));
}

TEST(NodeConfigTest, JoinTakesAListOrATextWithSpaces) {
  Machine machine{{}, {{"list", "join = [\"a:1\", \"b:2\"]"}, {"text", "join = \"a:1, b:2\""}}};
  for (const char* file : {"--config=list", "--config=text"}) {
    const absl::StatusOr<ParsedConfig> parsed = machine.Parse({file});
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_THAT(parsed->config.join, ElementsAre("a:1", "b:2"));
  }
}

TEST(NodeConfigTest, TheConfigFlagOutranksItsVariable) {
  Machine machine{{{"TROUPE_CONFIG", "a.toml"}}, {{"a.toml", "name = \"a\""}, {"b.toml", "name = \"b\""}}};
  EXPECT_EQ(machine.Parse({"--config=b.toml"})->config.name, "b");
}

TEST(NodeConfigTest, AnEmptyVariableIsNone) {
  Machine machine{{{"TROUPE_NAME", ""}, {"TROUPE_CONFIG", ""}}, {}};
  absl::StatusOr<ParsedConfig> parsed = machine.Parse({});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->origins.at("name"), "default");
}

TEST(NodeConfigTest, TheDefaultDirectoryBearsTheName) {
  EXPECT_EQ(Machine().Parse({"--name=n7"})->config.data_dir, "./troupe-data/n7");
}

TEST(NodeConfigTest, PrintedSettingsAreAFileThatGivesThemAgain) {
  Machine machine{{{"TROUPE_DATA_DIR", "/srv/\"a\"\\\t\xc3\xa4"}, {"TROUPE_CONFIG", "a\n.toml"}},
                  {{"a\n.toml", "log-level = \"error\"\n"}}};
  absl::StatusOr<ParsedConfig> first =
      machine.Parse({"--name=n2", "--join=a:1,b:2", "--advertise=n2:0", "--print-config"});
  ASSERT_TRUE(first.ok()) << first.status();
  EXPECT_EQ(first->action, ParsedConfig::Action::kPrintConfig);
  const std::string printed = PrintNodeConfig(*first);

  Machine other;
  other.files["printed"] = printed;
  absl::StatusOr<ParsedConfig> second = other.Parse({"--config=printed"});
  ASSERT_TRUE(second.ok()) << second.status() << "\n" << printed;
  EXPECT_EQ(second->config.name, first->config.name);
  EXPECT_EQ(second->config.listen, first->config.listen);
  EXPECT_EQ(second->config.data_dir, first->config.data_dir);
  EXPECT_EQ(second->config.advertise, "n2:0");
  EXPECT_THAT(second->config.join, ElementsAre("a:1", "b:2"));
  EXPECT_EQ(second->config.log_level, "error");
  EXPECT_EQ(PrintNodeConfig(*Machine{{{"TROUPE_DATA_DIR", "/srv/a"}}, {}}.Parse({"--name=n1"})),
            "name = \"n1\"                     # flag --name\n"
            "listen = \"127.0.0.1:7101\"       # default\n"
            "advertise = \"\"                  # default\n"
            "join = \"\"                       # default\n"
            "data-dir = \"/srv/a\"             # env TROUPE_DATA_DIR\n"
            "http = \"\"                       # default\n"
            "log-level = \"info\"              # default\n"
            "log-format = \"text\"             # default\n"
            "stop-timeout = \"5s\"             # default\n"
            "disk-reserve = \"auto\"           # default\n"
            "snapshot-rate = \"64MiB\"         # default\n"
            "zone = \"\"                       # default\n"
            "storage = \"on\"                  # default\n"
            "replace-after = \"5m\"            # default\n"
            "replicas = \"\"                   # default\n"
            "shards = \"\"                     # default\n"
            "bootstrap-expect = \"\"           # default\n"
            "tls-cert = \"\"                   # default\n"
            "tls-key = \"\"                    # default\n"
            "tls-ca = \"\"                     # default\n"
            "tls-mode = \"\"                   # default\n"
            "metrics-listen = \"\"             # default\n"
            "threads = \"\"                    # default\n"
            "memory = \"\"                     # default\n"
            "websocket-origins = \"\"          # default\n"
            "otlp-endpoint = \"\"              # default\n"
            "otlp-ca = \"\"                    # default\n"
            "otlp-headers-file = \"\"          # default\n"
            "trace-sample-ratio = \"0\"        # default\n"
            "gossip-period = \"500ms\"         # default\n"
            "suspect-timeout = \"\"            # default\n"
            "pin-threads = \"off\"             # default\n"
            "etcd-listen = \"\"                # default\n"
            "peer-transport = \"grpc\"         # default\n"
            "keep-cluster = \"\"               # default\n"
            "etcd-advertise = \"\"             # default\n"
            "etcd-tls-cert = \"\"              # default\n"
            "etcd-tls-key = \"\"               # default\n"
            "etcd-tls-ca = \"\"                # default\n"
            "etcd-client-cert-auth = \"off\"   # default\n"
            "http-tls-cert = \"\"              # default\n"
            "http-tls-key = \"\"               # default\n");
}

TEST(NodeConfigTest, ASizeIsANumberWithAUnit) {
  EXPECT_EQ(ParseSize("4KiB"), 4096);
  EXPECT_EQ(ParseSize("8MiB"), 8 << 20);
  EXPECT_EQ(ParseSize("2TiB"), uint64_t{2} << 40);
  for (const char* wrong : {"", "0", "4096", "0MiB", "MiB", "-1", "1,5GiB", "8XB", "99999999999TiB"}) {
    EXPECT_EQ(ParseSize(wrong), std::nullopt) << wrong;
  }
  for (const char* reserve : {"5%", "50%", "10GiB"}) {
    EXPECT_TRUE(Machine().Parse({absl::StrCat("--disk-reserve=", reserve)}).ok()) << reserve;
  }
  for (const char* reserve : {"0%", "51%", "5", "lots"}) {
    EXPECT_FALSE(Machine().Parse({absl::StrCat("--disk-reserve=", reserve)}).ok()) << reserve;
  }
}

TEST(NodeConfigTest, HttpIsServedOnLoopbackAloneNearTheOtherPort) {
  const auto address = [](const std::vector<std::string>& args, const std::string& listening) -> std::string {
    const Machine plaintext{{{"TROUPE_TLS_MODE", "off"}}, {}};
    const absl::StatusOr<std::string> found = HttpAddress(plaintext.Parse(args)->config, listening);
    return found.ok() ? *found : std::string(found.status().message());
  };
  EXPECT_EQ(address({}, "127.0.0.1:7101"), "127.0.0.1:7301");
  EXPECT_EQ(address({"--listen=0.0.0.0:7101"}, "0.0.0.0:7101"), "127.0.0.1:7301");
  EXPECT_EQ(address({"--listen=a:0"}, "a:41234"), "127.0.0.1:0");
  EXPECT_EQ(address({"--listen=a:65400"}, "a:65400"), "there is no port 65600");
  EXPECT_EQ(address({"--http=off"}, "a:1"), "");
  EXPECT_EQ(address({"--http=[::1]:8000"}, "a:1"), "[::1]:8000");
  for (const char* wrong : {"0.0.0.0:8000", "192.168.0.7:8000", "[::]:8000", "example.com:8000", "8000", "on"}) {
    EXPECT_THAT(Machine().Error({absl::StrCat("--http=", wrong)}),
                StartsWith(absl::StrCat("--http: \"", wrong, "\" is n")));
  }
}

TEST(NodeConfigTest, HelpAndVersionAreGivenWhateverElseIsWrong) {
  EXPECT_EQ(Machine().Parse({"--nonsense", "--help"})->action, ParsedConfig::Action::kHelp);
  EXPECT_EQ(Machine().Parse({"-h"})->action, ParsedConfig::Action::kHelp);
  EXPECT_EQ(Machine().Parse({"--version"})->action, ParsedConfig::Action::kVersion);
}

TEST(NodeConfigTest, HelpKnowsEveryFlag) {
  const std::string help(NodeHelp());
  for (const char* word : {"--name=", "--listen=", "--advertise=", "--join=", "--reinitialize",
                           "--data-dir=", "--log-level=", "--config=", "--print-config", "--version", "--help",
                           "--disk-reserve=", "--http=", "--log-format=", "TROUPE_DATA_DIR"}) {
    EXPECT_THAT(help, HasSubstr(word));
  }
}

TEST(NodeConfigTest, EachFlagBeginsALineOfItsOwnInTheHelp) {
  std::string pages;
  for (const auto page : {NodeHelp, NodeClusterHelp, NodeSecurityHelp, NodeTracingHelp, NodeTuningHelp})
    pages += page();
  for (const std::string& flag : NodeFlags()) {
    EXPECT_THAT(pages, testing::ContainsRegex("\n  " + flag + "[= ]"));
  }
}

TEST(NodeConfigTest, TheClusterFlagsHaveAHelpPageOfTheirOwn) {
  EXPECT_EQ(Machine().Parse({"--help=cluster"})->action, ParsedConfig::Action::kClusterHelp);
  for (const std::string flag :
       {"--zone", "--storage", "--replace-after", "--snapshot-rate", "--replicas", "--shards", "--bootstrap-expect"}) {
    EXPECT_THAT(std::string(NodeHelp()), HasSubstr(flag));
    EXPECT_THAT(std::string(NodeClusterHelp()), HasSubstr("\n  " + flag + "="));
  }
}

TEST(NodeConfigTest, ClusterSettingsTakeTomlNumbersAndBooleans) {
  Machine machine{{{"TROUPE_REPLACE_AFTER", "OFF"}}, {{"a", "shards = 1024\nreplicas = 5\nstorage = false"}}};
  const NodeConfig config = machine.Parse({"--config=a", "--join=a:1", "--zone=eu-1"}).value().config;
  EXPECT_EQ(ParseCount(config.shards), 1024);
  EXPECT_EQ(ParseCount(config.replicas), 5);
  EXPECT_EQ(config.storage, "off");
  EXPECT_EQ(config.zone, "eu-1");
  EXPECT_EQ(ParseReplaceAfter(config.replace_after), absl::InfiniteDuration());
  EXPECT_EQ(machine.FileError("shards = 1.5"), "a.toml:1:10: \"shards\" must be an integer, not a float");
}

TEST(NodeConfigTest, EveryKeywordIgnoresCase) {
  const std::string others = "join = 'a:1'\ntls-cert = 'c'\ntls-key = 'k'\ntls-ca = 'a'\n";
  const auto settings_with = [&](const std::string& key, const std::string& value) {
    const auto parsed = Machine{{}, {{"a", absl::StrCat(others, key, " = '", value, "'")}}}.Parse({"--config=a"});
    EXPECT_TRUE(parsed.ok()) << parsed.status();
    return parsed.ok() ? PrintNodeConfig(*parsed) : "";
  };
  const std::pair<std::string, std::string> keywords[] = {
      {"shards", "auto"},       {"http", "off"},        {"etcd-listen", "off"},       {"metrics-listen", "off"},
      {"otlp-endpoint", "off"}, {"log-level", "debug"}, {"log-format", "json"},       {"storage", "off"},
      {"replace-after", "off"}, {"pin-threads", "on"},  {"tls-mode", "transitional"}, {"peer-transport", "tcp"},
      {"disk-reserve", "auto"}};
  for (const auto& [key, keyword] : keywords) {
    EXPECT_EQ(settings_with(key, absl::AsciiStrToUpper(keyword)), settings_with(key, keyword)) << key;
  }
}

TEST(NodeConfigTest, WrongClusterSettingsAreRejected) {
  for (const std::string wrong : {"--shards=0", "--shards=1025", "--shards=-1", "--shards=99999999999", "--replicas=2",
                                  "--zone=A b", "--storage=no", "--keep-cluster=yes", "--replace-after=0",
                                  "--replace-after=inf", "--replace-after=5", "--bootstrap-expect=17"}) {
    EXPECT_THAT(Machine().Error({wrong}), StartsWith(wrong.substr(0, wrong.find('=')) + ": \""));
  }
  const Machine machine;
  EXPECT_THAT(machine.Error({"--storage=off"}), StartsWith("--storage=off needs --join"));
  EXPECT_THAT(machine.Error({"--storage=off", "--bootstrap-expect=1", "--join=a:1"}), HasSubstr("cannot bootstrap"));
  EXPECT_THAT(machine.Error({"--bootstrap-expect=3", "--join=a:1,b:1"}), HasSubstr("--join, which has 2"));
  EXPECT_THAT(machine.Error({"--bootstrap-expect=3", "--join=a:1,b:1,a:1"}), HasSubstr("lists \"a:1\" twice"));
  EXPECT_EQ(machine.Error({"--bootstrap-expect=2", "--join=a:1,b:1"}), "(accepted)");
}

TEST(NodeConfigTest, TheSecurityFlagsHaveAHelpPageOfTheirOwn) {
  EXPECT_EQ(Machine().Parse({"--help=security"})->action, ParsedConfig::Action::kSecurityHelp);
  for (const std::string flag : {"--tls-cert", "--tls-key", "--tls-ca", "--tls-mode", "--metrics-listen"}) {
    EXPECT_THAT(std::string(NodeSecurityHelp()), HasSubstr("\n  " + flag + "="));
  }
  for (const std::string& flag : NodeFlags()) EXPECT_THAT(std::string(NodeHelp()), HasSubstr(flag));
}

TEST(NodeConfigTest, TlsNeedsAllThreeFilesAndIsRequiredByDefault) {
  Machine machine{{{"TROUPE_TLS_CA", "ca"}}, {{"a", "tls-cert = 'c'\ntls-key = 'k'"}}};
  const NodeConfig config = machine.Parse({"--config=a"}).value().config;
  EXPECT_THAT((std::vector{config.tls_cert, config.tls_key, config.tls_ca}), ElementsAre("c", "k", "ca"));
  EXPECT_EQ(TlsModeOf(config), TlsMode::kRequired);
  EXPECT_EQ(TlsModeOf(machine.Parse({"--config=a", "--tls-mode=Transitional"}).value().config), TlsMode::kTransitional);
  EXPECT_EQ(TlsModeOf(NodeConfig()), TlsMode::kOff);
  EXPECT_THAT(machine.Error({}), StartsWith("TROUPE_TLS_CA: TLS also needs --tls-cert and --tls-key; if the variable"));
  EXPECT_EQ(machine.Error({"--tls-cert=c"}), "--tls-cert: TLS also needs --tls-key; see --help=security");
  EXPECT_THAT(Machine().Error({"--tls-mode=required"}), StartsWith("--tls-mode: TLS also needs --tls-cert and"));
}

TEST(NodeConfigTest, TlsIsTurnedOffOnlyByNameAndWithoutCertificates) {
  const NodeConfig config = Machine().Parse({"--tls-mode=Off"}).value().config;
  EXPECT_TRUE(TlsIsTurnedOff(config));
  EXPECT_EQ(TlsModeOf(config), TlsMode::kOff);
  EXPECT_FALSE(TlsIsTurnedOff(NodeConfig()));
  EXPECT_THAT(Machine().Error({"--tls-mode=off", "--tls-cert=c", "--tls-key=k", "--tls-ca=a"}),
              StartsWith("--tls-mode: off contradicts --tls-cert;"));
}

TEST(NodeConfigTest, ListeningBeyondLoopbackNeedsTlsOrTheModeOff) {
  const Machine tls{{{"TROUPE_TLS_CERT", "c"}, {"TROUPE_TLS_KEY", "k"}, {"TROUPE_TLS_CA", "ca"}}, {}};
  for (const std::string host : {"0.0.0.0", "[::]", "10.0.0.1", "db1", "127.example.com"}) {
    const std::string listen = "--listen=" + host + ":7101";
    EXPECT_THAT(Machine().Error({listen}), StartsWith("--listen: \"" + host + ":7101\" is not on loopback"));
    EXPECT_EQ(Machine().Error({listen, "--tls-mode=off"}), "(accepted)");
    EXPECT_EQ(tls.Error({listen}), "(accepted)");
    EXPECT_EQ(tls.Error({listen, "--tls-mode=transitional"}), "(accepted)");
  }
  EXPECT_THAT(Machine().Error({"--listen=[fd00::1]:1"}), HasSubstr("troupe certs certs n1 --host=fd00::1\n"));
  EXPECT_THAT(Machine().Error({"--listen=[::]:1", "--advertise=db1:1"}), HasSubstr(" --host=db1\n"));
  EXPECT_FALSE(CompleteNodeConfig({.listen = "0.0.0.0:7101"}).ok());
}

TEST(NodeConfigTest, HttpLeavesLoopbackOnlyWhenTlsIsRequired) {
  const Machine tls{{{"TROUPE_TLS_CERT", "c"}, {"TROUPE_TLS_KEY", "k"}, {"TROUPE_TLS_CA", "ca"}}, {}};
  EXPECT_EQ(tls.Error({"--http=0.0.0.0:80"}), "(accepted)");
  EXPECT_THAT(tls.Error({"--http=0.0.0.0:80", "--tls-mode=transitional"}), HasSubstr("unless TLS is required"));
  EXPECT_THAT(Machine().Error({"--http=0.0.0.0:80"}), HasSubstr("use --metrics-listen"));
  EXPECT_EQ(Machine().Parse({"--metrics-listen=0.0.0.0:80"}).value().config.metrics_listen, "0.0.0.0:80");
  EXPECT_EQ(Machine().Parse({"--metrics-listen=Off"}).value().config.metrics_listen, "");
}

TEST(NodeConfigTest, ThreadsMemoryAndModeAreChecked) {
  Machine machine{{}, {{"a", "threads = 1024\nmemory = '256Mi'"}}};
  const NodeConfig config = machine.Parse({"--config=a"}).value().config;
  EXPECT_EQ(ParseCount(config.threads), 1024);
  EXPECT_EQ(ParseSize(config.memory), NodeConfig::kMinMemory);
  for (const std::string wrong : {"--threads=0", "--threads=1025", "--threads=1.5", "--memory=256MB",
                                  "--memory=536870912", "--memory=50%", "--tls-mode=no", "--metrics-listen=:9100"}) {
    EXPECT_THAT(Machine().Error({wrong}), StartsWith(wrong.substr(0, wrong.find('=')) + ": \""));
  }
}

TEST(NodeConfigTest, PeerTransportIsGrpcOrTcp) {
  const Machine file{{}, {{"a", "peer-transport = 'tcp'"}}};
  EXPECT_EQ(file.Parse({"--config=a"}).value().config.peer_transport, "tcp");
  const Machine variable{{{"TROUPE_PEER_TRANSPORT", "TCP"}}, {}};
  EXPECT_EQ(variable.Parse({}).value().config.peer_transport, "tcp");
  EXPECT_EQ(variable.Parse({"--peer-transport=gRPC"}).value().config.peer_transport, "grpc");
  EXPECT_EQ(Machine().Error({"--peer-transport=udp"}), "--peer-transport: \"udp\" is neither grpc nor tcp");
}

TEST(NodeConfigTest, EtcdListenIsAnAddressOrOff) {
  EXPECT_EQ(Machine().Parse({"--etcd-listen=Off"}).value().config.etcd_listen, "");
  EXPECT_THAT(Machine().Error({"--etcd-listen=http://127.0.0.1:2379"}), HasSubstr("is neither HOST:PORT"));
}

TEST(NodeConfigTest, EtcdAdvertiseIsAReachableAddressAndNeedsThePort) {
  for (const std::string wrong : {"a", "a:0", "0.0.0.0:2379", "https://a:2379"}) {
    EXPECT_THAT(Machine().Error({"--etcd-advertise=" + wrong}), HasSubstr("that clients can connect to"));
  }
  EXPECT_THAT(Machine().Error({"--etcd-advertise=a:2379"}), HasSubstr("also needs --etcd-listen"));
  EXPECT_TRUE(Machine().Parse({"--etcd-advertise=a:2379", "--etcd-listen=off"}).ok());
}

TEST(NodeConfigTest, TheEtcdApiHasTheAdvertisedHostUnlessItListensOnAnother) {
  const auto advertised = [](const std::string& host) {
    return AdvertisedEtcdAddress({.listen = "10.0.0.1:7101", .etcd_listen = host + ":0"}, host + ":2379", "a:7101");
  };
  EXPECT_EQ(advertised("0.0.0.0"), "a:2379");
  EXPECT_EQ(advertised("10.0.0.1"), "a:2379");
  EXPECT_EQ(advertised("[::1]"), "[::1]:2379");
}

TEST(NodeConfigTest, PinThreadsIsASwitchOrAListOfCpus) {
  Machine machine{{}, {{"a", "pin-threads = true"}}};
  EXPECT_EQ(machine.Parse({"--config=a"}).value().config.pin_threads, "on");
  EXPECT_EQ(machine.Parse({"--config=a", "--pin-threads=OFF"}).value().config.pin_threads, "off");
  EXPECT_EQ(machine.Parse({"--pin-threads", "--threads=2"}).value().config.pin_threads, "on");
  EXPECT_EQ(machine.Parse({"--pin-threads", "0-3,8"}).value().config.pin_threads, "0-3,8");
  EXPECT_THAT(machine.Error({"--pin-threads="}), HasSubstr("needs a value"));
  EXPECT_THAT(machine.Error({"--pin-threads=0,7-4"}), HasSubstr("\"7-4\" ends before it begins"));
  EXPECT_EQ((Machine{{{"TROUPE_PIN_THREADS", "1"}}, {}}.Error({})),
            "TROUPE_PIN_THREADS: \"1\" is ambiguous: write on or off, or 1-1 for that one CPU");
}

TEST(NodeConfigTest, PemTextInPlaceOfAPathIsNotShown) {
  const std::string body = "M" + std::string(63, 'S');
  const std::string pem = "-----BEGIN ANYTHING-----\n" + body + "\n-----END ANYTHING-----\n";
  const std::string error = ": contains PEM text, which is not shown here; save it in a file, and give the file's path";
  for (const std::string& text : {pem, body, "LS0tLS1CRUdJTi" + body}) {
    EXPECT_EQ(Machine().Error({"--tls-key=" + text}), "--tls-key" + error);
    EXPECT_EQ(Machine().Error({"--tls-ca", text}), "--tls-ca" + error);
    EXPECT_EQ((Machine{{{"TROUPE_TLS_KEY", text}}, {}}.Error({})), "TROUPE_TLS_KEY" + error);
    EXPECT_EQ(Machine().FileError("tls-key = '''" + text + "'''"), "a.toml:1:11: tls-key" + error);
  }
  EXPECT_EQ(Machine().Error({"--name=a", pem}), "an argument" + error);
  EXPECT_EQ((Machine{{{"TROUPE_CONFIG", pem}}, {}}.Error({})), "TROUPE_CONFIG" + error);
}

TEST(NodeConfigTest, AWrongFlagIsNamedWithWhatWasMeant) {
  const Machine machine;
  EXPECT_EQ(machine.Error({"--data-dri=/x"}), "--data-dri: no such flag; nearest: --data-dir");
  EXPECT_EQ(machine.Error({"--data_dir", "/x"}), "--data_dir: no such flag; nearest: --data-dir");
  EXPECT_EQ(machine.Error({"-name=n1"}), "-name: no such flag; nearest: --name");
  EXPECT_THAT(machine.Error({"--zzzzzzzz"}), StartsWith("--zzzzzzzz: no such flag; expected one of: --name, --listen"));
  EXPECT_EQ(machine.Error({"--name"}), "--name: needs a value: --name=NAME");
  EXPECT_EQ(machine.Error({"--listen="}), "--listen: needs a value: --listen=HOST:PORT");
  EXPECT_EQ(machine.Error({"--name", "--listen=a:1"}), "--name: needs a value: --name=NAME");
  EXPECT_EQ(machine.Error({"--name=a", "--name=a"}), "--name: given twice");
  EXPECT_EQ(machine.Error({"--print-config=yes"}), "--print-config: takes no value");
  EXPECT_EQ(machine.Error({"start"}), "\"start\": every argument of troupe-node is a flag; see --help");
  EXPECT_EQ(machine.Error({"--name=a", "init"}), "init comes before the flags: troupe-node init --FLAG...");
  EXPECT_EQ(machine.Error({"--"}), "\"--\": every argument of troupe-node is a flag; see --help");
}

TEST(NodeConfigTest, WebSocketOriginsAreWrittenAsBrowsersSendThem) {
  Machine machine;
  machine.files["a.toml"] = R"(websocket-origins = ["https://App.example.com", "http://[::1]:3000"])";
  EXPECT_THAT(machine.Parse({"--config=a.toml"}).value().config.websocket_origins,
              ElementsAre("https://app.example.com", "http://[::1]:3000"));
  EXPECT_THAT(machine.Parse({"--websocket-origins=*"}).value().config.websocket_origins, ElementsAre("*"));
  for (const std::string origins : {"a.com", "null", "://a.com", "https://", "https://a.com/", "https://a.com:443",
                                    "https://*.a.com", "https://a.com,*", "https://a.com,"}) {
    EXPECT_THAT(machine.Error({"--websocket-origins=" + origins}), HasSubstr("is not an origin")) << origins;
  }
}

TEST(NodeConfigTest, CertificateLoginsAreASwitchThatNeedsEtcdsCa) {
  Machine machine;
  const absl::StatusOr<ParsedConfig> parsed =
      machine.Parse({"--etcd-listen=127.0.0.1:2379", "--etcd-client-cert-auth", "--etcd-tls-cert=a", "--etcd-tls-key=b",
                     "--etcd-tls-ca=c"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->config.etcd_client_cert_auth, "on");
  EXPECT_THAT(machine.Error({"--etcd-client-cert-auth=true"}), HasSubstr("also needs --etcd-tls-ca"));
  EXPECT_THAT(machine.FileError("etcd-client-cert-auth = true\n"), HasSubstr("also needs --etcd-tls-ca"));
  EXPECT_THAT(machine.Error({"--etcd-client-cert-auth=maybe"}), HasSubstr("is neither on nor off"));
}

TEST(NodeConfigTest, AWrongKeyInTheFileIsNamedWithItsPlace) {
  Machine machine;
  EXPECT_EQ(machine.FileError("\n  data_dri = \"x\"\n"), "a.toml:2:3: unknown key \"data_dri\"; nearest: \"data-dir\"");
  EXPECT_EQ(machine.FileError("name = \"n1\"\n[listen_on]\nport = 1\n"),
            "a.toml:2:2: unknown key \"listen_on\"; expected one of: name, listen, advertise, join, data-dir, http, "
            "log-level, log-format, stop-timeout, disk-reserve, snapshot-rate, zone, storage, replace-after, replicas, "
            "shards, bootstrap-expect, tls-cert, tls-key, tls-ca, tls-mode, metrics-listen, threads, memory, "
            "websocket-origins, otlp-endpoint, otlp-ca, otlp-headers-file, trace-sample-ratio, gossip-period, "
            "suspect-timeout, pin-threads, etcd-listen, peer-transport, keep-cluster, etcd-advertise, "
            "etcd-tls-cert, etcd-tls-key, etcd-tls-ca, etcd-client-cert-auth, http-tls-cert, http-tls-key");
  EXPECT_THAT(machine.FileError("zz = 1\nname = 7\n"), StartsWith("a.toml:1:1: unknown key \"zz\""));
}

TEST(NodeConfigTest, AValueOfTheWrongTypeIsNamedWithItsPlace) {
  Machine machine;
  EXPECT_EQ(machine.FileError("name = 7\n"), "a.toml:1:8: \"name\" must be a string, not an integer");
  EXPECT_EQ(machine.FileError("listen = [\"a:1\"]\n"), "a.toml:1:10: \"listen\" must be a string, not an array");
  EXPECT_EQ(machine.FileError("[name]\n"), "a.toml:1:1: \"name\" must be a string, not a table");
}

TEST(NodeConfigTest, BrokenTomlIsNamedWithItsPlace) {
  Machine machine;
  EXPECT_THAT(machine.FileError("name = \"n1\"\nlisten = \n"), StartsWith("a.toml:2:"));
  EXPECT_THAT(machine.FileError("name = \"n1\nlisten = \"a:1\"\n"), StartsWith("a.toml:1:"));
  EXPECT_THAT(machine.FileError("name = \"a\"\nname = \"b\"\n"), StartsWith("a.toml:2:"));
  EXPECT_THAT(machine.FileError("name = \"n1\"\n# caf\xe9\n"), StartsWith("a.toml:2: the input is not UTF-8 text"));
}

TEST(NodeConfigTest, AFileThatCannotBeReadIsNamedWithWhoAskedForIt) {
  Machine machine;
  EXPECT_EQ(machine.Error({"--config=b.toml"}), "--config: cannot read \"b.toml\": No such file or directory");
  machine.variables["TROUPE_CONFIG"] = "c.toml";
  EXPECT_EQ(machine.Error({}), "TROUPE_CONFIG: cannot read \"c.toml\": No such file or directory");
}

TEST(NodeConfigTest, AListenAddressIsAHostAndAPort) {
  for (const char* good : {"127.0.0.1:7101", "0.0.0.0:0", "[::1]:65535", "[::]:1", "node-1.example.org:7101"}) {
    EXPECT_TRUE(Machine().Parse({std::string("--listen=") + good, "--tls-mode=off"}).ok()) << good;
  }
  for (const char* bad : {"7101", "127.0.0.1", "127.0.0.1:", ":7101", "a:65536", "a:99999999999", "a:+1", "a:1x",
                          "::1:7101", "[::1]", "[]:1", "[host]:1", "a b:1", "[::1]x:1", "unix:/tmp/x:1"}) {
    EXPECT_THAT(Machine().Error({std::string("--listen=") + bad}), HasSubstr("is not HOST:PORT")) << bad;
  }
  EXPECT_THAT(Machine().Error({"--listen=7101"}), StartsWith("--listen: \"7101\" is not HOST:PORT with a port from"));
}

TEST(NodeConfigTest, NodesToJoinComeAsAListOrByOne) {
  EXPECT_THAT(Machine().Parse({})->config.join, ElementsAre());
  EXPECT_THAT(Machine().Parse({"--join=a:1,[::1]:2", "--join", "node-3.example:3"})->config.join,
              ElementsAre("a:1", "[::1]:2", "node-3.example:3"));
  Machine machine{{{"TROUPE_JOIN", "e:1,e:2"}}, {{"a.toml", "join = \"f:1\"\n"}, {"b.toml", "join = \"\"\n"}}};
  EXPECT_THAT(machine.Parse({"--config=a.toml"})->config.join, ElementsAre("e:1", "e:2"));
  EXPECT_THAT(machine.Parse({"--join=a:1"})->config.join, ElementsAre("a:1"));
  machine.variables.clear();
  EXPECT_THAT(machine.Parse({"--config=a.toml"})->config.join, ElementsAre("f:1"));
  EXPECT_THAT(machine.Parse({"--config=b.toml"})->config.join, ElementsAre());
}

TEST(NodeConfigTest, ANodeToJoinThatIsNoneIsNamedAlone) {
  const std::string wrong = " is not HOST:PORT with a port from 1 to 65535, such as 127.0.0.1:7101";
  EXPECT_EQ(Machine().Error({"--join=a:1,b"}), "--join: \"b\"" + wrong);
  EXPECT_EQ(Machine().Error({"--join=a:1", "--join=b:0"}), "--join: \"b:0\"" + wrong);
  EXPECT_EQ(Machine().Error({"--join=a:1,"}), "--join: \"\"" + wrong);
  EXPECT_EQ(Machine().Error({"--join="}), "--join: needs a value: --join=HOST:PORT,...");
  std::string many = "a:1";
  for (int i = 0; i < 15; ++i) many += ",a:1";
  EXPECT_EQ(Machine().Parse({"--join=" + many})->config.join.size(), 16);
  EXPECT_EQ(Machine().Error({"--join=" + many + ",a:1"}), "--join: 17 addresses are too many; give at most 16");
}

TEST(NodeConfigTest, AnAdvertisedAddressIsOneThatCanBeCalled) {
  EXPECT_EQ(Machine().Parse({"--advertise=n1.example:0"})->config.advertise, "n1.example:0");
  EXPECT_THAT(Machine().Error({"--advertise=n1.example"}), StartsWith("--advertise: \"n1.example\" is not HOST:PORT"));
  for (const char* wildcard : {"0.0.0.0:7101", "[::]:7101", "[0:0::0]:0"}) {
    EXPECT_EQ(Machine().Error({std::string("--advertise=") + wildcard}),
              std::string("--advertise: \"") + wildcard +
                  "\" is not an address that other nodes can connect to; give a name or IP address of this machine");
  }
}

TEST(NodeConfigTest, OthersCallWhatIsAdvertisedOrElseWhereItListens) {
  struct Row {
    const char *advertise, *listening, *address;
  };
  const Row rows[] = {
      {"", "127.0.0.1:7101", "127.0.0.1:7101"}, {"", "[::1]:7101", "[::1]:7101"},
      {"", "0.0.0.0:7101", "host-a:7101"},      {"", "[::]:7101", "host-a:7101"},
      {"n1:80", "0.0.0.0:7101", "n1:80"},       {"n1:0", "0.0.0.0:7101", "n1:7101"},
      {"[::1]:00", "[::]:7101", "[::1]:7101"},  {"10.0.0.1:80", "127.0.0.1:7101", "10.0.0.1:80"},
  };
  for (const Row& row : rows) {
    NodeConfig config;
    config.advertise = row.advertise;
    EXPECT_EQ(AdvertisedAddress(config, row.listening, "host-a"), row.address) << row.advertise << row.listening;
  }
}

TEST(NodeConfigTest, ANameKeepsItsRule) {
  EXPECT_TRUE(Machine().Parse({"--name=0a-b_c.d"}).ok());
  EXPECT_TRUE(Machine().Parse({"--name=" + std::string(63, 'a')}).ok());
  for (const std::string& bad : {std::string(64, 'a'), std::string("N1"), std::string("a/b"), std::string(".."),
                                 std::string("_a"), std::string("a b"), std::string("\xc3\xa4")}) {
    EXPECT_THAT(Machine().Error({"--name=" + bad}),
                HasSubstr("is not a valid node name: use 1 to 63 characters from a-z 0-9 - _ ."))
        << bad;
  }
}

TEST(NodeConfigTest, ALogLevelIsOneOfTheList) {
  EXPECT_EQ(Machine().Error({"--log-level=warnin"}),
            "--log-level: \"warnin\" must be one of debug, info, warning, error; nearest: warning");
  EXPECT_EQ(Machine().Error({"--log-level=7"}), "--log-level: \"7\" must be one of debug, info, warning, error");
}

TEST(NodeConfigTest, AWrongValueIsNamedByWhereItCameFrom) {
  Machine machine;
  machine.variables["TROUPE_NAME"] = "N1";
  EXPECT_THAT(machine.Error({}), StartsWith("TROUPE_NAME: \"N1\" is not a valid node name"));
  machine.variables.clear();
  machine.files["a.toml"] = "listen = \"x\"\n";
  EXPECT_THAT(machine.Error({"--config=a.toml"}), StartsWith("a.toml:1:10: listen: \"x\" is not HOST:PORT"));
  // The file is checked even where a flag outranks it, so that no mistake waits there unseen.
  EXPECT_THAT(machine.Error({"--config=a.toml", "--listen=a:1"}), StartsWith("a.toml:1:10: listen: \"x\""));
}

TEST(NodeConfigTest, AFileIsReadWhole) {
  const std::string directory = std::getenv("TEST_TMPDIR");
  std::ofstream(directory + "/whole.toml") << "name = \"n3\"\n";
  std::ofstream(directory + "/empty.toml") << "";
  EXPECT_EQ(*ReadWholeFile(directory + "/whole.toml"), "name = \"n3\"\n");
  EXPECT_EQ(*ReadWholeFile(directory + "/empty.toml"), "");
  EXPECT_EQ(ReadWholeFile(directory + "/none.toml").status().message(), "No such file or directory");
  EXPECT_EQ(ReadWholeFile(directory).status().message(), "Is a directory");
}

}  // namespace
}  // namespace troupe
