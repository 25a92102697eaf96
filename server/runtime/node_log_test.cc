#include "server/runtime/node_log.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <fstream>
#include <sstream>

#include "actor/executor/turn.h"

namespace troupe {
namespace {

void LogLine(NodeLog& log, const std::string& message) {
  log.send(google::GLOG_INFO, "a.cc", "a.cc", 1, google::LogMessageTime(), message.data(), message.size());
}

std::string ReadAll(int fd) {
  std::string all;
  char buffer[65536];
  for (ssize_t got = 1; got > 0;) {
    got = read(fd, buffer, sizeof buffer);
    if (got > 0) all.append(buffer, static_cast<size_t>(got));
  }
  return all;
}

class Pipe {
 public:
  Pipe() { CHECK_EQ(pipe2(ends_, O_CLOEXEC), 0); }
  ~Pipe() {
    close(ends_[0]);
    close(ends_[1]);
  }
  int reader() const { return ends_[0]; }
  int writer() const { return ends_[1]; }

 private:
  int ends_[2];
};

TEST(NodeLogTest, NobodyWhoSharesTheFileWritesOverAnother) {
  const std::string path = testing::TempDir() + "/shared.log";
  const int fd = open(path.c_str(), O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  const int shell = dup(fd);
  const int other = open(path.c_str(), O_WRONLY | O_APPEND | O_CLOEXEC);
  {
    NodeLog log(fd);
    ASSERT_EQ(write(other, "somebody else\n", 14), 14);
    LogLine(log, "the port is taken");
  }
  ASSERT_EQ(write(shell, "it has ended\n", 13), 13);
  lseek(fd, 0, SEEK_SET);
  const std::string all = ReadAll(fd);
  EXPECT_EQ(all.find("somebody else\n"), 0) << all;
  EXPECT_NE(all.find("the port is taken\nit has ended\n"), std::string::npos) << all;
  close(shell);
  close(other);
  close(fd);
}

TEST(NodeLogTest, NobodyWaitsForAReaderThatIsStuckAndTheLogSaysWhatIsMissing) {
  Pipe pipe;
  NodeLog log(pipe.writer());
  const std::string message(1000, 'x');
  // Far more than the pipe and the queue hold. If a line waited, the test would not end.
  for (int i = 0; i < 20'000; ++i) LogLine(log, message);
  EXPECT_FALSE(log.Flush(absl::Milliseconds(50)));
  fcntl(pipe.reader(), F_SETFL, O_NONBLOCK);
  std::string read;
  while (!log.Flush(absl::Milliseconds(1))) read += ReadAll(pipe.reader());
  LogLine(log, "somebody reads again");
  ASSERT_TRUE(log.Flush(absl::Seconds(20)));
  read += ReadAll(pipe.reader());
  EXPECT_NE(read.find("lines are missing here: nobody read the log"), std::string::npos);
  EXPECT_NE(read.find("somebody reads again"), std::string::npos);
}

TEST(NodeLogTest, AMessageCannotForgeALineOrCommandATerminal) {
  Pipe pipe;
  NodeLog log(pipe.writer());
  LogLine(log, "a\nE2026 forged \x1b[31m");
  ASSERT_TRUE(log.Flush(absl::Seconds(20)));
  fcntl(pipe.reader(), F_SETFL, O_NONBLOCK);
  const std::string read = ReadAll(pipe.reader());
  EXPECT_NE(read.find("a\\nE2026 forged \\x1b[31m\n"), std::string::npos) << read;
  EXPECT_EQ(read.find('\n'), read.size() - 1);
}

TEST(NodeLogTest, ForProgramsALineIsAnObjectThatNamesNodeAndActor) {
  Pipe pipe;
  NodeLog log(pipe.writer());
  log.UseJson("n1");
  log.NameActors([](uint64_t id) { return id == 7 ? "shard/3" : ""; });
  LogLine(log, "a\n\"b\"");
  internal::turn_mark.Begin(7);
  LogLine(log, "in a turn");
  internal::turn_mark.End();
  ASSERT_TRUE(log.Flush(absl::Seconds(20)));
  fcntl(pipe.reader(), F_SETFL, O_NONBLOCK);
  const std::string read = ReadAll(pipe.reader());
  EXPECT_NE(read.find("\"level\":\"info\",\"node\":\"n1\",\"source\":\"a.cc:1\",\"message\":\"a\\n\\\"b\\\"\"}\n"),
            std::string::npos)
      << read;
  EXPECT_NE(read.find("\"node\":\"n1\",\"actor\":\"shard/3\",\"source\""), std::string::npos) << read;
  EXPECT_EQ(log.AsRecord("error: x\n").substr(0, 9), "{\"time\":\"");
}

TEST(NodeLogTest, AfterARotationTheFileIsOpenedAnewByItsName) {
  const std::string path = testing::TempDir() + "/node.log", moved = path + ".1";
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
  {
    NodeLog log(fd);
    LogLine(log, "before");
    ASSERT_TRUE(log.Flush(absl::Seconds(20)));
    ASSERT_EQ(rename(path.c_str(), moved.c_str()), 0);
    log.Reopen();
    LogLine(log, "after");
  }
  close(fd);
  const auto text = [](const std::string& name) {
    std::ostringstream all;
    all << std::ifstream(name).rdbuf();
    return all.str();
  };
  EXPECT_NE(text(moved).find("before"), std::string::npos);
  EXPECT_EQ(text(moved).find("after"), std::string::npos);
  EXPECT_NE(text(path).find("after"), std::string::npos);
}

}  // namespace
}  // namespace troupe
