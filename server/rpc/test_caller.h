// A client of HTTP/2 that does as the test says, also what no client should: it reads nothing, or leaves a request
// unfinished.
#ifndef TROUPE_SERVER_RPC_TEST_CALLER_H_
#define TROUPE_SERVER_RPC_TEST_CALLER_H_

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

struct nghttp2_session;

namespace troupe {

class TestCaller {
 public:
  struct Reply {
    std::map<std::string, std::string> headers;  // and trailers
    std::string body;                            // messages with their prefixes
    bool closed = false;
    uint32_t reset = 0;  // the error with which the server ended the stream, if any

    // The number in grpc-status; -1 if there is none.
    int status() const;
  };

  // Connects from `from`, an address of this machine such as 127.0.0.2. An answer of more than `window` bytes waits.
  explicit TestCaller(int port, const std::string& from = "127.0.0.1", uint32_t window = 65535);
  ~TestCaller();
  TestCaller(const TestCaller&) = delete;
  TestCaller& operator=(const TestCaller&) = delete;

  // Begins a call with these bytes, which the caller leaves unfinished unless `whole`. Returns its number.
  int32_t Begin(const std::string& path, std::string body, bool whole = true,
                std::vector<std::pair<std::string, std::string>> metadata = {});
  // A message with its prefix.
  static std::string Message(const std::string& bytes);

  // Reads until the call is closed. Returns nothing if that takes longer than 20 s, or if the connection ends first.
  std::optional<Reply> Await(int32_t call);
  // Reads until so many bytes of the answer have come.
  [[nodiscard]] bool AwaitBody(int32_t call, size_t bytes);
  // Reads until the connection ends.
  [[nodiscard]] bool AwaitEnd();

 private:
  struct Callbacks;

  bool ReadOnce();
  void Flush();

  const int fd_;
  nghttp2_session* session_ = nullptr;
  std::map<int32_t, Reply> replies_;
  std::map<int32_t, std::pair<std::string, bool>> bodies_;  // what is left to send, and whether the end follows
};

}  // namespace troupe

#endif  // TROUPE_SERVER_RPC_TEST_CALLER_H_
