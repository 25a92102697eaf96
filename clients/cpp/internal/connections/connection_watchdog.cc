#include "clients/cpp/internal/connections/connection_watchdog.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "clients/cpp/internal/connections/channel_socket.h"

namespace troupe {
namespace {

constexpr int kPingIntervalMs = 1000;
constexpr int kPingTimeoutMs = 15 * 60 * 1000;
// Time is counted in ticks, so that a pause of this process breaks nothing.
constexpr std::chrono::milliseconds kWatchdogTick(250);
constexpr int64_t kTicksUntilSilent = 8;
constexpr int64_t kTicksUntilFirstByte = 3;
// A probe may reach the hung node too, so another follows. Each gets a tick more than the one before.
constexpr int64_t kMinProbeTicks = 2;
constexpr int64_t kMaxProbeTicks = 40;
constexpr uint64_t kMinDownloadPerTick = 1024;
// gRPC connects only while some thread polls.
constexpr std::chrono::milliseconds kProbePoll(10);

// A new connection that only shows whether its address answers.
class AddressProbe {
 public:
  explicit AddressProbe(const ConnectionWatchdog::Dial& dial) {
    grpc::ChannelArguments arguments;
    ObserveSockets(arguments, [sockets = sockets_](ChannelSocket socket) {
      const MutexLock lock(sockets->mutex);
      sockets->all.push_back(socket);
    });
    channel_ = dial(arguments);
  }
  AddressProbe(const AddressProbe&) = delete;
  // gRPC 1.51 keeps the socket of a channel that is destroyed while it waits for the server's first frame.
  ~AddressProbe() {
    {
      const MutexLock lock(sockets_->mutex);
      for (const ChannelSocket& socket : sockets_->all) socket.Break();
    }
    channel_->WaitForStateChange(GRPC_CHANNEL_CONNECTING, std::chrono::system_clock::now() + kProbePoll);
  }

  bool IsAnswered() const { return channel_->WaitForConnected(std::chrono::system_clock::now() + kProbePoll); }

 private:
  struct Sockets {
    Mutex mutex;
    std::vector<ChannelSocket> all TROUPE_GUARDED_BY(mutex);
  };

  const std::shared_ptr<Sockets> sockets_ = std::make_shared<Sockets>();
  std::shared_ptr<grpc::Channel> channel_;
};

// Decides whether one connection hangs.
class SilenceDetector {
 public:
  explicit SilenceDetector(ChannelSocket socket) : socket_(socket) {}

  // Returns false once the connection has ended.
  bool Tick(const ConnectionWatchdog::Dial& dial) {
    const std::optional<ChannelSocket::Traffic> now = socket_.Measure();
    if (!now.has_value()) return false;
    const ChannelSocket::Traffic before = std::exchange(traffic_, *now);
    ++age_;
    if (now->received - before.received >= kMinDownloadPerTick) downloads_until_ = age_ + kTicksUntilSilent;
    // The kernel of a frozen node acknowledges small requests too.
    if (now->unread || now->received > before.received || (now->unsent && now->acknowledged > before.acknowledged)) {
      silence_ = {};
      return true;
    }
    if (++silence_.ticks == silence_.break_at) {
      socket_.Break();
      return false;
    }
    const int64_t allowed = now->received == 0 ? kTicksUntilFirstByte : kTicksUntilSilent;
    if (silence_.ticks >= allowed && silence_.break_at == 0) Probe(dial);
    return true;
  }

  bool downloading() const { return age_ < downloads_until_; }

  // For a channel that is gone. See ~AddressProbe.
  void BreakIfUnanswered() const {
    if (const auto now = socket_.Measure(); now.has_value() && now->received == 0) socket_.Break();
  }

 private:
  struct Silence {
    int64_t ticks = 0;
    std::unique_ptr<AddressProbe> probe;
    int64_t probes = 0;
    int64_t probe_began = 0;  // these two are values of `ticks`
    int64_t break_at = 0;
  };

  void Probe(const ConnectionWatchdog::Dial& dial) {
    const int64_t limit = std::min(kMinProbeTicks + silence_.probes - 1, kMaxProbeTicks);
    if (silence_.probe == nullptr ||
        (silence_.ticks - silence_.probe_began >= limit && !silence_.probe->IsAnswered())) {
      silence_.probe = std::make_unique<AddressProbe>(dial);
      silence_.probe_began = silence_.ticks;
      ++silence_.probes;
    }
    if (!silence_.probe->IsAnswered()) return;
    // A node that resumes answers both connections at about the same time.
    silence_.break_at = silence_.ticks + std::max(kMinProbeTicks, silence_.ticks - silence_.probe_began);
    silence_.probe = nullptr;
  }

