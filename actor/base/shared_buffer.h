// SharedBuffer: immutable bytes that the actors of one process share, for payloads too large to copy.
//
//   struct Index { troupe::SharedBuffer text; };
//
//   absl::StatusOr<troupe::SharedBuffer> file = troupe::SharedBuffer::MapFile("corpus.txt");
//   if (!file.ok()) return file.status();
//   for (const troupe::Address<Indexer>& indexer : indexers) indexer.Tell(Index{*file});
//
// A copy or a slice takes constant time, and refers to the same bytes. Unlike those of an absl::Cord, they are always
// contiguous, so a parser can read them in place.
//
//   Threads:  as for std::shared_ptr<const T>: any number of threads may read, copy and slice a buffer.
//   Lifetime: the last copy or slice frees the whole storage, on the thread that destroys it. Until then, data(),
//             view() and bytes() stay valid. To keep a few bytes of a large buffer, copy them into a string.
#ifndef TROUPE_ACTOR_BASE_SHARED_BUFFER_H_
#define TROUPE_ACTOR_BASE_SHARED_BUFFER_H_

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

namespace troupe {

class SharedBuffer {
 public:
  static constexpr size_t kDefaultMaxFileBytes = size_t{1} << 40;

  SharedBuffer() = default;
  // Takes over the string's memory, if the caller moves it.
  explicit SharedBuffer(std::string bytes);
  // Shares memory that `owner` keeps alive, such as a vector's. Nobody may change it afterwards.
  SharedBuffer(std::shared_ptr<const void> owner, std::span<const std::byte> bytes)
      : owner_(std::move(owner)), view_(reinterpret_cast<const char*>(bytes.data()), bytes.size()) {}

  // Maps a regular file read-only, and keeps no descriptor open. An error names the path and the cause:
  //   kNotFound, kPermissionDenied  the file is missing or unreadable
  //   kInvalidArgument              the path is a directory, FIFO, socket or device; a FIFO does not block the call
  //   kFailedPrecondition           the file system cannot map it, as in /proc and /sys
  //   kOutOfRange                   it is larger than `max_bytes`
  //   kResourceExhausted            the process is out of address space, mappings or descriptors
  //
  // Deleting the file, renaming another over it, or appending to it does not change the buffer. Writing in place does,
  // and after a truncation or a disk error, reading the lost pages ends the process with SIGBUS. Read a file into a
  // string if others may do that to it.
  //
  // On Windows, the path is UTF-8, and the file cannot be truncated while it is mapped.
  //
  // This call, and the first read of each page, may wait for the disk. An actor uses Context::RunBlocking for both,
  // unless the file is cached.
  static absl::StatusOr<SharedBuffer> MapFile(const std::string& path, size_t max_bytes = kDefaultMaxFileBytes);

  SharedBuffer(const SharedBuffer&) = default;
  // Leaves `other` empty.
  SharedBuffer(SharedBuffer&& other) noexcept
      : owner_(std::move(other.owner_)), view_(std::exchange(other.view_, {})) {}
  SharedBuffer& operator=(SharedBuffer other) noexcept {
    owner_.swap(other.owner_);
    view_.swap(other.view_);
    return *this;
  }
  ~SharedBuffer() = default;

  // The bytes have no terminating zero.
  const char* data() const { return view_.data(); }
  size_t size() const { return view_.size(); }
  bool empty() const { return view_.empty(); }
  std::string_view view() const { return view_; }
  std::span<const std::byte> bytes() const { return std::as_bytes(std::span(view_)); }

  // The `length` bytes from `offset` on, or kOutOfRange if they are not all within this buffer.
  absl::StatusOr<SharedBuffer> Slice(size_t offset, size_t length) const;

 private:
  std::shared_ptr<const void> owner_;
  std::string_view view_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_BASE_SHARED_BUFFER_H_
