// Topics, patterns over topics, and an index of the subscribers by pattern. Pure.
//
// A topic consists of words separated by dots: `orders.eu.created`. In a pattern the word `*` stands for exactly one
// word, and `#` for any number of words, including none: `orders.*.created`, `orders.#`, `#` (the rules of AMQP 0-9-1's
// topic exchanges). Every topic is also a pattern that matches only itself.
#ifndef TROUPE_ACTOR_PATTERNS_TOPIC_PATTERN_H_
#define TROUPE_ACTOR_PATTERNS_TOPIC_PATTERN_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "absl/container/inlined_vector.h"
#include "absl/status/status.h"

namespace troupe {

// These limits bound the work of one match, which grows with the words and with the patterns that still match after
// each.
inline constexpr size_t kMaxTopicBytes = 255;
inline constexpr size_t kMaxTopicWords = 32;

// Return OK, or kInvalidArgument with the mistake: an empty text, an empty word, too long, too many words; in a topic,
// `*` or `#`; in a pattern, either of these as part of a longer word.
absl::Status ValidateTopic(std::string_view topic);
absl::Status ValidatePattern(std::string_view pattern);

namespace internal {
// Lets a map by topics or words be searched without making a string.
struct TopicHash {
  using is_transparent = void;
  size_t operator()(std::string_view text) const { return std::hash<std::string_view>()(text); }
};
}  // namespace internal

// Finds the subscribers that a topic concerns. A trie of the patterns' words; a match walks it once, however many `#`
// the patterns have.
class TopicTrie {
 public:
  // The pattern must be valid (checked). Returns false if the subscriber has the pattern already.
  bool Insert(std::string_view pattern, uint64_t subscriber);
  // Returns false if the subscriber does not have the pattern.
  bool Remove(std::string_view pattern, uint64_t subscriber);
  // All subscribers with a pattern that matches, each once, in ascending order. The topic must be valid (checked).
  std::vector<uint64_t> Match(std::string_view topic) const;

  // Whether no pattern is left.
  bool empty() const { return root_.children.empty(); }

 private:
  struct Node {
    // By word, with `*` and `#` among them.
    std::unordered_map<std::string, std::unique_ptr<Node>, internal::TopicHash, std::equal_to<>> children;
    std::set<uint64_t> subscribers;  // the subscribers with a pattern that ends here
    bool any_words = false;          // whether this is the node of a `#`
  };

  using Nodes = absl::InlinedVector<const Node*, 8>;

  static void Enter(const Node& node, Nodes& nodes);

  Node root_;
};

}  // namespace troupe

#endif  // TROUPE_ACTOR_PATTERNS_TOPIC_PATTERN_H_