  ChannelSocket socket_;
  ChannelSocket::Traffic traffic_;
  Silence silence_;
  int64_t age_ = 0;
  int64_t downloads_until_ = 0;  // a value of age_
};

}  // namespace

// A channel has several connections while calls finish on one that got a GOAWAY.
class ConnectionWatchdog::WatchedChannel {
 public:
  explicit WatchedChannel(Dial dial) : dial_(std::move(dial)) {}

  ~WatchedChannel() {
    connections_.splice(connections_.end(), added_);
    if (channel.expired()) std::ranges::for_each(connections_, &SilenceDetector::BreakIfUnanswered);
  }

  void Add(ChannelSocket socket) {
    const MutexLock lock(mutex_);
    added_.emplace_back(socket);
    newest_ = socket;
  }

  bool HasReceived(absl::Duration time) {
    const MutexLock lock(mutex_);
    const auto traffic = newest_.has_value() ? newest_->Measure() : std::nullopt;
    return traffic.has_value() && traffic->since_received < time;
  }

  void Tick() {
    {
      const MutexLock lock(mutex_);
      connections_.splice(connections_.end(), added_);
    }
    connections_.remove_if([this](SilenceDetector& connection) { return !connection.Tick(dial_); });
    downloading = std::ranges::any_of(connections_, &SilenceDetector::downloading);
  }

  std::weak_ptr<grpc::Channel> channel;  // constant once the watchdog has this object
  std::atomic<bool> downloading = false;

 private:
  const Dial dial_;
  std::list<SilenceDetector> connections_;  // only for the watchdog's thread
  Mutex mutex_;
  std::list<SilenceDetector> added_ TROUPE_GUARDED_BY(mutex_);
  std::optional<ChannelSocket> newest_ TROUPE_GUARDED_BY(mutex_);
};

ConnectionWatchdog::~ConnectionWatchdog() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
    stop_.NotifyAll();
  }
  if (thread_.joinable()) thread_.join();
}

std::shared_ptr<grpc::Channel> ConnectionWatchdog::Connect(const Dial& dial) {
  const auto watched = std::make_shared<WatchedChannel>(dial);
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIME_MS, kPingIntervalMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_TIMEOUT_MS, kPingTimeoutMs);
  arguments.SetInt(GRPC_ARG_KEEPALIVE_PERMIT_WITHOUT_CALLS, 1);
  arguments.SetInt(GRPC_ARG_HTTP2_MAX_PINGS_WITHOUT_DATA, 0);
  ObserveSockets(arguments, [weak = std::weak_ptr(watched)](ChannelSocket socket) {
    if (const auto alive = weak.lock()) alive->Add(socket);
  });
  std::shared_ptr<grpc::Channel> channel = dial(arguments);
  watched->channel = channel;
  const MutexLock lock(mutex_);
  channels_.push_back(watched);
  if (!thread_.joinable()) thread_ = std::thread([this] { Run(); });
  return channel;
}

bool ConnectionWatchdog::HasReceived(const std::shared_ptr<grpc::Channel>& channel, absl::Duration time) {
  const std::shared_ptr<WatchedChannel> watched = Find(channel);
  return watched != nullptr && watched->HasReceived(time);
}

bool ConnectionWatchdog::IsDownloading(const std::shared_ptr<grpc::Channel>& channel) {
  const std::shared_ptr<WatchedChannel> watched = Find(channel);
  return watched != nullptr && watched->downloading;
}

std::shared_ptr<ConnectionWatchdog::WatchedChannel> ConnectionWatchdog::Find(
    const std::shared_ptr<grpc::Channel>& channel) {
  const MutexLock lock(mutex_);
  const auto found = std::ranges::find_if(channels_, [&](const std::shared_ptr<WatchedChannel>& each) {
    return !each->channel.owner_before(channel) && !channel.owner_before(each->channel);
  });
  return found == channels_.end() ? nullptr : *found;
}

void ConnectionWatchdog::Run() {
  const MutexLock lock(mutex_);
  while (!stop_.WaitFor(mutex_, kWatchdogTick, [this]() TROUPE_REQUIRES(mutex_) { return stopping_; })) {
    channels_.remove_if([](const auto& each) { return each->channel.expired(); });
    const std::vector<std::shared_ptr<WatchedChannel>> channels(channels_.begin(), channels_.end());
    const MutexUnlock unlock(mutex_);
    for (const auto& each : channels) each->Tick();
  }
}

}  // namespace troupe
