// The body of an HTTP response that is sent piece by piece, such as the events of a watch. A handler returns it in an
// HttpAnswer; see http_server.h.
#ifndef TROUPE_SERVER_HTTP_HTTP_STREAM_H_
#define TROUPE_SERVER_HTTP_HTTP_STREAM_H_

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

namespace troupe {

// An answer without an end. Only the loop's thread may use it.
class HttpStream {
 public:
  static constexpr size_t kMaxWaiting = 4 << 20;

  // The library cuts a stream into chunks wherever it likes, and cannot make a large one. With kOwn, which needs a
  // request that accepts chunks, Send takes the results of Chunk, whole or in pieces.
  enum class Chunks { kAutomatic, kOwn };
  explicit HttpStream(Chunks chunks = Chunks::kAutomatic) : chunks_(chunks) {}
  // `text` must not be empty.
  static std::string Chunk(const std::string& text);

  // Returns false when the caller has gone, or does not take what it is sent.
  bool Send(std::string_view text);
  // Drops what still waits to be sent.
  void End();
  // Ends the answer once what waits has been sent.
  void Finish();
  // Calls back once when nothing waits, in a later task of the loop; never, if the caller goes before.
  void WhenTaken(std::function<void()> then);
  bool gone() const { return gone_; }
  bool drained() const { return waiting_.empty(); }

 private:
  friend class HttpServer;
  void Wake();
  // Writes as much as the socket takes.
  void WriteTo(int fd);

  const Chunks chunks_;
  std::string waiting_;
  std::function<void()> go_on_;  // set while the connection waits for more
  std::function<void()> when_taken_;
  bool finishing_ = false;
  bool gone_ = false;
};

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_HTTP_STREAM_H_
