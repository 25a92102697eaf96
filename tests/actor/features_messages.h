// The messages that the actors of features_world.h send to each other.
#ifndef TROUPE_TESTS_ACTOR_FEATURES_MESSAGES_H_
#define TROUPE_TESTS_ACTOR_FEATURES_MESSAGES_H_

#include <cstdint>
#include <utility>

namespace troupe::testing {

// The failure that a coroutine reports while it is being destroyed, when it counts no more. It must never appear.
inline constexpr char kFromTheGrave[] = "from the grave";

// Counts the live objects, so that one that is lost or destroyed twice is noticed.
class Token {
 public:
  Token() = default;
  explicit Token(int64_t* live) : live_(live) { ++*live_; }
  Token(const Token& other) : live_(other.live_) {
    if (live_ != nullptr) ++*live_;
  }
  Token(Token&& other) noexcept : live_(std::exchange(other.live_, nullptr)) {}
  Token& operator=(Token other) noexcept {
    std::swap(live_, other.live_);
    return *this;
  }
  ~Token() {
    if (live_ != nullptr) --*live_;
  }

 private:
  int64_t* live_ = nullptr;
};

// Ids grow in the order of the sends. A sender of -1 is outside the system; if it is kUnordered, nothing is known of
// the order.
struct Tag {
  static constexpr int kUnordered = -2;
  int sender = -1;
  uint64_t id = 0;
  Token token;
};
struct Tagged {
  explicit Tagged(Tag tag) : tag(std::move(tag)) {}
  Tag tag;
};
struct Quick : Tagged {
  using Result = int;  // the number of the actor that handled it
  using Tagged::Tagged;
};
struct Work : Tagged {
  using Result = int;
  using Tagged::Tagged;
};
// A question that is answered later, never, or by another actor.
struct Question : Tagged {
  using Result = int;
  using Tagged::Tagged;
};
struct Parcel : Tagged {
  using Result = int;
  using Tagged::Tagged;
};
struct Push : Tagged {
  static constexpr bool kControl = true;
  using Tagged::Tagged;
};
struct Rush : Tagged {
  static constexpr bool kControl = true;
  using Tagged::Tagged;
};
struct Chime {
  uint64_t key = 0;
  Token token;
};
// Items of streams. A Piece is handled at once; the handler of a Slice waits.
struct Piece {
  uint64_t number = 0;
  Token token;
};
struct Slice {
  uint64_t number = 0;
  Token token;
};

}  // namespace troupe::testing

#endif  // TROUPE_TESTS_ACTOR_FEATURES_MESSAGES_H_
