#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "actor/base/random.h"
#include "bench/kv/store.h"

namespace troupe {
namespace {

constexpr int kMasters = 3;
constexpr int kRedisSlots = 16384;
constexpr int kKeys = 100'000;
constexpr size_t kRedisValueBytes = 100;
constexpr int kFirstPort = 23810;
constexpr absl::Duration kStartTimeout = absl::Seconds(30);

// CRC-16/XMODEM, which decides about the slot of a key.
uint16_t Crc16(const std::string& bytes) {
  uint16_t crc = 0;
  for (unsigned char byte : bytes) {
    crc = static_cast<uint16_t>(crc ^ byte << 8);
    for (int bit = 0; bit < 8; ++bit) crc = static_cast<uint16_t>(crc << 1 ^ ((crc & 0x8000) != 0 ? 0x1021 : 0));
  }
  return crc;
}

std::string Command(const std::vector<std::string>& words) {
  std::string text = absl::StrCat("*", words.size(), "\r\n");
  for (const std::string& word : words) absl::StrAppend(&text, "$", word.size(), "\r\n", word, "\r\n");
  return text;
}

// A connection to one node, and the answers that have come.
class RedisConnection {
 public:
  explicit RedisConnection(int port) : fd_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(static_cast<uint16_t>(port));
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    connected_ = connect(fd_, reinterpret_cast<sockaddr*>(&address), sizeof(address)) == 0;
    const timeval patience{.tv_sec = 5, .tv_usec = 0};
    setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    const int on = 1;
    setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  }
  RedisConnection(const RedisConnection&) = delete;
  ~RedisConnection() { close(fd_); }

  int fd() const { return fd_; }
  bool Send(const std::string& text) {
    return connected_ && send(fd_, text.data(), text.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(text.size());
  }
  // Reads what is there. Returns false at the end of the connection.
  bool Receive() {
    char bytes[16384];
    const ssize_t got = recv(fd_, bytes, sizeof(bytes), 0);
    if (got > 0) in_.append(bytes, static_cast<size_t>(got));
    return got > 0;
  }
  // Takes one answer, without its first line's end; false if it is not complete.
  bool Take(std::string& answer) {
    const size_t line = in_.find("\r\n");
    if (line == std::string::npos) return false;
    size_t end = line + 2;
    int length = 0;
    if (in_[0] == '$' && absl::SimpleAtoi(absl::string_view(in_).substr(1, line - 1), &length) && length >= 0) {
      end += static_cast<size_t>(length) + 2;
      if (in_.size() < end) return false;
    }
    answer = in_.substr(0, end - 2);
    in_.erase(0, end);
    return true;
  }
  // Sends a command and waits for its answer.
  std::string Ask(const std::vector<std::string>& words) {
    std::string answer;
    if (!Send(Command(words))) return "-no connection";
    while (!Take(answer)) {
      if (!Receive()) return "-the connection has ended";
    }
    return answer;
  }

 private:
  const int fd_;
  bool connected_ = false;
  std::string in_;
};

class RedisLoad final : public LoadedStore {
 public:
  explicit RedisLoad(const std::atomic<bool>& stop) : stop_(stop), nodes_(stop) {}

  absl::Status Start(const std::string& directory) {
    for (int i = 0; i < 2 * kMasters; ++i) {
      const std::string own = absl::StrCat(directory, "/redis", i);
      std::filesystem::create_directories(own);
      const absl::Status started = nodes_.AddProgram(
          {kRedisProgram, "--port", absl::StrCat(kFirstPort + i), "--bind", "127.0.0.1", "--cluster-enabled", "yes",
           "--cluster-node-timeout", "600000",  // it is frozen for a while
           "--dir", own, "--save", "", "--appendonly", "yes", "--appendfsync", "always"},
          own + ".log");
      if (!started.ok()) return started;
    }
    const absl::Status joined = nodes_.Await("Redis is a cluster", kStartTimeout, absl::Milliseconds(200), [] {
      return Joined() ? absl::OkStatus() : absl::UnavailableError("a node has not joined");
    });
    if (!joined.ok()) return joined;
    int next = 0;
    const LoadResult keys = Loop(CallKind::kSet, 64, [&] { return next < kKeys ? next++ : -1; });
    waits_ = true;
    return keys.failed == 0 ? absl::OkStatus() : absl::UnavailableError("Redis: " + keys.first_failure);
  }

  std::string name() const override { return "redis"; }
  ProcessCluster& nodes() override { return nodes_; }
  // Each caller has a connection to every master, so more callers would exceed the usual limit on open files.
  bool Has(const CallPlan& calls) const override {
    return (calls.kind == CallKind::kGet || calls.kind == CallKind::kSet) && calls.callers <= 256;
  }

  LoadResult Run(const CallPlan& calls, absl::Duration duration) override {
    const auto end = SteadyAfter(duration);
    return Loop(calls.kind, calls.callers,
                [&] { return SteadyNow() < end ? static_cast<int>(random_.Below(kKeys)) : -1; });
  }

