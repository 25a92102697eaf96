#ifndef TROUPE_BENCH_HARNESS_NODE_PROCESS_H_
#define TROUPE_BENCH_HARNESS_NODE_PROCESS_H_

#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe {

// A new directory under TMPDIR, or /tmp, which is removed with this object.
class ScratchDirectory {
 public:
  static absl::StatusOr<std::unique_ptr<ScratchDirectory>> Make();
  ~ScratchDirectory();

  const std::string& path() const { return path_; }

  // If the benchmark has failed or any call has, the logs in the directory stay, and stderr says where.
  void KeepLogsOnFailure(const absl::Status& outcome, uint64_t failed_calls = 0);

 private:
  explicit ScratchDirectory(std::string path) : path_(std::move(path)) {}
  std::string path_;
  bool keep_logs_ = false;
};

struct NodeSettings {
  std::string name = "n1";
  std::string listen = "127.0.0.1:0";  // with port 0 any free one is taken
  std::string join;                    // a node of the cluster to join; empty for the first
  int shards = 0;                      // the shards of a new cluster; 0 for the default
  std::vector<std::string> flags = {};
};

// A troupe-node on this machine. It does not outlive this process, however that ends, and Ctrl-C does not
// reach it. Only the settings given here count, not the environment.
class NodeProcess {
 public:
  // Starts a node and blocks until it serves. Its data and log go to `directory`. Returns kCancelled once `stop` is
  // set.
  static absl::StatusOr<std::unique_ptr<NodeProcess>> Start(const std::string& program, const std::string& directory,
                                                            const NodeSettings& settings,
                                                            const std::atomic<bool>& stop);
  // Starts another program, such as etcd, and does not wait until it serves.
  static absl::StatusOr<std::unique_ptr<NodeProcess>> StartOther(std::vector<std::string> arguments,
                                                                 const std::string& log);
  // Runs a short program, and returns what ReadOutput does. Fails unless it exits with 0.
  static absl::StatusOr<std::string> RunToEnd(std::vector<std::string> arguments, const std::string& log);
  // Asks the node to stop, and kills it if it has not stopped after 8 s.
  ~NodeProcess();

  const std::string& address() const { return address_; }
  // Where the node serves HTTP.
  const std::string& http_address() const { return http_address_; }
  // Empty without --etcd-listen.
  const std::string& etcd_address() const { return etcd_address_; }
  pid_t pid() const { return pid_; }

  // What the program prints until it ends: at most 4 KiB, within 10 s.
  std::string ReadOutput();
  // The next line that the program prints, cut at 4 KiB. Fails if the program ends or the deadline passes first, and
  // with kCancelled once `stop` is set.
  absl::StatusOr<std::string> ReadLine(absl::Time deadline, const std::atomic<bool>& stop);

  // Ends the node as a power failure would.
  void Kill();
  // Stops the node in its tracks, or lets it go on.
  void SetFrozen(bool frozen);

  // Not OK if the node has ended; the message says how, with the end of its log.
  absl::Status CheckRuns();

 private:
  NodeProcess(pid_t pid, int output, std::string log) : pid_(pid), output_(output), log_(std::move(log)) {}
  absl::Status AwaitBanner(const std::atomic<bool>& stop);
  // An error with the text `what`, how the node ended if it did, and the end of its log.
  absl::Status Problem(const std::string& what);
  // Whether the node has ended. Does not wait for that.
  bool Ended();

  pid_t pid_;
  int output_;  // the reading end of its stdout
  std::string log_;
  std::string address_, http_address_, etcd_address_;
  bool ended_ = false;
  int wait_status_ = 0;  // the status that waitpid gave, once it has ended
};

// The path of the program `name` in the directory of this process's own program. An absolute path is unchanged.
std::string ProgramBesideThis(const std::string& name);

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_NODE_PROCESS_H_
