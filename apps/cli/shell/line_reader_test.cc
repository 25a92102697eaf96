#include "apps/cli/shell/line_reader.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

namespace troupe {
namespace {

using std::string_literals::operator""s;

// Each line as NUMBER<TEXT>, and then any error with its line number.
std::string ReadAll(LineReader reader) {
  std::ostringstream seen;
  for (std::string line; reader.Next(line);) seen << reader.line_number() << "<" << line << ">";
  if (!reader.status().ok()) seen << reader.line_number() << ": " << reader.status().message();
  return seen.str();
}

std::string Read(const std::string& text, uint64_t first_line = 1) {
  std::istringstream in(text);
  return ReadAll(LineReader(in, 8, first_line));
}

TEST(LineReaderTest, EveryLineEndingGivesTheSameLinesAcrossChunks) {
  for (const char* ending : {"\n", "\r\n", "\r"}) {
    std::string text, expected;
    for (size_t i = 1; i < 10'000; ++i) {
      const std::string line(i % 7, 'x');
      text += line + ending;
      expected += std::to_string(i) + "<" + line + ">";
    }
    EXPECT_EQ(Read(text), expected);
    EXPECT_EQ(Read(text + "end"), expected + "10000<end>");
  }
  EXPECT_EQ(Read(""), "");
  EXPECT_EQ(Read("a\rb\nc"), "1<a\rb>2<c>");
  EXPECT_EQ(Read("\ufeffx\n\ufeffy"), "1<x>2<y>");
}

TEST(LineReaderTest, ALongLineIsAnErrorUnlessItIsSkipped) {
  EXPECT_EQ(Read("12345678\n123456789\nc"), "1<12345678>2: the line is too long; the limit is 8 bytes");
  EXPECT_EQ(Read(std::string(50'000, 'x') + "\nb\nc", 3), "3<c>");
  std::ifstream endless("/dev/zero");
  EXPECT_EQ(ReadAll(LineReader(endless, 100'000)), "1: the line is too long; the limit is 100,000 bytes");
}

TEST(LineReaderTest, AReadErrorIsNotTheEndOfTheInput) {
  std::ifstream directory(".");
  EXPECT_EQ(ReadAll(LineReader(directory, 8)), "1: cannot read the input: Is a directory");
}

TEST(LineReaderTest, ALineThatIsNotUtf8TextIsAnErrorUnlessItIsSkipped) {
  // These are four forms of UTF-16, then UTF-32, gzip and Latin-1.
  for (const std::string& text :
       {"\xff\xfex\0"s, "\xfe\xff\0x"s, "x\0y\0"s, "\0x\0y"s, "\xff\xfe\0\0"s, "\x1f\x8b"s, "caf\xe9"s}) {
    EXPECT_TRUE(Read(text).starts_with("1: the input is not UTF-8 text")) << Read(text);
    EXPECT_TRUE(Read("é\n" + text).starts_with("1<é>2: the input is not UTF-8 text")) << Read("é\n" + text);
    EXPECT_EQ(Read(text + "\né", 2), "2<é>");
  }
}

}  // namespace
}  // namespace troupe
