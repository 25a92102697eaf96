#include "kvstore/etcd/snapshot_stream.h"

#include "absl/strings/str_cat.h"
#include "kvstore/etcd/model/errors.h"
#include "kvstore/keyspace/limits.h"

namespace troupe::etcd {
namespace {

// For a page, its part of the file, and the most leases.
constexpr size_t kSnapshotMemoryBytes = 16 << 20;
// The backup jobs of many keyspaces tend to start together.
constexpr Duration kMaxWaitForOtherSnapshots = absl::Minutes(10);
constexpr Duration kSnapshotRetryPause = absl::Milliseconds(100);
constexpr size_t kSnapshotBlobBytes = 64 << 10;

absl::Status ExplainSnapshotFailure(const absl::Status& error) {
  if (error != kCompacted()) return error;
  return absl::AbortedError(absl::StrCat(
      kErrorPrefix, "the keyspace was compacted beyond the snapshot's revision; save it again, or compact less often"));
}

}  // namespace

void SnapshotStream::Start() {
  Executor& executor = node_.executor();
  memory_.Resize(kSnapshotMemoryBytes, executor, executor.Now() + kMaxWaitForOtherSnapshots)
      .Then(Resume(&SnapshotStream::OnMemory));
}

void SnapshotStream::OnMemory(const absl::Status& reserved) {
  reserved.ok() ? ReadPage() : sink_->Finish(kTooManyRequests());
}

void SnapshotStream::ReadPage() {
  page_deadline_ = node_.executor().Now() + kMaxTimeout;
  TryPage();
}

void SnapshotStream::TryPage() {
  const Duration timeout = page_deadline_ - node_.executor().Now();
  node_.leader().ReadSnapshot(keyspace_, query_, timeout).Then(Resume(&SnapshotStream::OnPage));
}

// A client cannot resume a snapshot, so the node retries.
void SnapshotStream::OnFailure(const absl::Status& error) {
  if (writer_.has_value() && error == kKeyspaceClosed()) return sink_->Finish(kKeyspaceReplaced());
  const Instant retry = node_.executor().Now() + kSnapshotRetryPause;
  if (!IsTransientReadError(error) || retry >= page_deadline_) return sink_->Finish(ExplainSnapshotFailure(error));
  node_.executor().RunAt(retry, Resume(&SnapshotStream::TryPage));
}

void SnapshotStream::OnPage(absl::StatusOr<EtcdSnapshotPage> page) {
  if (!page.ok()) return OnFailure(page.status());
  // Encoding and hashing would hold up the actor or the link that brought the page.
  const auto take = Resume(writer_.has_value() ? &SnapshotStream::TakeKeys : &SnapshotStream::TakeHead);
  if (!node_.executor().RunBlocking([take, page = *std::move(page)] { take(page); })) OnFailure(kTooManyRequests());
}

void SnapshotStream::TakeHead(const EtcdSnapshotPage& page) {
  header_ = node_.Header(page.head(), page.term());
  query_.set_revision(page.head().revision());
  query_.set_incarnation(page.head().incarnation());
  for (const internal::v1::EtcdLease& lease : page.leases()) leases_.emplace(lease.id(), lease.ttl_seconds());
  BeginPass();
}

void SnapshotStream::BeginPass() {
  writer_.emplace(layout_.value_or(bolt::Layout()));
  ReadPage();
}

void SnapshotStream::TakeKeys(const EtcdSnapshotPage& page) {
  for (const etcdserverpb::KeyValue& change : page.kvs()) writer_->Add(change);
  if (page.has_next()) {
    *query_.mutable_from() = page.next();
  } else {
    query_.clear_from();
    const bolt::Layout layout = writer_->Finish(query_.revision(), leases_);
    if (!layout_.has_value()) {
      layout_ = layout;
      remaining_bytes_ = layout.pages * layout.page_bytes;
      return BeginPass();
    }
    if (layout != *layout_) return sink_->Finish(absl::InternalError("two reads of one revision gave different keys"));
  }
  output_ = writer_->TakeOutput();
  output_sent_ = 0;
  layout_.has_value() ? SendNext() : ReportMeasured(output_.size());
}

// This also keeps proxies from closing the stream. The size is never 0, which some clients take for the end.
void SnapshotStream::ReportMeasured(size_t bytes) {
  remaining_bytes_ += bytes;
  Send("");
  sink_->WhenRead(Resume(&SnapshotStream::ReadPage));
}

void SnapshotStream::SendNext() {
  if (std::string blob = output_.substr(output_sent_, kSnapshotBlobBytes); !blob.empty()) {
    output_sent_ += blob.size();
    remaining_bytes_ -= blob.size();
    Send(std::move(blob));
    return sink_->WhenRead(Resume(&SnapshotStream::SendNext));
  }
  if (query_.has_from()) return ReadPage();
  Send(writer_->TakeChecksum());
  sink_->Finish(absl::OkStatus());
}

void SnapshotStream::Send(std::string blob) {
  using enum SnapshotProgress::Phase;
  const uint64_t total = layout_.has_value() ? layout_->pages * layout_->page_bytes : remaining_bytes_;
  running_->Update(id_, {keyspace_, layout_.has_value() ? kSending : kMeasuring, total, total - remaining_bytes_},
                   node_.executor().Now());
  etcdserverpb::SnapshotResponse response;
  *response.mutable_header() = header_;
  response.set_remaining_bytes(remaining_bytes_);
  response.set_blob(std::move(blob));
  sink_->Send(response.SerializeAsString());
}

}  // namespace troupe::etcd
