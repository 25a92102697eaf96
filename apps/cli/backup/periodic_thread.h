// Repeats some work in the background, such as renewing what a backup or a restore holds on the nodes.
#ifndef TROUPE_APPS_CLI_BACKUP_PERIODIC_THREAD_H_
#define TROUPE_APPS_CLI_BACKUP_PERIODIC_THREAD_H_

#include <chrono>
#include <functional>
#include <stop_token>
#include <thread>

namespace troupe {

// The thread waits for `interval` before each call of `work`. A request to stop ends that wait at once.
std::jthread StartPeriodicThread(std::chrono::seconds interval, std::function<void(const std::stop_token&)> work);

}  // namespace troupe

#endif  // TROUPE_APPS_CLI_BACKUP_PERIODIC_THREAD_H_
