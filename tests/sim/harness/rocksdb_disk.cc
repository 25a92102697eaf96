#include "tests/sim/harness/rocksdb_disk.h"

#include <glog/logging.h>

#include <atomic>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/storage/restore.h"
#include "kvstore/storage/rocksdb/rocksdb_stores.h"
#include "kvstore/storage/testing/forgetful_file_system.h"

namespace troupe::sim {
namespace {

constexpr uint64_t kLastOperation = 100;

class OnRocksDb final : public RocksDbSimDisk {
 public:
  ~OnRocksDb() override {
    files_->CutPower();
    Close();
  }

  void Found(ShardId shards) override {
    CHECK(OpenAll().ok());
    CHECK(FoundCopies(shards, *stores_.logs).ok());
    Close();
  }

  absl::StatusOr<Disk> Open(Executor& executor, Random random, LogWriter::Exit exit,
                            std::function<Duration()> slowest) override {
    power_fails_in_ = 0;
    files_->SetHook([this](ForgetfulFileSystem::Operation, const std::string&) {
      if (power_fails_in_ > 0 && --power_fails_in_ == 0) files_->CutPower();
      return rocksdb::IOStatus::OK();
    });
    if (absl::Status opened = OpenAll(); !opened.ok()) {
      Close();
      return opened;
    }
    const auto nanos = static_cast<uint64_t>(absl::ToInt64Nanoseconds(slowest()));
    writer_ = std::make_unique<LogWriter>(
        *stores_.logs, executor,
        [&executor, nanos, random = std::move(random)](absl::AnyInvocable<void()> round) mutable {
          (void)executor.RunAt(executor.Now() + absl::Nanoseconds(1 + random.Below(nanos)), std::move(round));
        },
        std::move(exit));
    return Disk{*stores_.logs, *writer_, *stores_.states, writer_->exit()};
  }

  // The power fails at one of the next operations of the file system.
  void Fail(Random& random) override { power_fails_in_ = static_cast<int>(1 + random.Below(kLastOperation)); }

  void Crash(Random& random) override {
    files_->CutPower();
    Close();
    files_ = files_->AfterCrash(random);
  }

  void Wipe() override {
    files_ = std::make_shared<ForgetfulFileSystem>();
    owner_ = NewOwner();
  }
  ForgetfulFileSystem& files() override { return *files_; }
  const MemoryDisk* content() const override { return nullptr; }

 private:
  absl::Status OpenAll() {
    machine_ = MachineWith(files_);
    absl::StatusOr<Stores> stores = OpenStores({.owner = owner_, .env = machine_.get()});
    if (stores.ok()) stores_ = *std::move(stores);
    return stores.status();
  }

  void Close() {
    writer_.reset();
    stores_ = {};
    machine_.reset();
  }

  // The stores are those of a node of their own.
  static std::string NewOwner() {
    static int owners = 0;
    return absl::StrCat("owner ", ++owners);
  }

  std::string owner_ = NewOwner();
  std::shared_ptr<ForgetfulFileSystem> files_ = std::make_shared<ForgetfulFileSystem>();
  std::atomic<int> power_fails_in_ = 0;  // so many operations of the file system; 0 if it does not fail
  // These are set while the disk is open.
  std::unique_ptr<rocksdb::Env> machine_;
  Stores stores_;
  std::unique_ptr<LogWriter> writer_;
};

}  // namespace

std::unique_ptr<RocksDbSimDisk> NewRocksDbDisk() { return std::make_unique<OnRocksDb>(); }

}  // namespace troupe::sim
