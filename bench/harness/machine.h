#ifndef TROUPE_BENCH_HARNESS_MACHINE_H_
#define TROUPE_BENCH_HARNESS_MACHINE_H_

#include <sys/types.h>

#include <string>
#include <vector>

namespace troupe {

// A line that describes the machine, on which figures depend first: "2 x Intel(R) Xeon(R) Processor, Linux
// 6.1.0-18-amd64".
std::string DescribeMachine();

// The kind of a file system: "ext4", "tmpfs", ..., or "an unknown file system" if it is not a common one.
std::string FileSystemOf(const std::string& directory);

// The memory of a process that is not swapped out, in MB; 0 if there is no such process.
double ResidentMegabytes(pid_t process);

inline double ResidentMib(pid_t process) { return ResidentMegabytes(process) * 1e6 / (1 << 20); }

// The most resident memory that a process has had, in MiB; 0 if there is no such process.
double PeakResidentMib(pid_t process);

// The CPU time that all threads of a process have used, those that have ended too; 0 if there is no such process.
double CpuSeconds(pid_t process);

// The bytes that a process has passed to write calls, on any file system; 0 if there is no such process.
double WrittenBytes(pid_t process);

// Measures how busy all other processes keep this machine, from its construction on.
//   Limits:   the kernel counts in hundredths of a second, so for less than half a second the figure is only a hint.
//             The kernel's own threads that write out our data count as foreign, about 20 % beside a busy disk.
class ForeignCpu {
 public:
  // `ours` are the processes that are not foreign; this process never is.
  explicit ForeignCpu(std::vector<pid_t> ours);

  // The load in percent of one core, so up to 100 times the number of cores.
  double Percent() const;

 private:
  struct Reading {
    double wall = 0;  // both times in seconds
    double idle = 0;  // summed over all cores
    double ours = 0;
  };
  Reading Read() const;

  std::vector<pid_t> ours_;
  Reading start_;
};

}  // namespace troupe

#endif  // TROUPE_BENCH_HARNESS_MACHINE_H_