 private:
  // Does what is left to make one cluster of the nodes.
  static bool Joined() {
    std::vector<std::unique_ptr<RedisConnection>> nodes;
    std::vector<std::string> ids;
    for (int i = 0; i < 2 * kMasters; ++i) {
      nodes.push_back(std::make_unique<RedisConnection>(kFirstPort + i));
      const std::string id = nodes.back()->Ask({"CLUSTER", "MYID"});
      if (id[0] != '$') return false;
      ids.push_back(id.substr(id.find('\n') + 1));
    }
    bool all_ok = true;
    for (int i = 0; i < 2 * kMasters; ++i) {
      RedisConnection& node = *nodes[static_cast<size_t>(i)];
      if (!absl::StrContains(node.Ask({"CLUSTER", "INFO"}), absl::StrCat("known_nodes:", 2 * kMasters))) {
        node.Ask({"CLUSTER", "MEET", "127.0.0.1", absl::StrCat(kFirstPort)});
      }
      if (i < kMasters) {
        node.Ask({"CLUSTER", "ADDSLOTSRANGE", absl::StrCat(kRedisSlots * i / kMasters),
                  absl::StrCat(kRedisSlots * (i + 1) / kMasters - 1)});
      } else if (!absl::StrContains(node.Ask({"INFO", "replication"}), "role:slave")) {
        node.Ask({"CLUSTER", "REPLICATE", ids[static_cast<size_t>(i - kMasters)]});
      }
      all_ok &= absl::StrContains(node.Ask({"CLUSTER", "INFO"}), "cluster_state:ok");
      if (i < kMasters) all_ok &= absl::StrContains(node.Ask({"INFO", "replication"}), "state=online");
    }
    return all_ok;
  }

  struct Caller {
    std::vector<std::unique_ptr<RedisConnection>> masters;
    RedisConnection* asked = nullptr;  // null if no call is under way
    SteadyTime begun;
    int answers_left = 0;
  };

  // `next_key` returns the number of the next key, or -1 at the end.
  template <typename NextKey>
  LoadResult Loop(CallKind kind, int callers, NextKey next_key) {
    LoadResult result;
    std::vector<Caller> all(static_cast<size_t>(callers));
    const auto fail = [&](Caller& caller, const std::string& why) {
      caller.asked = nullptr;
      if (++result.failed == 1) result.first_failure = why;
    };
    const auto begin = [&](Caller& caller) {
      caller.asked = nullptr;
      const int number = next_key();
      if (number < 0 || stop_) return;
      const std::string key = absl::StrFormat("bench:%010d", number);
      const size_t slot = Crc16(key) % kRedisSlots;
      size_t master = kMasters - 1;
      while (slot < kRedisSlots * master / kMasters) --master;
      caller.asked = caller.masters[master].get();
      caller.begun = SteadyNow();
      std::string text = kind == CallKind::kSet ? Command({"SET", key, Value()}) : Command({"GET", key});
      const bool waits = kind == CallKind::kSet && waits_;
      if (waits) text += Command({"WAIT", "1", "5000"});
      caller.answers_left = waits ? 2 : 1;
      if (!caller.asked->Send(text)) fail(caller, "the connection has ended");
    };
    const SteadyTime started = SteadyNow();
    for (Caller& caller : all) {
      for (int i = 0; i < kMasters; ++i) caller.masters.push_back(std::make_unique<RedisConnection>(kFirstPort + i));
      begin(caller);
    }
    std::vector<pollfd> polled;
    std::vector<Caller*> waiting;
    while (!stop_) {
      polled.clear();
      waiting.clear();
      for (Caller& caller : all) {
        if (caller.asked == nullptr) continue;
        polled.push_back({caller.asked->fd(), POLLIN, 0});
        waiting.push_back(&caller);
      }
      if (waiting.empty()) break;
      if (poll(polled.data(), polled.size(), /*timeout=*/10'000) <= 0) {
        for (Caller* caller : waiting) fail(*caller, "no answer for 10 s");
      }
      for (size_t i = 0; i < polled.size(); ++i) {
        if (polled[i].revents == 0) continue;
        Caller& caller = *waiting[i];
        if (!caller.asked->Receive()) {
          fail(caller, "the connection has ended");
          continue;
        }
        std::string answer;
        while (caller.asked != nullptr && caller.answers_left > 0 && caller.asked->Take(answer)) {
          --caller.answers_left;
          if (answer[0] == '-' || answer == ":0") fail(caller, answer);
        }
        if (caller.asked == nullptr || caller.answers_left > 0) continue;
        result.Record(SteadyNow() - caller.begun);
        begin(caller);
      }
    }
    result.seconds = SecondsBetween(started, SteadyNow());
    return result;
  }

  std::string Value() {
    std::string value(kRedisValueBytes, ' ');
    for (char& byte : value) byte = static_cast<char>(random_.Below(256));
    return value;
  }

  const std::atomic<bool>& stop_;
  Random random_{1};
  bool waits_ = false;  // whether a set waits for a replica: not while the keys are written first
  ProcessCluster nodes_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<LoadedStore>> StartRedis(const std::string& directory, const std::atomic<bool>& stop) {
  auto load = std::make_unique<RedisLoad>(stop);
  if (absl::Status started = load->Start(directory); !started.ok()) return started;
  return load;
}

}  // namespace troupe
