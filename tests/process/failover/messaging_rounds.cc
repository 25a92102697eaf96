// Keeps a subscription, a worker, a consumer and a watch open at the endpoints of its argument. For each line of its
// input, it sends something through each of them, and prints what has arrived.
#include <atomic>
#include <cstdint>
#include <cstdlib>
#include <iostream>
#include <stop_token>
#include <string>
#include <thread>

#include "absl/time/clock.h"
#include "clients/cpp/messaging/messaging_client.h"
#include "clients/cpp/virtual_actor_client.h"

namespace {

constexpr absl::Duration kTimeout = absl::Seconds(60);

void Require(const absl::Status& status) {
  if (status.ok()) return;
  std::cerr << status << "\n";
  std::abort();
}

}  // namespace

int main(int /*argc*/, char** argv) {
  troupe::MessagingClient client({argv[1]}, {.ordered_endpoints = true});
  // These calls must find out by themselves that their node has failed.
  troupe::MessagingClient producer({argv[1]}, {.ordered_endpoints = true});
  troupe::MessagingClient submitter({argv[1]}, {.ordered_endpoints = true});
  troupe::VirtualActorClient deleter({argv[1]}, {.ordered_endpoints = true});
  troupe::VirtualActorClient replayer({argv[1]}, {.ordered_endpoints = true});
  client.topic("log").Create({}, kTimeout).value();
  client.state_pool("sums").Create(R"({"n":0})", 0, kTimeout).value();

  std::atomic<uint64_t> consumed = 0, watched = 0;
  // Without a group, an acknowledged publish counts this subscriber twice until its old node is declared dead.
  const std::jthread subscriber([&](std::stop_token stop) {
    Require(client.Subscribe(
        "news", [](const auto&) { return absl::OkStatus(); }, {.group = "g", .concurrency = 2, .drain = stop},
        kTimeout));
  });
  const std::jthread worker([&](std::stop_token stop) {
    Require(client.worker_pool("echo").Serve([](const auto& task) { return task.data; }, {.drain = stop}, kTimeout));
  });
  const std::jthread consumer([&](std::stop_token stop) {
    const auto count = [&](const auto&) {
      ++consumed;
      return absl::OkStatus();
    };
    Require(client.topic("log").Consume("c", count, {.stop = stop}, kTimeout));
  });
  const std::jthread watcher([&](std::stop_token stop) {
    const auto note = [&](const auto& value) {
      watched = std::stoul(value.json);
      return absl::OkStatus();
    };
    Require(client.state_pool("sums").Watch({"n"}, note, stop, kTimeout));
  });

  uint64_t round = 1;
  for (std::string line; std::getline(std::cin, line); ++round) {
    const uint64_t sequence = producer.topic("log").Append({std::string(100'000, 'x')}, {}, kTimeout).value();
    client.state_pool("sums").Update({troupe::StateEdit::Add({"n"}, "1")}, 0, kTimeout).value();
    const std::string echo = submitter.worker_pool("echo").Submit(line, kTimeout).value();
    client.PublishAcked({"news"}, {.max_attempts = 100}, kTimeout).value();
    deleter.Delete("counter:a", kTimeout).value();
    replayer.Replay("counter:a", kTimeout).value();
    const absl::Time deadline = absl::Now() + kTimeout;
    while ((consumed < round || watched < round) && absl::Now() < deadline) absl::SleepFor(absl::Milliseconds(10));
    std::cout << echo << " " << sequence << " " << consumed << " " << watched << "\n" << std::flush;
  }
}
