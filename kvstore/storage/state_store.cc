#include "kvstore/storage/state_store.h"

#include "kvstore/keyspace/content_hash.h"
#include "kvstore/keyspace/slots.h"

namespace troupe {
namespace {

constexpr char kSystemRows = 's';

// The smallest key after another one is that key and a zero byte.
std::string PlaceAfter(std::string place, std::string_view key) {
  if (!key.empty()) place.append(key).push_back('\0');
  return place;
}

}  // namespace

std::string OrderedPlace(std::string_view after_key) { return PlaceAfter({kOrderedPlaces}, after_key); }

std::string PlaceOf(int bucket, std::string_view after_key) {
  return PlaceAfter(kBucketPlaces + BucketBytes(bucket), after_key);
}

std::string SystemPlace() { return {kSystemRows}; }

std::string SystemPlaceAfter(SystemKind kind, std::string_view key) {
  std::string place = {kSystemRows, static_cast<char>(kind)};
  place.append(key).push_back('\0');
  return place;
}

std::string PlaceOfRow(const RowLayout& layout, SystemKind kind, const std::string& key) {
  if (kind != SystemKind::kNone) return SystemPlace() + static_cast<char>(kind) + key;
  return (layout.IsOrdered(key) ? OrderedPlace() : PlaceOf(SlotOf(key) / kSlotsPerBucket)) + key;
}

uint64_t HashOfPiece(const StateView::Piece& piece) {
  ContentHash hash;
  hash.Add(piece.next, "", piece.ordered_records, /*ends=*/false);
  for (const KeyRecord& row : piece.records) {
    hash.Add(row.key, row.record.value, row.record.version, /*ends=*/false);
    hash.Add(std::string(1, static_cast<char>(row.kind)), "", row.record.expires, /*ends=*/false);
  }
  return hash.hash;
}

absl::Status StateView::VisitSystemRows(SystemKind kind, const std::string& from, const std::string& to,
                                        SystemRowVisitor visit) {
  ScanRequest request{.max_entries = 128, .max_bytes = 256 << 10, .kind = kind, .range = {from, to}};
  while (true) {
    const absl::StatusOr<ScanResult> rows = Scan({0, kSlots - 1}, request);
    if (!rows.ok()) return rows.status();
    for (const KeyRecord& row : rows->entries) {
      if (!visit(row.key, row.record.value)) return absl::OkStatus();
    }
    if (!rows->more) return absl::OkStatus();
    request.range.from = rows->entries.back().key + '\0';
  }
}

absl::StatusOr<std::vector<std::unique_ptr<StateView>>> StateStore::OpenViews(const std::vector<StateId>& states) {
  std::vector<std::unique_ptr<StateView>> views;
  for (const StateId state : states) {
    absl::StatusOr<std::unique_ptr<StateView>> view = OpenView(state);
    if (!view.ok()) return view.status();
    views.push_back(*std::move(view));
  }
  return views;
}

absl::StatusOr<std::vector<KeyRecord>> StateStore::ReadTxnRows(StateId state) {
  const absl::StatusOr<std::unique_ptr<StateView>> view = OpenView(state);
  if (!view.ok()) return view.status();
  absl::StatusOr<ScanResult> rows =
      (*view)->Scan({0, kSlots - 1}, {.max_entries = SIZE_MAX, .max_bytes = SIZE_MAX, .kind = SystemKind::kTxn});
  if (!rows.ok()) return rows.status();
  return std::move(rows->entries);
}

}  // namespace troupe
