// The CPU time of work that only one thread can do at a time, but that has no thread of its own: a replica's turns, or
// the writes to the state store. Such a serial resource limits a node once it is busy for a second in each second,
// however many cores are idle.
//
// Reading a thread's CPU clock is a system call. So a random sample of the work is timed, and stands for all of it.
#ifndef TROUPE_KVSTORE_STORAGE_BUSY_TIME_H_
#define TROUPE_KVSTORE_STORAGE_BUSY_TIME_H_

#include <atomic>
#include <cstdint>
#include <map>
#include <string>
#include <utility>

namespace troupe {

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

#endif  // TROUPE_KVSTORE_STORAGE_BUSY_TIME_H_
