#include "kvstore/replica/split/divide_state.h"

#include <optional>

#include "absl/functional/function_ref.h"
#include "kvstore/replica/commands/answered_requests.h"
#include "kvstore/split/state_divider.h"

namespace troupe {
namespace {

// A store that is behind with its flushes refuses writes.
absl::Status RetryAfterFlush(StateStore& store, absl::FunctionRef<absl::Status()> write) {
  constexpr int kMaxRetries = 10;
  absl::Status written = write();
  for (int retry = 0; retry < kMaxRetries && absl::IsUnavailable(written); ++retry) {
    written = store.Flush();
    if (written.ok()) written = write();
  }
  return written;
}

}  // namespace

absl::StatusOr<AppliedPoint> DivideState(StateStore& from, StateId parent, StateStore& to,
                                         const std::vector<split::ChildState>& children) {
  constexpr size_t kPieceBytes = 1 << 20;
  const absl::StatusOr<std::optional<AppliedPoint>> found = from.Applied(parent);
  if (!found.ok()) return found.status();
  if (!found->has_value() || (**found).partial_requests > 0) {
    return absl::FailedPreconditionError("the state to divide is empty, or ends in the middle of an entry");
  }
  const AppliedPoint& applied = **found;
  const absl::StatusOr<std::vector<AnswersRow>> rows = from.Answers(parent);
  if (!rows.ok()) return rows.status();
  const absl::StatusOr<AnsweredRequests> answered = AnsweredRequests::Restore(*rows, applied);
  if (!answered.ok()) return answered.status();

  split::StateDivider divider(from, parent, applied.revision, to, children);
  absl::Status status;
  for (bool last = false; status.ok() && !last;) {
    status = RetryAfterFlush(to, [&] {
      const absl::StatusOr<split::CopiedPiece> piece = divider.CopyPiece(kPieceBytes);
      last = piece.ok() && piece->last;
      return piece.status();
    });
  }
  if (status.ok())
    status = RetryAfterFlush(to, [&] { return divider.Finish(applied, answered->Export(applied.clock)); });
  if (!status.ok()) return status;
  return split::Inheritance(children.front()).FirstPoint(applied);
}

}  // namespace troupe
