#include "kvstore/storage/rocksdb/node_disk.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "actor/base/log_limit.h"
#include "kvstore/storage/rocksdb/space_reclaimer.h"
#include "kvstore/storage/rocksdb/volumes.h"

namespace troupe {

void WorkThread::Run(absl::AnyInvocable<void()> work) {
  MutexLock lock(mutex_);
  queue_.push_back(std::move(work));
  changed_.NotifyOne();
}

void WorkThread::Work() {
  MutexLock lock(mutex_);
  while (true) {
    while (queue_.empty()) {
      if (ending_) return;
      changed_.Wait(mutex_);
    }
    absl::AnyInvocable<void()> work = std::move(queue_.front());
    queue_.pop_front();
    MutexUnlock unlock(mutex_);
    work();
  }
}

WorkThread::~WorkThread() {
  {
    MutexLock lock(mutex_);
    ending_ = true;
    changed_.NotifyOne();
  }
  thread_.join();
}

absl::StatusOr<std::unique_ptr<NodeDisk>> NodeDisk::Open(const StoresOptions& options, Executor& executor,
                                                         LogWriter::Exit exit) {
  StoresOptions adjusted = options;
  adjusted.pause_compaction = std::ranges::any_of(MeasureVolumes(options.directory), [](const DiskUse& use) {
    return !AutoCompactionFits(use, /*stored_bytes=*/UINT64_MAX);
  });
  absl::StatusOr<Stores> stores = OpenStores(adjusted);
  if (!stores.ok()) return stores.status();
  return std::unique_ptr<NodeDisk>(new NodeDisk(options.directory, *std::move(stores), executor, std::move(exit)));
}

DiskRoom NodeDisk::Look(const DiskReserve& reserve) {
  const std::vector<DiskUse> volumes =
      MeasureVolumes(directory_, stores_.logs->pending_bytes(), stores_.states->pending_bytes());
  {
    MutexLock lock(mutex_);
    fullest_ = FullestVolume(volumes);
  }
  rooms_.resize(volumes.size(), DiskRoom::kEnough);
  for (size_t i = 0; i < volumes.size(); ++i) rooms_[i] = RoomOf(volumes[i], reserve, rooms_[i]);
  const DiskRoom room = std::ranges::max(rooms_);
  if (!reclaiming_.exchange(true)) {
    reclaim_thread_.Run([this, room, reserve] {
      const absl::Status status = reclaimer_->Tick(room, reserve);
      static LogLimit limit;
      LOG_IF(WARNING, !status.ok() && limit.NextWithoutTimer() != 0)
          << "reclaiming disk space will be retried: " << status.message();
      reclaiming_ = false;
    });
  }
  return room;
}

DiskUse NodeDisk::last_use() const {
  MutexLock lock(mutex_);
  return fullest_;
}

NodeDisk::NodeDisk(std::string directory, Stores stores, Executor& executor, LogWriter::Exit exit)
    : directory_(std::move(directory)),
      stores_(std::move(stores)),
      fullest_(FullestVolume(MeasureVolumes(directory_))),
      thread_(std::make_unique<WorkThread>()),
      reclaimer_(std::make_unique<SpaceReclaimer>(stores_, UseOfDisk)) {
  auto run = [thread = thread_.get()](absl::AnyInvocable<void()> work) { thread->Run(std::move(work)); };
  writer_ = std::make_unique<LogWriter>(*stores_.logs, executor, std::move(run), std::move(exit));
}

NodeDisk::~NodeDisk() {
  thread_.reset();
  if (reclaiming_) reclaimer_->Cancel();
}

}  // namespace troupe
