#include "kvstore/storage/rocksdb/rocksdb_log_mark.h"

#include <xxhash.h>

#include <algorithm>
#include <cstring>

#include "kvstore/storage/rocksdb/rocksdb_support.h"

namespace troupe {
namespace {

struct Place {
  uint64_t round = 0;
  uint64_t clock = 0;
  uint64_t checksum = 0;
};
constexpr int kPlaces = 2;
constexpr uint64_t kClockUnsynced = 60'000;
// Each place is in a sector of its own, so no write damages both.
constexpr size_t kPlaceBytes = 512;

struct TrailerHeader {
  uint64_t size = 0;
  uint64_t checksum = 0;
};
constexpr size_t kTrailerOffset = kPlaces * kPlaceBytes;
constexpr size_t kMaxTrailerBytes = 1 << 20;

uint64_t ChecksumOf(const Place& place) {
  const uint64_t facts[] = {place.round, place.clock};
  return XXH3_64bits_withSeed(facts, sizeof facts, /*seed=*/1);
}

}  // namespace

absl::StatusOr<std::unique_ptr<LogMark>> LogMark::Open(const std::string& path, rocksdb::Env& env) {
  rocksdb::Status status = env.FileExists(path);
  if (status.IsNotFound() || status.IsPathNotFound()) {
    status = rocksdb::WriteStringToFile(&env, std::string(kPlaces * kPlaceBytes, '\0'), path, /*should_sync=*/true);
    if (status.ok()) status = SyncParent(env, path);
  }
  std::unique_ptr<rocksdb::RandomRWFile> file;
  if (status.ok()) status = env.NewRandomRWFile(path, &file, rocksdb::EnvOptions());
  if (!status.ok()) return ToStatus(status, "open", path);
  std::unique_ptr<LogMark> mark(new LogMark(path, std::move(file)));
  mark->Read();
  return mark;
}

void LogMark::Read() {
  MutexLock lock(mutex_);
  for (int i = 0; i < kPlaces; ++i) {
    Place place;
    char bytes[sizeof place];
    rocksdb::Slice read;
    if (!file_->Read(i * kPlaceBytes, sizeof place, &read, bytes).ok() || read.size() != sizeof place) continue;
    std::memcpy(&place, read.data(), sizeof place);
    if (place.checksum != ChecksumOf(place)) continue;
    round_ = std::max(round_, place.round);
    clock_ = std::max(clock_, place.clock);
  }
}

uint64_t LogMark::round() const {
  MutexLock lock(mutex_);
  return round_;
}

uint64_t LogMark::clock() const {
  MutexLock lock(mutex_);
  return clock_;
}

absl::Status LogMark::SetRound(uint64_t round) {
  MutexLock lock(mutex_);
  round_ = round;
  return Write();
}

absl::Status LogMark::SetClock(uint64_t clock) {
  MutexLock lock(mutex_);
  if (clock == clock_) return absl::OkStatus();
  clock_ = clock;
  return Write();
}

absl::Status LogMark::Write() {
  Place place{round_, clock_};
  place.checksum = ChecksumOf(place);
  char bytes[sizeof place];
  std::memcpy(bytes, &place, sizeof place);
  const uint64_t offset = ++writes_ % kPlaces * kPlaceBytes;
  return ToStatus(file_->Write(offset, {bytes, sizeof bytes}), "write to", path_);
}

std::optional<std::string> LogMark::ReadTrailer() const {
  std::string buffer(kMaxTrailerBytes, '\0');
  rocksdb::Slice read;
  MutexLock lock(mutex_);
  if (!file_->Read(kTrailerOffset, buffer.size(), &read, buffer.data()).ok()) return "";
  if (read.empty()) return std::nullopt;
  TrailerHeader header;
  if (read.size() < sizeof header) return "";
  std::memcpy(&header, read.data(), sizeof header);
  read.remove_prefix(sizeof header);
  if (header.size > read.size() || header.checksum != XXH3_64bits(read.data(), header.size)) return "";
  return std::string(read.data(), header.size);
}

absl::Status LogMark::WriteTrailer(const std::string& content) {
  const TrailerHeader header{content.size(), XXH3_64bits(content.data(), content.size())};
  const std::string bytes = std::string(reinterpret_cast<const char*>(&header), sizeof header) + content;
  MutexLock lock(mutex_);
  return ToStatus(file_->Write(kTrailerOffset, bytes), "write to", path_);
}

absl::Status LogMark::Sync() {
  uint64_t round = 0, clock = 0;
  {
    MutexLock lock(mutex_);
    if (round_ == synced_round_ && clock_ < synced_clock_ + kClockUnsynced) return absl::OkStatus();
    round = round_, clock = clock_;
  }
  const rocksdb::Status synced = file_->Sync();
  if (!synced.ok()) return ToStatus(synced, "sync", path_);
  MutexLock lock(mutex_);
  synced_round_ = round, synced_clock_ = clock;
  return absl::OkStatus();
}

}  // namespace troupe
