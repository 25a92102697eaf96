// Plans compactions for a disk with little free space. Pure.
//
// A compaction frees its input only after it has written all its output. A table of recent deletions spans the whole
// key range, so merging it into the next level would need space for a second copy of that level. Instead, such a table
// is first split at the boundaries of the tables below it, and the pieces are merged one at a time.
#ifndef TROUPE_KVSTORE_STORAGE_COMPACTION_PLAN_H_
#define TROUPE_KVSTORE_STORAGE_COMPACTION_PLAN_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace troupe {

struct TableFile {
  std::string name;
  std::string smallest;  // the key range, both ends included
  std::string largest;
  uint64_t bytes = 0;
  bool has_deletions = false;
  bool busy = false;        // another compaction has it, or a snapshot still reads what it deletes
  bool was_split = false;   // splitting it again would not help
  bool was_merged = false;  // rewriting it alone would not help
};

// The tables by level: level 0 from oldest to newest, the others in key order.
using TableLevels = std::vector<std::vector<TableFile>>;

struct CompactionStep {
  std::vector<std::string> inputs;
  int output_level = 0;
  std::vector<std::string> split_at;  // ascending keys at which a new output table begins; empty for a merge
};

// The next step towards having all rows in the last level, with at most `budget` bytes of input. None if that is
// reached, or if no step fits.
std::optional<CompactionStep> PlanCompaction(const TableLevels& levels, uint64_t budget);

// The steps after which no table of the last level has keys both inside and outside [begin, end). It leaves out the
// tables that are busy, exceed `budget`, or have deletions, which PlanCompaction removes first.
std::vector<CompactionStep> PlanSplitsAround(const TableLevels& levels, const std::string& begin,
                                             const std::string& end, uint64_t budget);

// The CPU time of work that only one thread can do at a time, but that has no thread of its own: a replica's turns, or
// the writes to the state store. Such a serial resource limits a node once it is busy for a second in each second,
// however many cores are idle.
//
// Reading a thread's CPU clock is a system call. So a random sample of the work is timed, and stands for all of it.
// Thread-safe.
class BusyTime {
 public:
  static constexpr char kReplica[] = "replica";
  static constexpr char kStateWriter[] = "state_writer";

  // Counts the calling thread's CPU time while it lives. A scope directly inside one of the same resource adds nothing.
  class Scope {
   public:
    explicit Scope(BusyTime& busy);
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
    ~Scope();

   private:
    BusyTime& busy_;
    const BusyTime* const outer_;
    int64_t began_nanos_ = -1;  // -1 if this scope is not in the sample
  };

  // The kind of a resource, and which one of that kind it is.
  using Name = std::pair<std::string, std::string>;

  BusyTime(std::string resource, std::string index);
  BusyTime(const BusyTime&) = delete;
  BusyTime& operator=(const BusyTime&) = delete;
  ~BusyTime();

  // The seconds of all resources that exist now. Like the process's CPU time, they cover all nodes in the process.
  static std::map<Name, double> OfProcess();

 private:
  const Name name_;
  std::atomic<int64_t> nanos_ = 0;
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_STORAGE_COMPACTION_PLAN_H_
