// What the server does with callers who leave early, send slowly, or do not read. tests/process/protocols/http_test.py
// asks a node for what is served.
#include "server/http/http_server.h"

#include <arpa/inet.h>
#include <glog/logging.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <functional>
#include <future>
#include <string>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "gtest/gtest.h"

namespace troupe {
namespace {

constexpr char kAsk[] = "GET /x HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";

class Caller {
 public:
  explicit Caller(const std::string& address) : fd_(socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in to = {};
    int port = 0;
    CHECK(absl::SimpleAtoi(address.substr(address.rfind(':') + 1), &port));
    to.sin_family = AF_INET;
    to.sin_port = htons(static_cast<uint16_t>(port));
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CHECK_EQ(connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof to), 0);
    const timeval patience = {.tv_sec = 20, .tv_usec = 0};
    CHECK_EQ(setsockopt(fd_, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
  }
  ~Caller() { Leave(); }
  Caller(const Caller&) = delete;
  Caller& operator=(const Caller&) = delete;

  void Say(const std::string& text) {
    CHECK_EQ(send(fd_, text.data(), text.size(), MSG_NOSIGNAL), static_cast<ssize_t>(text.size()));
  }
  // Reads until the server ends the connection, or until `end` has come.
  std::string Hear(const std::string& end = "\n\n\n") {
    std::string heard;
    char some[64 << 10];
    for (ssize_t count = 0; !absl::StrContains(heard, end) && (count = recv(fd_, some, sizeof some, 0)) != 0;) {
      CHECK_GT(count, 0) << "no end within 20 s, after " << heard.size() << " bytes";
      heard.append(some, static_cast<size_t>(count));
    }
    return heard;
  }
  void Leave() {
    if (fd_ >= 0) close(std::exchange(fd_, -1));
  }

 private:
  int fd_;
};

class HttpServerTest : public testing::Test {
 protected:
  HttpServerTest() : server_(*HttpServer::Listen("127.0.0.1:0")) {}

  // Serves, and keeps the first request for the test to answer.
  std::future<HttpServer::Respond> KeepOne() {
    auto kept = std::make_shared<std::promise<HttpServer::Respond>>();
    server_->Serve([kept](const HttpRequest&, HttpServer::Respond respond) { kept->set_value(std::move(respond)); });
    return kept->get_future();
  }
  // Answers each request with this stream.
  std::shared_ptr<HttpStream> ServeStream() {
    const auto stream = std::make_shared<HttpStream>();
    server_->Serve([stream](const HttpRequest&, const HttpServer::Respond& respond) {
      respond([stream] { return HttpAnswer{.stream = stream}; });
    });
    return stream;
  }
  void RunOnLoop(const std::function<void()>& what) {
    std::promise<void> done;
    server_->loop().Post([&] {
      what();
      done.set_value();
    });
    done.get_future().wait();
  }

