#include "kvstore/storage/write_buffer.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

namespace troupe {
namespace {

using WriteOrder = std::pair<SystemKind, std::string_view>;

WriteOrder OrderOf(const KeyWrite& write) { return {write.kind, write.key}; }

size_t BufferedBytes(const StateChange& change) {
  size_t bytes = 0;
  for (const KeyWrite& write : change.writes) {
    bytes += sizeof(write) + write.key.size() + (write.value.has_value() ? write.value->size() : 0);
  }
  for (const AnswersRow& answers : change.answers) bytes += answers.row.size();
  return bytes;
}

}  // namespace

bool WriteBuffer::Accepts(const StateChange& change) {
  const bool deletes_rows = change.replaces.has_value() || !change.drop_system_rows_before.empty() ||
                            change.drop_answers != raft::LogIndex() || !change.drop_expiries.empty();
  const auto changes_expiries = [](const KeyWrite& write) { return write.expires != 0 || write.former_expires != 0; };
  return change.deferrable && change.applied.has_value() && !change.layout.has_value() && !deletes_rows &&
         std::ranges::none_of(change.writes, changes_expiries) && BufferedBytes(change) <= kMaxBytes / 4;
}

bool WriteBuffer::HasSpaceFor(const StateChange& change) const { return bytes_ + BufferedBytes(change) <= kMaxBytes; }

void WriteBuffer::Add(const StateChange& change) {
  std::vector<KeyWrite>& writes = merged_.writes;
  for (const KeyWrite& write : change.writes) {
    const auto position = std::ranges::lower_bound(writes, OrderOf(write), {}, OrderOf);
    if (position != writes.end() && OrderOf(*position) == OrderOf(write)) {
      *position = write;
    } else {
      writes.insert(position, write);
    }
  }
  for (const AnswersRow& answers : change.answers) {
    merged_.answers.resize(1);
    merged_.answers.front().index = answers.index;
    merged_.answers.front().row += answers.row;
  }
  merged_.applied = change.applied;
  bytes_ += BufferedBytes(change);
}

const KeyWrite* WriteBuffer::Find(const RowKey& key) const {
  const WriteOrder wanted(key.kind, key.key);
  const auto found = std::ranges::lower_bound(merged_.writes, wanted, {}, OrderOf);
  return found != merged_.writes.end() && OrderOf(*found) == wanted ? &*found : nullptr;
}

}  // namespace troupe
