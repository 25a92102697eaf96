// Lets the code that enforces a limit report how full it is, so that the node warns before anything is refused.
//
// A report counts only for the next few seconds, so nobody has to end a warning. A queue of requests reports at each
// arrival, and what can stay full without traffic reports from a timer, at least every 3 s.
//
// Like the log, the reports belong to the process, and their writers never read them. So a pure state machine may
// report too. They take one entry for each Capacity.
//
// Read next: server/runtime/limit_monitor.h, which turns them into warnings.
#ifndef TROUPE_CLUSTER_HEALTH_CAPACITY_H_
#define TROUPE_CLUSTER_HEALTH_CAPACITY_H_

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace troupe {

// A kind of limit. Define each as one constant with its own `what`. Thread-safe.
struct Capacity {
  // The gap keeps a number that hovers from filling the log and resetting the alert.
  static constexpr uint64_t kWarnFromPercent = 80;
  static constexpr uint64_t kWarnUntilPercent = 75;

  const char* what;     // completes "the ... are near their limit"
  const char* of = "";  // the kind of object that has the limit, unless that is the node
  const char* remedy;
  bool private_names = false;  // the permission to monitor does not cover the objects' names

  static constexpr bool IsNear(uint64_t used, uint64_t limit) { return 100 * used >= kWarnUntilPercent * limit; }

  void Report(uint64_t used, uint64_t limit, std::string_view name = {}) const {
    if (IsNear(used, limit)) Record(used, limit, name);
  }
  void Report(uint64_t used, uint64_t limit, uint32_t number) const {
    if (IsNear(used, limit)) Record(used, limit, std::to_string(number));
  }
  void ReportRefusal(std::string_view name = {}) const { Record(1, 1, name); }
  // Reports, and returns whether the limit is reached.
  bool IsFull(uint64_t used, uint64_t limit, uint32_t number) const {
    Report(used, limit, number);
    return used >= limit;
  }

 private:
  void Record(uint64_t used, uint64_t limit, std::string_view name) const;
};

struct CapacityUse {
  const Capacity* capacity = nullptr;
  uint64_t percent = 0;
  std::string name;  // of the fullest object; any bytes
};

// Reads the reports in periods, and leaves out bursts. A process needs one.
class CapacityReader {
 public:
  // Gives each capacity that was ever near its limit, with the use that it has reached in all of the last three
  // periods.
  std::vector<CapacityUse> EndPeriod();

 private:
  std::map<const Capacity*, std::array<uint64_t, 2>> earlier_percents_;
};

}  // namespace troupe

#endif  // TROUPE_CLUSTER_HEALTH_CAPACITY_H_