  std::unique_ptr<HttpServer> server_;
};

TEST_F(HttpServerTest, ARequestMayComeByteByByte) {
  server_->Serve([](const HttpRequest& request, const HttpServer::Respond& respond) {
    respond([text = request.method + request.path + request.Query("q") + request.Header("x") + request.body] {
      return HttpAnswer{200, text};
    });
  });
  Caller caller(server_->address());
  for (const char byte : std::string("PUT /a%2Fb?q=1%202 HTTP/1.1\r\nHost: l\r\nConnection: close\r\nX: y\r\n"
                                     "Content-Length: 3\r\n\r\nabc")) {
    caller.Say(std::string(1, byte));
  }
  EXPECT_TRUE(absl::EndsWith(caller.Hear(), "\r\n\r\nPUT/a%2Fb1 2yabc"));
}

TEST_F(HttpServerTest, AnAnswerToACallerWhoHasLeftIsDropped) {
  std::future<HttpServer::Respond> kept = KeepOne();
  Caller caller(server_->address());
  caller.Say(kAsk);
  const HttpServer::Respond respond = kept.get();
  caller.Leave();
  std::promise<void> made;
  respond([&made] {
    made.set_value();
    return HttpAnswer{200, std::string(1 << 20, 'x')};
  });
  made.get_future().wait();
  RunOnLoop([] {});
}

TEST_F(HttpServerTest, AnAnswerAfterTheEndIsDropped) {
  std::future<HttpServer::Respond> kept = KeepOne();
  Caller caller(server_->address());
  caller.Say(kAsk);
  const HttpServer::Respond respond = kept.get();
  server_->Stop();
  EXPECT_EQ(caller.Hear(), "");
  const auto must_not_run = [] {
    ADD_FAILURE() << "made for nobody";
    return HttpAnswer{};
  };
  respond(must_not_run);
  RunOnLoop([] {});
  server_ = nullptr;
  respond(must_not_run);
}

TEST_F(HttpServerTest, AnUnreadResponseFillsTheBuffersOnlyForLargeBodies) {
  server_ = *HttpServer::Listen("127.0.0.1:0", nullptr, {.buffered_bytes = 1 << 20});
  server_->Serve([](const HttpRequest& request, const HttpServer::Respond& respond) {
    respond([size = std::stoul(request.path.substr(1))] { return HttpAnswer{200, std::string(size, 'x')}; });
  });
  const auto status_of = [this](const std::string& request, size_t body_bytes = 0) {
    Caller caller(server_->address());
    caller.Say(request + " HTTP/1.1\r\nHost: l\r\nConnection: close\r\nContent-Length: " + std::to_string(body_bytes) +
               "\r\n\r\n" + std::string(body_bytes, 'x'));
    return caller.Hear().substr(9, 3);
  };
  Caller slow(server_->address());
  slow.Say("GET /33000000 HTTP/1.1\r\nHost: l\r\n\r\n");
  slow.Hear("200 OK");
  EXPECT_EQ(status_of("POST /100", 100), "200");
  EXPECT_EQ(status_of("POST /100", 5000), "503");
  EXPECT_EQ(status_of("GET /5000"), "503");
  EXPECT_EQ(status_of("POST /5000"), "502");
  slow.Leave();
  while (status_of("POST /5000", 5000) != "200") continue;
}

TEST_F(HttpServerTest, AnIdleConnectionGivesWayAtOnce) {
  server_ = *HttpServer::Listen("127.0.0.1:0", nullptr, {.connections = 1});
  server_->Serve([](const HttpRequest&, const HttpServer::Respond& respond) {
    respond([] { return HttpAnswer{200, "done"}; });
  });
  Caller idle(server_->address());
  idle.Say("GET /x HTTP/1.1\r\nHost: l\r\n\r\n");
  idle.Hear("done");
  Caller probe(server_->address());
  probe.Say(kAsk);
  EXPECT_TRUE(absl::EndsWith(probe.Hear(), "done"));
  EXPECT_EQ(idle.Hear(), "");
}

TEST_F(HttpServerTest, AStreamEndsWhenItsCallerDoesNotRead) {
  const std::shared_ptr<HttpStream> stream = ServeStream();
  Caller caller(server_->address());
  caller.Say(kAsk);
  RunOnLoop([&] { EXPECT_TRUE(stream->Send("hello")); });
  EXPECT_TRUE(absl::StrContains(caller.Hear("hello"), "200 OK"));
  // What the system takes for the caller has a limit, too.
  const std::string much(1 << 20, 'x');
  int sent = 0;
  for (bool taken = true; taken && sent < 100; ++sent) {
    RunOnLoop([&] { taken = stream->Send(much); });
  }
  EXPECT_LT(sent, 100);
  RunOnLoop([&] { EXPECT_FALSE(stream->Send("a little")); });
  caller.Hear();
}

TEST_F(HttpServerTest, AStreamIsToldThatItsCallerHasLeft) {
  const std::shared_ptr<HttpStream> stream = ServeStream();
  Caller caller(server_->address());
  caller.Say(kAsk);
  caller.Hear("200 OK");
  caller.Leave();
  for (bool there = true; there;) RunOnLoop([&] { there = stream->Send("news\n"); });
}

}  // namespace
}  // namespace troupe
