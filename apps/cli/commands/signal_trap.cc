#include "apps/cli/commands/signal_trap.h"

#include <glog/logging.h>
#include <semaphore.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>

#include "absl/time/clock.h"

namespace troupe {
namespace {

// What signal handlers share with the trap. They may use only lock-free atomics and sem_post.
struct TrappedSignals {
  TrappedSignals() { sem_init(&changed, 0, 0); }

  std::atomic<bool> trapping = false;
  std::atomic<int> first = 0;
  std::atomic<uint32_t> seen = 0;        // one bit for each signal
  std::atomic<uint32_t> to_forward = 0;  // likewise
  sem_t changed;
};

TrappedSignals trapped;

constexpr uint32_t SignalBit(int signal) { return uint32_t{1} << signal; }

}  // namespace

SignalTrap::SignalTrap(Console& console, absl::Duration grace) : console_(console) {
  trapped.first = 0;
  trapped.seen = 0;
  trapped.to_forward = 0;
  CHECK(!trapped.trapping.exchange(true));
  struct sigaction action = {};
  action.sa_flags = SA_SIGINFO | SA_RESTART;
  action.sa_sigaction = [](int, siginfo_t* signal, void*) { Offer(*signal); };
  for (const int signal : {SIGHUP, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2}) {
    struct sigaction& previous = previous_actions_[signal];
    sigaction(signal, nullptr, &previous);
    // An ignored signal stays ignored, as nohup expects.
    if (previous.sa_handler != SIG_IGN) sigaction(signal, &action, nullptr);
  }
  thread_ = std::thread([this, grace] { StopOnSignal(grace); });
}

SignalTrap::~SignalTrap() {
  for (const auto& [signal, previous] : previous_actions_) sigaction(signal, &previous, nullptr);
  trapped.trapping = false;
  sem_post(&trapped.changed);
  thread_.join();
  const uint32_t ending = forwarding_ ? SignalBit(SIGTERM) | SignalBit(SIGHUP) : ~SignalBit(SIGINT);
  if ((trapped.seen & ending) != 0) console_.terminated = true;
}

bool SignalTrap::Offer(const siginfo_t& signal) {
  if (!trapped.trapping) return false;
  const int number = signal.si_signo;
  const bool from_keyboard = signal.si_code == SI_KERNEL && (number == SIGINT || number == SIGQUIT);
  if (!from_keyboard) trapped.to_forward |= SignalBit(number);
  trapped.seen |= SignalBit(number);
  int none = 0;
  if (trapped.first.compare_exchange_strong(none, number)) sem_post(&trapped.changed);
  return true;
}

ExitCode SignalTrap::exit_code() const { return static_cast<ExitCode>(128 + trapped.first); }

bool SignalTrap::StartForwarding() {
  forwarding_ = true;
  if (trapped.first != 0) forwarding_ = false;
  return forwarding_;
}

std::vector<int> SignalTrap::TakeSignals() {
  const uint32_t bits = trapped.to_forward.exchange(0);
  std::vector<int> signals;
  for (int signal = 1; signal < 32; ++signal) {
    if ((bits & SignalBit(signal)) != 0) signals.push_back(signal);
  }
  return signals;
}

void SignalTrap::StopOnSignal(absl::Duration grace) {
  while (trapped.trapping && (trapped.first == 0 || forwarding_)) sem_wait(&trapped.changed);
  stop_.request_stop();
  const timespec deadline = absl::ToTimespec(absl::Now() + grace);
  while (trapped.trapping) {
    if (sem_timedwait(&trapped.changed, &deadline) != 0 && errno == ETIMEDOUT) _exit(static_cast<int>(exit_code()));
  }
}

}  // namespace troupe
