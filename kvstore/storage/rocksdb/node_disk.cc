#include "kvstore/storage/rocksdb/node_disk.h"

#include <glog/logging.h>
#include <pthread.h>

#include <algorithm>
#include <utility>

#include "actor/base/log_limit.h"
#include "kvstore/storage/rocksdb/rocksdb_guarded_files.h"
#include "kvstore/storage/rocksdb/rocksdb_support.h"
#include "kvstore/storage/rocksdb/space_reclaimer.h"
#include "kvstore/storage/rocksdb/volumes.h"

namespace troupe {

WorkThread::WorkThread(const char* name)
    : thread_([this, name] {
        pthread_setname_np(pthread_self(), name);
        Work();
      }) {}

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
  const auto guard = std::make_shared<FileGuard>(options.directory);
  for (const char* store : {"/log", "/state"}) GuardExistingTables(*guard, options.directory + store);
  const auto reads = std::make_shared<ReadWatchdog>();
  std::unique_ptr<rocksdb::Env> env = NewGuardedEnv(guard, reads);
  StoresOptions adjusted = options;
  adjusted.env = env.get();
  const int threads = options.budget.compaction_threads;
  adjusted.pause_compaction = std::ranges::any_of(MeasureVolumes(options.directory), [threads](const Volume& volume) {
    return AutoCompactionsThatFit(threads, volume.use, /*stored_bytes=*/UINT64_MAX) < threads;
  });
  absl::StatusOr<Stores> stores = OpenStores(adjusted);
  if (!stores.ok()) return stores.status();
  for (const char* store : {"/log", "/state"}) RemoveUnfinishedRewrites(options.directory + store);
  return std::unique_ptr<NodeDisk>(
      new NodeDisk(options.directory, guard, reads, std::move(env), *std::move(stores), executor, std::move(exit)));
}

DiskRoom NodeDisk::Measure(const DiskReserve& reserve) {
  std::vector<Volume> volumes =
      MeasureVolumes(directory_, {.pending = stores_.logs->pending_bytes(), .stored = LiveTableBytes(*stores_.log_db)},
                     {.pending = stores_.states->pending_bytes(), .stored = LiveTableBytes(*stores_.state_db)});
  for (Volume& volume : volumes) volume.use.compacting = reclaiming_;
  const VolumeSpace space = AssessVolumes(volumes, reserve, rooms_);
  space_->SetVolumes(space);
  MutexLock lock(mutex_);
  report_.volumes = std::move(volumes);
  return space.room;
}

DiskRoom NodeDisk::Look(const DiskReserve& reserve) {
  const DiskRoom room = Measure(reserve);
  if (!reclaiming_.exchange(true)) {
    reclaim_thread_.Run([this, room, reserve] {
      const absl::Status status = reclaimer_->Tick(room, reserve, space_->TakeDemand());
      static LogLimit limit;
      LOG_IF(WARNING, !status.ok() && limit.NextWithoutTimer() != 0)
          << "reclaiming disk space will be retried: " << status.message();
      reclaiming_ = false;
    });
  }
  return room;
}

absl::Status NodeDisk::RepairFiles(FileGuard::OnDamage on_damage) {
  bool damaged = false;
  const auto note = [&](const std::string& damage) {
    damaged = true;
    on_damage(damage);
  };
  ReportDiscardedTable(*env_, note);
  for (rocksdb::DB* db : {stores_.log_db, stores_.state_db}) RepeatFailedFlush(*db);
  absl::Status status = guard_->Repair(note);
  if (absl::IsDataLoss(status)) RetireDamagedWriteAheadLogs(*guard_, *stores_.log_db);
  // A repair also fails if it meets a deletion that is still going on.
  if (!status.ok()) status = guard_->Repair(note);
  if (!status.ok() && !reclaiming_.exchange(true)) {
    reclaim_thread_.Run([this] {
      reclaimer_->Pause();
      reclaiming_ = false;
    });
  }
  MutexLock lock(mutex_);
  if (damaged && status.ok()) ++report_.repairs;
  return status;
}

DiskReport NodeDisk::last_report() const {
  MutexLock lock(mutex_);
  return report_;
}

NodeDisk::NodeDisk(std::string directory, std::shared_ptr<FileGuard> guard, std::shared_ptr<ReadWatchdog> reads,
                   std::unique_ptr<rocksdb::Env> env, Stores stores, Executor& executor, LogWriter::Exit exit)
    : directory_(std::move(directory)),
      guard_(std::move(guard)),
      reads_(std::move(reads)),
      env_(std::move(env)),
      stores_(std::move(stores)),
      report_{.volumes = MeasureVolumes(directory_)},
      thread_(std::make_unique<WorkThread>("log_writer")),
      reclaimer_(std::make_unique<SpaceReclaimer>(stores_, UseOfDisk)) {
  auto run = [thread = thread_.get()](absl::AnyInvocable<void()> work) { thread->Run(std::move(work)); };
  writer_ = std::make_unique<LogWriter>(*stores_.logs, executor, std::move(run), std::move(exit));
}

NodeDisk::~NodeDisk() {
  thread_.reset();
  if (reclaiming_) reclaimer_->Cancel();
}

}  // namespace troupe
