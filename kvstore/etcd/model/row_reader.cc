#include "kvstore/etcd/model/row_reader.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kvstore/keyspace/slots.h"
#include "kvstore/storage/rows.h"

namespace troupe::etcd {
namespace {

bool IsSingleKey(const KeyBounds& bounds) {
  return bounds.end.size() == bounds.begin.size() + 1 && bounds.end.back() == '\0' &&
         bounds.end.starts_with(bounds.begin);
}

// The newest write of the first row from `from` on, or null.
const RowWrites::value_type* FirstWrite(const std::vector<const RowWrites*>& overlays, const std::string& from) {
  const RowWrites::value_type* first = nullptr;
  for (const RowWrites* overlay : overlays) {
    const auto found = overlay->lower_bound(from);
    if (found != overlay->end() && (first == nullptr || found->first < first->first)) first = &*found;
  }
  return first;
}

}  // namespace

RowReader::RowReader(const RowSource& source, std::vector<const RowWrites*> overlays)
    : source_(source), keys_(source.keyspace), overlays_(std::move(overlays)) {}

bool RowReader::Expect(bool well_formed) {
  if (!well_formed)
    status_.Update(
        absl::InternalError(absl::StrCat("a row of keyspace ", source_.keyspace, " is missing or malformed")));
  return well_formed;
}

bool RowReader::MayBlock() {
  if (source_.from == StateStore::ReadFrom::kMemory) status_.Update(absl::UnavailableError("the read needs the disk"));
  return status_.ok();
}

std::optional<Record> RowReader::ReadStored(const std::string& row_key) {
  if (!status_.ok()) return std::nullopt;
  std::vector<RowKey> keys;
  keys.emplace_back(row_key, SystemKind::kEtcd);
  // A read from the disk also takes a snapshot and reads the applied point, which costs more than this attempt.
  absl::StatusOr<StateReading> read = source_.store->Read(source_.state, keys, StateStore::ReadFrom::kMemory);
  if (absl::IsUnavailable(read.status()) && MayBlock()) read = source_.store->Read(source_.state, keys, source_.from);
  status_.Update(read.status());
  return read.ok() ? std::move(read->records.front()) : std::nullopt;
}

bool RowReader::OpenView() {
  if (!MayBlock() || view_ != nullptr) return status_.ok();
  // A view from OpenViews reuses its iterator, but only OpenView waits for a stalled store.
  if (auto views = source_.store->OpenViews({source_.state}); views.ok()) {
    view_ = std::move(views->front());
  } else if (auto view = source_.store->OpenView(source_.state); view.ok()) {
    view_ = *std::move(view);
  } else {
    status_ = view.status();
  }
  return status_.ok();
}

std::optional<std::string> RowReader::Get(const std::string& row_key) {
  std::optional<std::string> value;
  const auto overlay = std::ranges::find_if(overlays_, [&](const RowWrites* rows) { return rows->contains(row_key); });
  if (overlay != overlays_.end()) {
    value = (*overlay)->at(row_key);
  } else if (std::optional<Record> record = ReadStored(row_key)) {
    value = std::move(record->value);
  }
  ++rows_read_;
  bytes_read_ += row_key.size() + (value.has_value() ? value->size() : 0);
  return value;
}

void RowReader::Visit(const std::string& prefix, const KeyBounds& bounds, RowVisitor visit) {
  const std::string from = prefix + bounds.begin;
  const std::string end = bounds.end.empty() ? EndOfPrefix(prefix) : prefix + bounds.end;
  if (from >= end || !OpenView()) return;
  const auto emit = [&](std::string_view row_key, std::string_view value) {
    ++rows_read_;
    bytes_read_ += row_key.size() + value.size();
    return status_.ok() && visit(row_key.substr(prefix.size()), value);
  };
  const RowWrites::value_type* write = FirstWrite(overlays_, from);
  const auto emit_writes_before = [&](std::string_view row_key) {
    for (; write != nullptr && write->first < row_key; write = FirstWrite(overlays_, write->first + '\0')) {
      if (write->second.has_value() && !emit(write->first, *write->second)) return false;
    }
    return true;
  };
  bool go_on = true;
  const auto emit_stored = [&](std::string_view row_key, std::string_view value) {
    go_on = emit_writes_before(row_key);
    const bool overwritten = write != nullptr && write->first == row_key;
    if (go_on && !overwritten) go_on = emit(row_key, value);
    return go_on;
  };
  status_.Update(view_->VisitSystemRows(SystemKind::kEtcd, from, end, emit_stored));
  if (go_on) emit_writes_before(end);
}

std::optional<EtcdHead> RowReader::Head(uint64_t* row_version) {
  const std::optional<Record> row = ReadStored(keys_.Head());
  if (row_version != nullptr) *row_version = row.has_value() ? row->version : 0;
  if (EtcdHead head; row.has_value() && Expect(head.ParseFromString(row->value))) return head;
  if (!MayBlock()) return std::nullopt;
  const absl::StatusOr<std::optional<AppliedPoint>> applied = source_.store->Applied(source_.state);
  status_ = applied.ok() && !applied->has_value() ? absl::UnavailableError("the state was dropped") : applied.status();
  return std::nullopt;
}

KeyMetadata RowReader::Metadata(const std::string& row_key) {
  const std::optional<std::string> row = Get(row_key);
  const std::optional<LatestRow> metadata = row.has_value() ? DecodeLatest(*row) : LatestRow();
  return Expect(metadata.has_value()) ? *metadata : LatestRow();
}

std::optional<EventRow> RowReader::Event(Position position, std::string& buffer) {
  std::optional<std::string> row = Get(keys_.Event(position));
  if (!row.has_value()) return std::nullopt;
  buffer = *std::move(row);
  const std::optional<EventRow> event = DecodeEvent(buffer);
  return Expect(event.has_value() && event->metadata.position == position) ? event : std::nullopt;
}

KeyMetadata RowReader::MetadataBefore(std::string_view key, const KeyMetadata& latest, Position before) {
  if (latest.position < before) return latest;
  if (view_ == nullptr) {
    // One step back, as for a write's previous value, is cheaper than opening a view.
    std::string buffer;
    const std::optional<EventRow> event = Event(latest.position, buffer);
    if (event.has_value() && event->previous < before) return Metadata(keys_.Older(key, event->previous));
  }
  if (!OpenView()) return {};
  ScanRange range{keys_.Older(key, {}), keys_.Older(key, before), /*reverse=*/true};
  const absl::StatusOr<ScanResult> older =
      view_->Scan({0, kSlots - 1}, {.max_entries = 1, .kind = SystemKind::kEtcd, .range = std::move(range)});
  status_.Update(older.status());
  if (!older.ok() || older->entries.empty()) return {};
  const std::optional<KeyMetadata> metadata = DecodeMetadata(older->entries.front().record.value);
  return Expect(metadata.has_value()) ? *metadata : KeyMetadata();
}

std::string RowReader::Value(const KeyMetadata& metadata) {
  if (metadata.value_bytes == 0) return {};
  std::string buffer;
  const std::optional<EventRow> event = Event(metadata.position, buffer);
  return Expect(event.has_value()) ? std::string(event->value) : std::string();
}

std::optional<LeaseRecord> RowReader::Lease(int64_t lease) {
  const std::optional<std::string> row = Get(keys_.Lease(lease));
  if (!row.has_value()) return std::nullopt;
  const std::optional<LeaseRecord> record = DecodeLeaseRecord(*row);
  Expect(record.has_value());
  return record;
}

std::map<int64_t, LeaseRecord> RowReader::Leases() {
  std::map<int64_t, LeaseRecord> leases;
  Visit(keys_.Prefix(RowKeys::kLease), {}, [&](std::string_view id, std::string_view row) {
    const std::optional<LeaseRecord> record = DecodeLeaseRecord(row);
    if (Expect(record.has_value() && id.size() == 8)) leases[static_cast<int64_t>(ReadBigEndian(id))] = *record;
    return true;
  });
  return leases;
}

void RowReader::VisitKeys(const KeyBounds& bounds, KeyVisitor visit) {
  const std::string prefix = keys_.Prefix(RowKeys::kLatest);
  const auto decode = [&](std::string_view key, std::string_view row) {
    const std::optional<LatestRow> latest = DecodeLatest(row);
    if (!Expect(latest.has_value())) return false;
    if (latest->live()) ++visited_.live;
    if (!latest->live()) visited_.tombstone_bytes += prefix.size() + key.size() + row.size();
    return visit(key, *latest);
  };
  if (!IsSingleKey(bounds)) return Visit(prefix, bounds, decode);
  if (const std::optional<std::string> row = Get(keys_.Latest(bounds.begin))) decode(bounds.begin, *row);
}

void RowReader::VisitLiveKeys(const KeyBounds& bounds, KeyVisitor visit) {
  if (tombstone_runs_.empty()) return (void)ScanLiveKeys(bounds, visit);
  for (KeyBounds rest = bounds; rest.EndsAfter(rest.begin);) {
    const auto run = tombstone_runs_.upper_bound(rest.begin);
    if (run == tombstone_runs_.end() || !rest.EndsAfter(run->second)) return (void)ScanLiveKeys(rest, visit);
    const auto& [end, first] = *run;
    if (rest.begin < first && !ScanLiveKeys({rest.begin, first}, visit)) return;
    if (!VisitRevivedKeys({std::max(rest.begin, first), rest.EndsAfter(end) ? end : rest.end}, visit)) return;
    rest.begin = end;
  }
}

bool RowReader::ScanLiveKeys(const KeyBounds& bounds, KeyVisitor visit) {
  constexpr size_t kShortestRun = 64;  // fewer are read faster than skipped
  std::string first, last;
  size_t tombstones = 0;
  const auto end_run = [&] {
    if (std::exchange(tombstones, 0) >= kShortestRun) tombstone_runs_[last + '\0'] = first;
  };
  bool go_on = true;
  VisitKeys(bounds, [&](std::string_view key, const LatestRow& latest) {
    if (latest.live()) {
      end_run();
      go_on = visit(key, latest);
    } else {
      (tombstones++ == 0 ? first : last) = key;
    }
    return go_on;
  });
  end_run();
  return go_on;
}

bool RowReader::VisitRevivedKeys(const KeyBounds& bounds, KeyVisitor visit) {
  if (overlays_.empty()) return true;
  const RowWrites& writes = *overlays_.front();  // no other changes while a reader lives
  const std::string prefix = keys_.Prefix(RowKeys::kLatest), end = prefix + bounds.end;
  for (auto write = writes.lower_bound(prefix + bounds.begin); write != writes.end() && write->first < end; ++write) {
    const std::string key = write->first.substr(prefix.size());
    if (!ScanLiveKeys({key, key + '\0'}, visit)) return false;
  }
  return true;
}

void RowReader::VisitEvents(Position from, Position to, absl::FunctionRef<bool(const EventRow&)> visit) {
  Visit("", {keys_.Event(from), keys_.Event(to)}, [&](std::string_view, std::string_view row) {
    const std::optional<EventRow> event = DecodeEvent(row);
    return Expect(event.has_value()) && visit(*event);
  });
}

}  // namespace troupe::etcd
