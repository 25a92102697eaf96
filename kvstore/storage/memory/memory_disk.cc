#include "kvstore/storage/memory/memory_disk.h"

namespace troupe {

MemoryNodeDisk::MemoryNodeDisk(const MemoryDisk& content, Executor& executor, Random random, LogWriter::Exit exit,
                               std::function<Duration()> slowest)
    : executor_(executor),
      random_(std::move(random)),
      logs_(content.logs),
      states_(std::make_unique<BusyStateStore>(content.states, random_.Split("states"))),
      writer_(
          logs_, executor,
          [this, slowest = std::move(slowest)](absl::AnyInvocable<void()> round) {
            ++rounds_;
            const auto nanos = static_cast<uint64_t>(absl::ToInt64Nanoseconds(slowest()));
            (void)executor_.RunAt(executor_.Now() + absl::Nanoseconds(1 + random_.Below(nanos)), std::move(round));
          },
          std::move(exit)) {}

}  // namespace troupe
