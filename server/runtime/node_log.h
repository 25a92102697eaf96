// The node's log. Lines go through a queue of limited size to a thread of their own, so that nobody who logs waits for
// whoever reads the log: a pager, a terminal after Ctrl-S, a collector that is stuck. What does not fit is counted, and
// the log says so as soon as somebody reads again.
//
// Each line is text for people, or a JSON object for programs, which names the node and the actor in whose turn it was
// written. A line is a line: line breaks and control characters in a message are escaped, so that no key, name or
// exception can forge one.
#ifndef TROUPE_SERVER_RUNTIME_NODE_LOG_H_
#define TROUPE_SERVER_RUNTIME_NODE_LOG_H_

#include <glog/logging.h>

#include <atomic>
#include <deque>
#include <functional>
#include <string>
#include <thread>

#include "actor/base/mutex.h"
#include "actor/base/time.h"

namespace troupe {

//   Limits:  10,000 lines and 4 MiB wait at most.
//   Threads: any thread may log and call any function.
class NodeLog final : public google::LogSink {
 public:
  // Writes to `fd`, which does not block afterwards unless it is a socket; other processes that share it see no change.
  // If the descriptor is a regular file, Reopen can find it again by its name.
  explicit NodeLog(int fd);
  // Writes what waits, for at most a moment.
  ~NodeLog() override;

  // Makes this the only place to which glog writes.
  void TakeOver();
  // Writes JSON from now on.
  void UseJson(const std::string& node);
  // `name` gives the name of an actor by its id, on the log's thread, as long as the log lives.
  void NameActors(std::function<std::string(uint64_t)> name);
  // A message that goes to stderr past this log, in the form of the log.
  std::string AsRecord(const std::string& message) const;
  // The same for lines that go to stdout. As text, they stay as they are.
  std::string AsOutput(const std::string& lines) const;

  // Waits until all that was logged is written. Returns false after the timeout.
  bool Flush(Duration timeout);
  // The number of lines that are lost so far because nobody takes the log now; 0 once somebody does.
  uint64_t lost() const;
  // Opens the file anew by its name, after a rotation. Does nothing for a pipe or a terminal.
  void Reopen();

  void send(google::LogSeverity severity, const char* full_filename, const char* base_filename, int line,
            const google::LogMessageTime& time, const char* message, size_t size) override;
  void WaitTillSent() override;

 private:
  // A line that waits.
  struct Record {
    google::LogSeverity severity = google::GLOG_INFO;
    std::string file = {};
    int line = 0;
    absl::Time time = absl::InfinitePast();
    std::string message = {};
    uint64_t actor = 0;     // whose turn it was; 0 if it was nobody's
    std::string text = {};  // the whole line, if it is for people
  };

  void Push(Record record);
  // How lines are written.
  struct Form {
    bool json = false;
    std::string node = {};
    std::function<std::string(uint64_t)> name_actor = nullptr;
  };
  static std::string LineOf(const Record& record, const Form& form);
  void Run();
  // Writes all of it, however long that takes, unless the log ends.
  void Write(const std::string& text);

  const int fd_;
  std::string path_;  // empty unless the descriptor is a regular file
  std::atomic<bool> stopping_{false};
  std::atomic<bool> fatal_{false};

  mutable Mutex mutex_;
  CondVar changed_;
  Form form_ TROUPE_GUARDED_BY(mutex_);
  std::deque<Record> records_ TROUPE_GUARDED_BY(mutex_);
  size_t bytes_ TROUPE_GUARDED_BY(mutex_) = 0;
  uint64_t lost_ TROUPE_GUARDED_BY(mutex_) = 0;
  bool writing_ TROUPE_GUARDED_BY(mutex_) = false;
  std::thread thread_;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RUNTIME_NODE_LOG_H_
