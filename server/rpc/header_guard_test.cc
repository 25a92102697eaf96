#include "server/rpc/header_guard.h"

#include <gtest/gtest.h>
#include <nghttp2/nghttp2.h>

#include <string>
#include <utility>
#include <vector>

namespace troupe {
namespace {

using Headers = std::vector<std::pair<std::string, std::string>>;

const std::string kPreface(24, 'P');

std::string Frame(unsigned char kind, unsigned char flags, const std::string& payload) {
  std::string frame;
  for (int shift = 16; shift >= 0; shift -= 8) frame.push_back(static_cast<char>(payload.size() >> shift));
  frame.push_back(static_cast<char>(kind));
  frame.push_back(static_cast<char>(flags));
  return frame + std::string("\0\0\0\1", 4) + payload;
}

// A block of headers in frames of at most 16 KiB.
std::string InFrames(const std::string& block) {
  std::string frames;
  for (size_t at = 0; at < block.size(); at += 16384) {
    const bool last = at + 16384 >= block.size();
    frames += Frame(at == 0 ? 1 : 9, last ? 4 : 0, block.substr(at, 16384));
  }
  return frames;
}

class Packer {
 public:
  Packer() { nghttp2_hd_deflate_new(&packer_, 4096); }
  ~Packer() { nghttp2_hd_deflate_del(packer_); }
  std::string Pack(Headers headers) {
    std::vector<nghttp2_nv> fields;
    for (auto& [name, value] : headers) {
      fields.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()), name.size(),
                        value.size(), NGHTTP2_NV_FLAG_NONE});
    }
    std::string block(nghttp2_hd_deflate_bound(packer_, fields.data(), fields.size()), '\0');
    const ssize_t size = nghttp2_hd_deflate_hd(packer_, reinterpret_cast<uint8_t*>(block.data()), block.size(),
                                               fields.data(), fields.size());
    block.resize(static_cast<size_t>(size));
    return block;
  }

 private:
  nghttp2_hd_deflater* packer_ = nullptr;
};

class Unpacker {
 public:
  Unpacker() { nghttp2_hd_inflate_new(&unpacker_); }
  ~Unpacker() { nghttp2_hd_inflate_del(unpacker_); }
  // Takes the headers out of the frames that a guard has let through.
  Headers Unpack(std::string frames) {
    std::string block;
    while (!frames.empty()) {
      const size_t size = static_cast<unsigned char>(frames[1]) * size_t{256} + static_cast<unsigned char>(frames[2]);
      block += frames.substr(9, size);
      frames.erase(0, 9 + size);
    }
    Headers headers;
    for (const char* at = block.data(); at < block.data() + block.size();) {
      nghttp2_nv field;
      int flags = 0;
      const ssize_t used =
          nghttp2_hd_inflate_hd2(unpacker_, &field, &flags, reinterpret_cast<const uint8_t*>(at),
                                 static_cast<size_t>(block.data() + block.size() - at), /*in_final=*/1);
      if (used < 0) return {{"error", nghttp2_strerror(static_cast<int>(used))}};
      at += used;
      if (flags & NGHTTP2_HD_INFLATE_EMIT) {
        headers.emplace_back(std::string(reinterpret_cast<char*>(field.name), field.namelen),
                             std::string(reinterpret_cast<char*>(field.value), field.valuelen));
      }
    }
    nghttp2_hd_inflate_end_headers(unpacker_);
    return headers;
  }

 private:
  nghttp2_hd_inflater* unpacker_ = nullptr;
};

TEST(HeaderGuardTest, WhatIsSmallPassesAsItIsHoweverItIsCutIntoPieces) {
  const std::string bytes =
      kPreface + Frame(4, 0, "") + Frame(1, 4, "headers") + Frame(0, 1, "data") + Frame(6, 0, "12345678");
  for (const size_t piece : {size_t{1}, size_t{5}, bytes.size()}) {
    HeaderGuard guard;
    std::string out;
    for (size_t at = 0; at < bytes.size(); at += piece) ASSERT_TRUE(guard.Pass(bytes.substr(at, piece), out));
    EXPECT_EQ(out, bytes);
  }
}

TEST(HeaderGuardTest, AHugeHeaderIsCutAndTheTablesOfBothEndsStayAlike) {
  HeaderGuard guard;
  Packer packer;
  Unpacker unpacker;
  std::string out;
  ASSERT_TRUE(guard.Pass(kPreface, out));
  const Headers usual = {{":path", "/echo"}, {"x-token", "a token that both ends remember"}};
  for (const size_t size : {10, 5000, 300000, 10, 20000, 10}) {
    Headers headers = usual;
    headers.emplace_back("x-trace", std::string(size, 'v'));
    headers.emplace_back("x-last", "last");
    out.clear();
    ASSERT_TRUE(guard.Pass(InFrames(packer.Pack(headers)), out));
    const Headers seen = unpacker.Unpack(out);
    ASSERT_EQ(seen.size(), 4u) << size << ": " << seen[0].second;
    EXPECT_EQ(seen[0], headers[0]);
    EXPECT_EQ(seen[1], headers[1]);
    EXPECT_EQ(seen[3], headers[3]);
    EXPECT_EQ(seen[2].second.size() > 4096, size > 4096) << size;
  }
}

TEST(HeaderGuardTest, PaddingAndPriorityAreRemovedFromABlockThatContinues) {
  const std::string block = Packer().Pack({{":path", "/echo"}, {"x-token", "a token"}});
  const std::string first = "\x03PRIOR" + block.substr(0, 4) + "pad";
  HeaderGuard guard;
  std::string out;
  ASSERT_TRUE(guard.Pass(kPreface + Frame(1, 8 | 32, first) + Frame(9, 4, block.substr(4)), out));
  EXPECT_EQ(out, kPreface + Frame(1, 4, block));
  // This padding is longer than its frame.
  EXPECT_FALSE(guard.Pass(Frame(1, 8, "\x03" + block.substr(0, 2)) + Frame(9, 4, block.substr(2)), out));
}

TEST(HeaderGuardTest, WhatMakesNoSenseOrHasNoEndIsRefused) {
  const std::string begun = Frame(1, 0, std::string(16384, '\x10'));
  std::string endless = begun;
  for (int i = 0; i < 100; ++i) endless += Frame(9, 0, std::string(16384, '\x10'));
  for (const std::string& bytes : {begun + Frame(0, 1, "data"), begun + Frame(9, 4, "\x01"), endless}) {
    HeaderGuard guard;
    std::string out;
    ASSERT_TRUE(guard.Pass(kPreface, out));
    EXPECT_FALSE(guard.Pass(bytes, out));
  }
}

}  // namespace
}  // namespace troupe
