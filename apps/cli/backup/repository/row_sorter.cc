#include "apps/cli/backup/repository/row_sorter.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/status/statusor.h"

namespace troupe {
namespace {

// Each run that is being merged takes this much memory, or that of its current row.
constexpr size_t kRunPieceBytes = 256 << 10;
constexpr size_t kRunsPerMerge = 32;

// In memory and in a run, the key and the value follow this.
struct SortedRowHeader {
  uint64_t version;
  uint64_t ttl_ms;
  uint32_t kind;
  uint32_t key_bytes;
  uint64_t value_bytes;

  static SortedRowHeader At(const char* bytes) {
    SortedRowHeader header;
    std::memcpy(&header, bytes, sizeof(header));
    return header;
  }
  size_t row_bytes() const { return sizeof(*this) + key_bytes + value_bytes; }
};

void AppendSortedRow(const RowSorter::Row& row, std::string& to) {
  const SortedRowHeader header{row.version, row.ttl_ms, row.kind, static_cast<uint32_t>(row.key.size()),
                               row.value.size()};
  to.append(reinterpret_cast<const char*>(&header), sizeof(header)).append(row.key).append(row.value);
}

RowSorter::Row SortedRowAt(const char* bytes) {
  const SortedRowHeader header = SortedRowHeader::At(bytes);
  const char* const key = bytes + sizeof(header);
  return {header.kind,
          {key, header.key_bytes},
          {key + header.key_bytes, header.value_bytes},
          header.version,
          header.ttl_ms};
}

int CompareRows(const RowSorter::Row& a, const RowSorter::Row& b) {
  if (a.kind != b.kind) return a.kind < b.kind ? -1 : 1;
  return a.key.compare(b.key);
}

class RunCursor {
 public:
  explicit RunCursor(const LocalFile& file) : file_(file) {}

  bool done() const { return done_; }
  const RowSorter::Row& row() const { return row_; }

  absl::Status Next() {
    done_ = position_ == buffer_.size() && offset_ == file_.size();
    if (done_) return absl::OkStatus();
    if (absl::Status filled = Fill(sizeof(SortedRowHeader)); !filled.ok()) return filled;
    const size_t bytes = SortedRowHeader::At(&buffer_[position_]).row_bytes();
    if (absl::Status filled = Fill(bytes); !filled.ok()) return filled;
    row_ = SortedRowAt(&buffer_[position_]);
    position_ += bytes;
    return absl::OkStatus();
  }

 private:
  // Reads on until the buffer has so many bytes from `position_` on.
  absl::Status Fill(size_t bytes) {
    if (buffer_.size() - position_ >= bytes) return absl::OkStatus();
    buffer_.erase(0, std::exchange(position_, 0));
    const FileExtent more{offset_,
                          std::min<uint64_t>(std::max(bytes, kRunPieceBytes) - buffer_.size(), file_.size() - offset_)};
    offset_ += more.bytes;
    return file_.Read(more, AppendingTo(buffer_));
  }

  const LocalFile& file_;
  uint64_t offset_ = 0;  // in the file, where the buffer ends
  std::string buffer_;
  size_t position_ = 0;  // in the buffer, where the next row begins
  RowSorter::Row row_;
  bool done_ = false;
};

}  // namespace

absl::Status RowSorter::Add(const Row& row) {
  if (buffer_.size() + sizeof(SortedRowHeader) + row.key.size() + row.value.size() > max_memory_bytes_) {
    if (absl::Status spilled = Spill(); !spilled.ok()) return spilled;
  }
  // Otherwise the buffer would have its old and its new size at once while it grows.
  buffer_.reserve(max_memory_bytes_);
  offsets_.push_back(static_cast<uint32_t>(buffer_.size()));
  AppendSortedRow(row, buffer_);
  return absl::OkStatus();
}

absl::Status RowSorter::Finish() {
  absl::Status spilled = Spill();
  std::string().swap(buffer_);
  offsets_.shrink_to_fit();
  return spilled;
}

absl::Status RowSorter::Spill() {
  if (offsets_.empty()) return absl::OkStatus();
  const auto compare = [rows = buffer_.data()](uint32_t a, uint32_t b) {
    return CompareRows(SortedRowAt(rows + a), SortedRowAt(rows + b));
  };
  std::stable_sort(offsets_.begin(), offsets_.end(), [&](uint32_t a, uint32_t b) { return compare(a, b) < 0; });
  absl::Status status = AddRun(/*merges=*/0, [&](const RowSink& sink) {
    for (size_t i = 0; i < offsets_.size(); ++i) {
      if (i > 0 && compare(offsets_[i - 1], offsets_[i]) == 0) continue;
      if (absl::Status taken = sink(SortedRowAt(&buffer_[offsets_[i]])); !taken.ok()) return taken;
    }
    return absl::OkStatus();
  });
  buffer_.clear();
  offsets_.clear();
  // Only runs of the same size are merged, so that each row is written again just a few times.
  while (status.ok() && runs_.size() >= kRunsPerMerge &&
         runs_[runs_.size() - kRunsPerMerge].merges == runs_.back().merges) {
    const auto first = runs_.end() - kRunsPerMerge;
    const std::vector<Run> merged(std::make_move_iterator(first), std::make_move_iterator(runs_.end()));
    runs_.erase(first, runs_.end());
    status = AddRun(merged.back().merges + 1, [&](const RowSink& sink) { return Merge(merged, sink); });
  }
  return status;
}

absl::Status RowSorter::AddRun(int merges, const std::function<absl::Status(const RowSink&)>& rows) {
  absl::StatusOr<LocalFile> file = LocalFile::CreateInTmpdir();
  if (!file.ok()) return file.status();
  std::string piece;
  absl::Status written = rows([&](const Row& row) {
    AppendSortedRow(row, piece);
    if (piece.size() < kRunPieceBytes) return absl::OkStatus();
    absl::Status appended = file->Append(piece);
    piece.clear();
    return appended;
  });
  if (written.ok()) written = file->Append(piece);
  if (written.ok()) runs_.push_back({*std::move(file), merges});
  return written;
}

absl::Status RowSorter::Merge(std::span<const Run> runs, const RowSink& sink) {
  std::vector<RunCursor> cursors;
  cursors.reserve(runs.size());
  // Its front is the cursor with the least row, and among equal rows that of the earliest run.
  std::vector<RunCursor*> heap;
  const auto is_later = [](const RunCursor* a, const RunCursor* b) {
    const int order = CompareRows(a->row(), b->row());
    return order == 0 ? a > b : order > 0;
  };
  const auto advance = [&](RunCursor& cursor) {
    absl::Status read = cursor.Next();
    if (!read.ok() || cursor.done()) return read;
    heap.push_back(&cursor);
    std::push_heap(heap.begin(), heap.end(), is_later);
    return read;
  };
  absl::Status status;
  for (const Run& run : runs) status.Update(advance(cursors.emplace_back(run.file)));
  uint32_t last_kind = UINT32_MAX;
  std::string last_key;
  while (status.ok() && !heap.empty()) {
    std::pop_heap(heap.begin(), heap.end(), is_later);
    RunCursor& least = *heap.back();
    heap.pop_back();
    if (const Row& row = least.row(); row.kind != last_kind || row.key != last_key) {
      last_kind = row.kind;
      last_key = row.key;
      status = sink(row);
    }
    if (status.ok()) status = advance(least);
  }
  return status;
}

}  // namespace troupe
