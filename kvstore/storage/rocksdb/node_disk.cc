#include "kvstore/storage/rocksdb/node_disk.h"

#include <glog/logging.h>

#include <algorithm>
#include <utility>

#include "actor/base/log_limit.h"
#include "kvstore/storage/rocksdb/rocksdb_guarded_files.h"
#include "kvstore/storage/rocksdb/space_reclaimer.h"
#include "kvstore/storage/rocksdb/volumes.h"

namespace troupe {
namespace {

// Leaves out the tables that a compaction is still writing, or that only an open view keeps.
uint64_t LiveTableBytes(rocksdb::DB& db) {
  uint64_t bytes = 0;
  return db.GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &bytes) ? bytes : 0;
}

}  // namespace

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
  std::unique_ptr<rocksdb::Env> env = NewGuardedEnv(guard);
  StoresOptions adjusted = options;
  adjusted.env = env.get();
  adjusted.pause_compaction = std::ranges::any_of(MeasureVolumes(options.directory), [](const Volume& volume) {
    return !AutoCompactionFits(volume.use, /*stored_bytes=*/UINT64_MAX);
  });
  absl::StatusOr<Stores> stores = OpenStores(adjusted);
  if (!stores.ok()) return stores.status();
  for (const char* store : {"/log", "/state"}) RemoveUnfinishedRewrites(options.directory + store);
  return std::unique_ptr<NodeDisk>(
      new NodeDisk(options.directory, guard, std::move(env), *std::move(stores), executor, std::move(exit)));
}

DiskRoom NodeDisk::Look(const DiskReserve& reserve) {
  std::vector<Volume> volumes =
      MeasureVolumes(directory_, {.pending = stores_.logs->pending_bytes(), .stored = LiveTableBytes(*stores_.log_db)},
                     {.pending = stores_.states->pending_bytes(), .stored = LiveTableBytes(*stores_.state_db)});
  DiskRoom room = DiskRoom::kEnough;
  uint64_t usable_reserve = UINT64_MAX;
  bool filled_by_others = true;
  rooms_.resize(volumes.size(), DiskRoom::kEnough);
  for (size_t i = 0; i < volumes.size(); ++i) {
    const DiskUse& use = volumes[i].use;
    volumes[i].reserved_bytes = ReservedBytes(use, reserve);
    rooms_[i] = RoomOf(use, reserve, rooms_[i]);
    room = std::max(room, rooms_[i]);
    usable_reserve = std::min(usable_reserve, UsableReserve(use, reserve));
    if (rooms_[i] != DiskRoom::kEnough) filled_by_others &= HoldsLittleData(use);
    if (volumes[i].holds_states) spare_bytes_ = SpareBytes(use, reserve);
  }
  usable_reserve_ = usable_reserve;
  filled_by_others_ = filled_by_others;
  {
    MutexLock lock(mutex_);
    report_.volumes = std::move(volumes);
  }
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

NodeDisk::NodeDisk(std::string directory, std::shared_ptr<FileGuard> guard, std::unique_ptr<rocksdb::Env> env,
                   Stores stores, Executor& executor, LogWriter::Exit exit)
    : directory_(std::move(directory)),
      guard_(std::move(guard)),
      env_(std::move(env)),
      stores_(std::move(stores)),
      report_{.volumes = MeasureVolumes(directory_)},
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
