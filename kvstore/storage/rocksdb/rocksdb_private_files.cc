#include "kvstore/storage/rocksdb/rocksdb_private_files.h"

#include <fcntl.h>
#include <rocksdb/file_system.h>
#include <unistd.h>

#include <memory>
#include <string>

namespace troupe {
namespace {

// RocksDB creates files with the mode 0644, and the umask belongs to the application that embeds the node. So each file
// is created before RocksDB opens it.
class PrivateFileSystem final : public rocksdb::FileSystemWrapper {
 public:
  PrivateFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}

  const char* Name() const override { return "PrivateFileSystem"; }

  rocksdb::IOStatus NewWritableFile(const std::string& path, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    Create(path);
    return target()->NewWritableFile(path, options, file, debug);
  }

  rocksdb::IOStatus NewLogger(const std::string& path, const rocksdb::IOOptions& options,
                              std::shared_ptr<rocksdb::Logger>* logger, rocksdb::IODebugContext* debug) override {
    Create(path);
    return target()->NewLogger(path, options, logger, debug);
  }

  rocksdb::IOStatus LockFile(const std::string& path, const rocksdb::IOOptions& options, rocksdb::FileLock** lock,
                             rocksdb::IODebugContext* debug) override {
    Create(path);
    return target()->LockFile(path, options, lock, debug);
  }

 private:
  // RocksDB meets any error again, and reports it. An existing file is not opened, because closing it would release
  // this process's lock on it.
  static void Create(const std::string& path) {
    if (const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600); fd >= 0) close(fd);
  }
};

}  // namespace

rocksdb::Env& PrivateFilesEnv() {
  static rocksdb::Env* const kEnv = rocksdb::NewCompositeEnv(std::make_shared<PrivateFileSystem>()).release();
  return *kEnv;
}

}  // namespace troupe
