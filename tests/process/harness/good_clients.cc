// Well-behaved clients for the soak test: callers that get and set small values, evenly over all nodes.
//
//   good-clients HOST:PORT,HOST:PORT,...
//
// Reads lines from its standard input. Each is a number of seconds and a rate, in calls a second over all callers, or 0
// for as many as they can. For each it answers, when the time is over, with a line of JSON: the calls, those that
// failed, the latencies, and the first error.
#include <algorithm>
#include <chrono>
#include <iostream>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/time/time.h"
#include "clients/cpp/client.h"

namespace {

using Clock = std::chrono::steady_clock;

constexpr int kCallers = 12;
constexpr int kKeys = 1000;
constexpr absl::Duration kTimeout = absl::Seconds(5);

struct Seen {
  std::vector<uint32_t> micros;  // one for each call that was answered
  std::vector<uint32_t> sets;    // the same for sets alone
  size_t failed = 0;
  std::string first_error;
};

class Caller {
 public:
  Caller(int number, const std::string& address) : number_(number), client_({address}) {}

  // Calls once in each `pause`, or without one.
  Seen Run(Clock::time_point end, Clock::duration pause) {
    Seen seen;
    Clock::time_point next = Clock::now() + pause * number_ / kCallers;
    while (Clock::now() < end) {
      if (pause > Clock::duration::zero()) std::this_thread::sleep_until(next);
      // After a stall the calls that were missed are not made up for.
      next = std::max(next + pause, Clock::now());
      CallOnce(seen);
    }
    return seen;
  }

 private:
  void CallOnce(Seen& seen) {
    const std::string key = absl::StrCat("good", (calls_++ * 31 + number_) % kKeys);
    const Clock::time_point began = Clock::now();
    absl::Status status;
    const bool sets = calls_ % 2 == 0;
    if (sets) {
      status = client_.Set(key, std::string(100, 'v'), {}, kTimeout).Wait().status();
    } else {
      status = client_.Get(key, kTimeout).Wait().status();
      if (absl::IsNotFound(status)) status = absl::OkStatus();  // nothing was set there yet
    }
    if (status.ok()) {
      seen.micros.push_back(static_cast<uint32_t>((Clock::now() - began) / std::chrono::microseconds(1)));
      if (sets) seen.sets.push_back(seen.micros.back());
    } else if (seen.failed++ == 0) {
      seen.first_error = status.ToString();
    }
  }

  const int number_;
  int calls_ = 0;
  troupe::Client client_;
};

std::string Quoted(std::string text) {
  std::replace_if(
      text.begin(), text.end(), [](char c) { return c == '"' || c == '\\' || c < ' ' || c > '~'; }, '?');
  return absl::StrCat("\"", text, "\"");
}

void RunAll(std::vector<std::unique_ptr<Caller>>& callers, double seconds, double rate) {
  const auto end = Clock::now() + std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(seconds));
  const auto pause =
      std::chrono::duration_cast<Clock::duration>(std::chrono::duration<double>(rate > 0 ? kCallers / rate : 0));
  std::vector<Seen> parts(callers.size());
  std::vector<std::thread> threads;
  for (size_t i = 0; i < callers.size(); ++i) {
    threads.emplace_back([&, i] { parts[i] = callers[i]->Run(end, pause); });
  }
  for (std::thread& thread : threads) thread.join();
  Seen all;
  for (Seen& part : parts) {
    all.micros.insert(all.micros.end(), part.micros.begin(), part.micros.end());
    all.sets.insert(all.sets.end(), part.sets.begin(), part.sets.end());
    all.failed += part.failed;
    if (all.first_error.empty()) all.first_error = part.first_error;
  }
  const auto at = [](double part, std::vector<uint32_t>& micros) {
    std::sort(micros.begin(), micros.end());
    return micros.empty() ? 0 : micros[static_cast<size_t>(part * static_cast<double>(micros.size() - 1))];
  };
  std::cout << absl::StrCat("{\"calls\": ", all.micros.size() + all.failed, ", \"failed\": ", all.failed,
                            ", \"first_error\": ", Quoted(all.first_error), ", \"p50_us\": ", at(0.5, all.micros),
                            ", \"p95_us\": ", at(0.95, all.micros), ", \"p99_us\": ", at(0.99, all.micros),
                            ", \"sets_p99_us\": ", at(0.99, all.sets), "}")
            << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 2) return 2;
  const std::vector<std::string> addresses = absl::StrSplit(argv[1], ',');
  std::vector<std::unique_ptr<Caller>> callers;
  for (int i = 0; i < kCallers; ++i) {
    callers.push_back(std::make_unique<Caller>(i, addresses[static_cast<size_t>(i) % addresses.size()]));
  }
  double seconds = 0, rate = 0;
  while (std::cin >> seconds >> rate) RunAll(callers, seconds, rate);
}
