#include "server/runtime/stop_signal.h"

#include <glog/logging.h>
#include <poll.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/inotify.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <initializer_list>
#include <thread>
#include <tuple>
#include <utility>

namespace troupe {
namespace {

sigset_t SignalSet(std::initializer_list<int> numbers) {
  sigset_t set;
  sigemptyset(&set);
  for (const int number : numbers) sigaddset(&set, number);
  return set;
}

int BlockAndOpenSignals() {
  const sigset_t all = SignalSet({SIGTERM, SIGINT, SIGHUP});
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
  return signalfd(-1, &all, SFD_NONBLOCK | SFD_CLOEXEC);
}

bool AddToEpoll(const file::Descriptor& epoll, const file::Descriptor& source) {
  epoll_event event{.events = EPOLLIN, .data = {.fd = source.get()}};
  return epoll_ctl(epoll.get(), EPOLL_CTL_ADD, source.get(), &event) == 0;
}

}  // namespace

StopSignal::StopSignal(std::function<void()> on_hangup)
    : on_hangup_(std::move(on_hangup)),
      signals_(BlockAndOpenSignals()),
      deletions_(inotify_init1(IN_NONBLOCK | IN_CLOEXEC)),
      events_(epoll_create1(EPOLL_CLOEXEC)) {
  PCHECK(AddToEpoll(events_, signals_)) << "the node cannot wait for signals";
  std::ignore = AddToEpoll(events_, deletions_);
}

StopSignal& StopSignal::Install(std::function<void()> on_hangup) {
  // Never destroyed, since its thread runs until the process ends.
  static StopSignal& stop = *new StopSignal(std::move(on_hangup));
  std::ignore = signal(SIGPIPE, SIG_IGN);
  std::thread([] { stop.Listen(); }).detach();
  return stop;
}

void StopSignal::WatchDeletionsIn(const std::string& directory) {
  const bool watched = inotify_add_watch(deletions_.get(), directory.c_str(), IN_DELETE | IN_ONLYDIR) >= 0;
  // A missing directory is DiskMonitor's to report.
  const bool at_limit = !watched && (deletions_.get() < 0 || errno == ENOSPC);
  LOG_IF(WARNING, at_limit && !std::exchange(warned_of_limit_, true))
      << "this user has no inotify instance or watch left, so the node will rewrite its data directory even if that is "
         "removed during its stop; wait for its exit first, or raise the limits in sysctl's fs.inotify";
}

void StopSignal::Listen() {
  for (;;) {
    pollfd events{.fd = events_.get(), .events = POLLIN};
    poll(&events, 1, /*timeout=*/-1);
    Progress();
  }
}

StopProgress StopSignal::Progress() {
  const MutexLock lock(mutex_);
  std::array<epoll_event, 2> events{};
  const int count = epoll_wait(events_.get(), events.data(), events.size(), /*timeout=*/0);
  for (int i = 0; i < count; ++i) {
    if (events[i].data.fd == signals_.get()) {
      ReadSignals();
    } else {
      ReadDeletions();
    }
  }
  // A descriptor that was just reported stays on epoll's list until a wait finds it drained. It would then come first
  // the next time, whichever event is the earlier one.
  if (count > 0) epoll_wait(events_.get(), events.data(), events.size(), /*timeout=*/0);
  return progress_;
}

void StopSignal::ReadSignals() {
  signalfd_siginfo received{};
  while (read(signals_.get(), &received, sizeof received) == sizeof received) {
    if (received.ssi_signo == SIGHUP) {
      on_hangup_();
      continue;
    }
    if (!deferred_) _exit(0);
    progress_ = StopProgress::kSignalled;
    // The next one gets the default action.
    const sigset_t only_hangup = SignalSet({SIGHUP});
    signalfd(signals_.get(), &only_hangup, 0);
    arrived_.set_value(received.ssi_signo == SIGTERM ? "SIGTERM" : "Ctrl-C");
  }
}

void StopSignal::ReadDeletions() {
  std::array<char, 4096> buffer{};
  for (ssize_t size = 0; (size = read(deletions_.get(), buffer.data(), buffer.size())) > 0;) {
    inotify_event event{};
    for (size_t at = 0; std::cmp_less(at, size); at += sizeof event + event.len) {
      std::memcpy(&event, &buffer[at], sizeof event);
      // The end of a watch is an event too. It comes long after the deletion, when the node closes the directory.
      const bool is_deletion = (event.mask & IN_DELETE) != 0;
      if (is_deletion && progress_ == StopProgress::kSignalled) progress_ = StopProgress::kSignalledThenDeleted;
    }
  }
}

const char* StopSignal::Await(const std::function<bool()>& tick) {
  std::future<const char*> arrived = arrived_.get_future();
  while (arrived.wait_for(std::chrono::seconds(1)) != std::future_status::ready) {
    if (!tick()) return nullptr;
  }
  const sigset_t stop_signals = SignalSet({SIGTERM, SIGINT});
  pthread_sigmask(SIG_UNBLOCK, &stop_signals, nullptr);
  return arrived.get();
}

}  // namespace troupe
