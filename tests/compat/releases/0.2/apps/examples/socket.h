// TCP on 127.0.0.1 with calls that block: as much as the chat server needs.
#ifndef TROUPE_APPS_EXAMPLES_SOCKET_H_
#define TROUPE_APPS_EXAMPLES_SOCKET_H_

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

//   Threads:  one thread may block in Accept or ReadLine; any thread may call the rest.
class Socket {
 public:
  static constexpr size_t kMaxLine = 1000;

  // Listens on a port. Port 0 means a free one.
  static absl::StatusOr<std::shared_ptr<Socket>> Listen(int port);

  explicit Socket(int descriptor) : descriptor_(descriptor) {}
  Socket(const Socket&) = delete;
  ~Socket();

  int port() const;

  // Blocks until a guest connects. kOutOfRange: HangUp was called.
  absl::StatusOr<std::shared_ptr<Socket>> Accept();

  // Blocks until there is a line, and returns it without its end and without control characters. The last line may lack
  // its end. kOutOfRange: there are no more lines. kInvalidArgument: the line is longer than kMaxLine.
  absl::StatusOr<std::string> ReadLine();

  // Sends text and never blocks: the kernel's buffer for this socket is the queue, and its size the limit. Returns
  // false if the other side has not read what is in the buffer, or is gone; a part of the text may have been sent.
  bool Send(std::string_view text);

  // Ends the connection, and wakes a thread that blocks on it.
  void HangUp();

 private:
  const int descriptor_;
  std::string unread_;  // used by the thread that reads
};

#endif  // TROUPE_APPS_EXAMPLES_SOCKET_H_
