#include "durable/messaging/message_index.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <string>
#include <utility>

namespace troupe {
namespace {

namespace protobuf_io = google::protobuf::io;

constexpr size_t kIndexRowBytes = 512;
// For one turn. A row has up to 256 entries.
constexpr uint64_t kMaxIndexRowsTaken = 32;
constexpr uint64_t kMaxIndexRowsDeleted = 2 * kMaxIndexRowsTaken;

uint64_t ZigZagOf(int64_t number) { return static_cast<uint64_t>(number) << 1 ^ static_cast<uint64_t>(number >> 63); }
int64_t FromZigZag(uint64_t code) { return static_cast<int64_t>(code >> 1) ^ -static_cast<int64_t>(code & 1); }

}  // namespace

std::vector<uint64_t> MessageIndex::SizesOf(const std::string& entries) {
  protobuf_io::CodedInputStream input(reinterpret_cast<const uint8_t*>(entries.data()),
                                      static_cast<int>(entries.size()));
  std::vector<uint64_t> sizes;
  uint64_t size = 0, time_step = 0;
  while (input.ReadVarint64(&size) && input.ReadVarint64(&time_step)) sizes.push_back(size);
  return sizes;
}

void MessageIndex::Push(const Entry& entry) {
  std::array<uint8_t, 20> buffer{};
  uint8_t* end = protobuf_io::CodedOutputStream::WriteVarint64ToArray(entry.bytes, buffer.data());
  end = protobuf_io::CodedOutputStream::WriteVarint64ToArray(ZigZagOf(entry.time_ms - stored_.newest_ms()), end);
  stored_.mutable_newest()->append(buffer.data(), end);
  stored_.set_newest_ms(entry.time_ms);
  stored_.set_end(stored_.end() + 1);
  stored_.set_bytes(stored_.bytes() + entry.bytes);
  if (stored_.newest().size() < kIndexRowBytes) return;
  rows_.Put(stored_.end_row(), std::exchange(*stored_.mutable_newest(), {}));
  stored_.set_end_row(stored_.end_row() + 1);
}

bool MessageIndex::Refill() {
  if (stored_.begin_row() == stored_.end_row()) {
    stored_.mutable_oldest()->swap(*stored_.mutable_newest());
    return true;
  }
  if (rows_taken_ == kMaxIndexRowsTaken) return false;
  stored_.set_oldest(rows_.Get(stored_.begin_row()));
  if (rows_.lacking()) {
    // Spares the next turns a wait of their own, and this one many.
    const uint64_t ahead = std::min(stored_.end_row() - stored_.begin_row(), 4 * (rows_taken_ + 1));
    for (uint64_t i = 1; i < ahead; ++i) rows_.Get(stored_.begin_row() + i);
    return false;
  }
  ++rows_taken_;
  stored_.set_begin_row(stored_.begin_row() + 1);
  return true;
}

std::optional<MessageIndex::Entry> MessageIndex::Front() {
  if (begin() == end() || (stored_.oldest().empty() && !Refill())) return std::nullopt;
  const std::string& oldest = stored_.oldest();
  protobuf_io::CodedInputStream input(reinterpret_cast<const uint8_t*>(oldest.data()), static_cast<int>(oldest.size()));
  uint64_t step = 0;
  if (!input.ReadVarint64(&front_.bytes) || !input.ReadVarint64(&step)) {
    Restart(begin());
    return std::nullopt;
  }
  front_.time_ms = stored_.popped_ms() + FromZigZag(step);
  front_length_ = static_cast<size_t>(input.CurrentPosition());
  return front_;
}

void MessageIndex::Pop() {
  stored_.mutable_oldest()->erase(0, front_length_);
  stored_.set_popped_ms(front_.time_ms);
  stored_.set_begin(begin() + 1);
  stored_.set_bytes(bytes() - front_.bytes);
}

void MessageIndex::Restart(uint64_t next) {
  stored_.set_begin(next);
  stored_.set_end(next);
  stored_.clear_bytes();
  stored_.clear_oldest();
  stored_.clear_newest();
  stored_.set_popped_ms(stored_.newest_ms());
  stored_.set_begin_row(stored_.end_row());
}

bool MessageIndex::DeleteSpentRows() {
  const uint64_t end_row = std::min(stored_.begin_row(), stored_.spent_row() + kMaxIndexRowsDeleted);
  for (uint64_t row = stored_.spent_row(); row < end_row; ++row) rows_.Put(row, "");
  stored_.set_spent_row(end_row);
  return end_row < stored_.begin_row();
}

}  // namespace troupe
