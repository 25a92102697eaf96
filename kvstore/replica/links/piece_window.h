// The pieces of an incoming snapshot that are announced, requested or waiting to be written (snapshots.h).
//
// The sender's announcements limit their bytes. This class limits their number to what the link carries in about a
// second, since on a slow link the pieces of one transfer would hold up those of the others until they time out.
#ifndef TROUPE_KVSTORE_REPLICA_LINKS_PIECE_WINDOW_H_
#define TROUPE_KVSTORE_REPLICA_LINKS_PIECE_WINDOW_H_

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actor/base/time.h"
#include "troupe/internal/v1/raft.pb.h"

namespace troupe {

class PieceWindow {
 public:
  using Frame = internal::v1::SnapshotFrame;

  PieceWindow() { slots_.try_emplace(""); }

  // The places of the pieces to request now, ascending.
  std::vector<std::string> TakeRequests(Instant now);
  // Returns false if the piece is a duplicate, or is not expected.
  bool Add(Frame piece, Instant now);
  // The next piece in order, if it has arrived. Only now may those that it announces be requested, so a slow disk
  // slows down the sender.
  std::optional<Frame> TakeNext();
  // What has not arrived will be requested again.
  void OnTimeout();

 private:
  struct Slot {
    std::optional<Instant> requested;
    std::optional<Frame> piece;
  };

  std::map<std::string, Slot> slots_;  // by place
  size_t size_ = 1;                    // so many of the first slots may be requested
};

}  // namespace troupe

#endif  // TROUPE_KVSTORE_REPLICA_LINKS_PIECE_WINDOW_H_
