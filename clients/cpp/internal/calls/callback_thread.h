// The end of a thread on which a client calls back.
#ifndef TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CALLBACK_THREAD_H_
#define TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CALLBACK_THREAD_H_

#include <glog/logging.h>

#include <thread>

namespace troupe {

// Does nothing if the thread was never started.
inline void JoinCallbackThread(std::thread& thread) {
  CHECK(thread.get_id() != std::this_thread::get_id()) << "a client cannot be destroyed in one of its own callbacks";
  if (thread.joinable()) thread.join();
}

}  // namespace troupe

#endif  // TROUPE_CLIENTS_CPP_INTERNAL_CALLS_CALLBACK_THREAD_H_
