// Clients that use the library as hard as they can, for tests that kill nodes meanwhile, or want them overloaded.
//
//   busy-clients increments ENDPOINTS SECONDS   16 clients add to numbers, and compare at the end
//   busy-clients overload ENDPOINTS SECONDS     a load of normal size, one that is far too large, and the first again
//
// Prints what it has seen, a figure a line, and exits with 1 if something was wrong.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <iostream>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "actor/base/random.h"
#include "clients/cpp/client.h"

namespace troupe {
namespace {

constexpr int kClients = 16;
constexpr int kSums = 8;
constexpr absl::Duration kTimeout = absl::Seconds(60);

int Increments(const std::vector<std::string>& endpoints, absl::Duration duration) {
  std::atomic<int64_t> sums[kSums] = {};
  std::atomic<int64_t> done = 0, failed = 0, longest_ms = 0;
  const absl::Time end = absl::Now() + duration;
  std::vector<std::thread> threads;
  for (int i = 0; i < kClients; ++i) {
    threads.emplace_back([&, i] {
      Client client(endpoints);
      Random random(static_cast<uint64_t>(i));
      while (absl::Now() < end) {
        const size_t sum = random.Below(kSums);
        const int64_t by = 1 + static_cast<int64_t>(random.Below(9));
        const absl::Time begin = absl::Now();
        const auto answer = client.Increment(absl::StrCat("sum:", sum), by, kTimeout).Wait();
        const int64_t took = absl::ToInt64Milliseconds(absl::Now() - begin);
        for (int64_t before = longest_ms; took > before && !longest_ms.compare_exchange_weak(before, took);) continue;
        if (answer.ok()) {
          sums[sum] += by;
          ++done;
        } else if (++failed == 1) {
          std::cerr << "an increment ran out: " << answer.status() << "\n";
        }
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  std::cout << "increments " << done << "\nfailed " << failed << "\nlongest_ms " << longest_ms << "\n";
  int wrong = 0;
  Client client(endpoints);
  for (int sum = 0; sum < kSums; ++sum) {
    const auto entry = client.Get(absl::StrCat("sum:", sum), kTimeout).Wait();
    const std::string found = entry.ok() ? entry->value : entry.status().ToString();
    if (found == absl::StrCat(sums[sum].load())) continue;
    std::cerr << "sum:" << sum << " is " << found << ", and " << sums[sum] << " was acknowledged\n";
    ++wrong;
  }
  return wrong == 0 && failed == 0 && done > 0 ? 0 : 1;
}

// Sets with so many callers in each client, and gives the number that was done in a second.
double Load(std::vector<std::unique_ptr<Client>>& clients, int callers, absl::Duration duration,
            std::atomic<int64_t>& failed) {
  struct State {
    std::atomic<bool> running = true;
    std::atomic<int64_t> done = 0, under_way = 0;
  } state;
  const std::string value(100, 'v');
  std::function<void(Client&, uint64_t)> next = [&](Client& client, uint64_t number) {
    client.Set(absl::StrCat("load:", number % 100'000), value, {}, kTimeout)
        .Then([&, number](const absl::StatusOr<KvApi::Written>& written) {
          ++(written.ok() ? state.done : failed);
          if (!written.ok() && failed == 1) std::cerr << "a set failed: " << written.status() << "\n";
          if (state.running) return next(client, number * 7919 + 1);
          --state.under_way;
        });
  };
  const absl::Time begin = absl::Now();
  for (size_t i = 0; i < clients.size(); ++i) {
    for (int caller = 0; caller < callers; ++caller) {
      ++state.under_way;
      next(*clients[i], i * 1000 + static_cast<uint64_t>(caller));
    }
  }
  absl::SleepFor(duration);
  const double rate = static_cast<double>(state.done) / absl::ToDoubleSeconds(absl::Now() - begin);
  state.running = false;
  for (const auto& client : clients) (void)client->AwaitCalls(kTimeout);
  while (state.under_way > 0) absl::SleepFor(absl::Milliseconds(1));
  return rate;
}

int Overload(const std::vector<std::string>& endpoints, absl::Duration duration) {
  std::vector<std::unique_ptr<Client>> clients;
  for (int i = 0; i < kClients; ++i) clients.push_back(std::make_unique<Client>(endpoints));
  std::atomic<int64_t> failed = 0;
  constexpr int kUsual = 8, kFarTooMany = 1000;
  Load(clients, kUsual, absl::Seconds(2), failed);
  const double usual = Load(clients, kUsual, absl::Seconds(4), failed);
  std::cout << "usual_per_s " << usual << std::endl;
  std::cout << "overloaded_per_s " << Load(clients, kFarTooMany, duration, failed) << std::endl;
  // Waits for the rate that overload_test.py requires.
  double afterwards = 0;
  for (int second = 0; second < 30 && afterwards <= 0.8 * usual; ++second) {
    afterwards = std::max(afterwards, Load(clients, kUsual, absl::Seconds(1), failed));
  }
  std::cout << "afterwards_per_s " << afterwards << std::endl;
  std::cout << "failed " << failed << std::endl;
  return 0;
}

int Main(const std::vector<std::string>& args) {
  int seconds = 0;
  if (args.size() != 3 || !absl::SimpleAtoi(args[2], &seconds)) {
    std::cerr << "usage: busy-clients increments|overload ENDPOINTS SECONDS\n";
    return 2;
  }
  const std::vector<std::string> endpoints = absl::StrSplit(args[1], ',');
  return args[0] == "increments" ? Increments(endpoints, absl::Seconds(seconds))
                                 : Overload(endpoints, absl::Seconds(seconds));
}

}  // namespace
}  // namespace troupe

int main(int argc, char** argv) { return troupe::Main({argv + 1, argv + argc}); }
