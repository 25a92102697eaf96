// Counts the lines of a file with four actors, which share one mapping of it.
#include <algorithm>
#include <iostream>
#include <utility>
#include <vector>

#include "troupe/actor.h"

struct CountLines {
  using Result = size_t;
  troupe::SharedBuffer text;
};

class LineCounter : public troupe::Actor<LineCounter> {
 public:
  size_t Handle(CountLines count, Context&) { return std::ranges::count(count.text.view(), '\n'); }
};

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: line_count FILE\n";
    return 2;
  }
  const absl::StatusOr<troupe::SharedBuffer> file = troupe::SharedBuffer::MapFile(argv[1]);
  if (!file.ok()) {
    std::cerr << file.status().message() << "\n";
    return 1;
  }

  constexpr size_t kParts = 4;
  troupe::ActorSystem system;
  std::vector<troupe::Future<size_t>> counts;
  counts.reserve(kParts);
  for (size_t part = 0; part < kParts; ++part) {
    const size_t begin = file->size() * part / kParts, end = file->size() * (part + 1) / kParts;
    // A handler that waits for the disk needs a thread of its own.
    const auto counter = system.Spawn<LineCounter>({.dispatch = troupe::Dispatch::Pinned("counter")});
    counts.push_back(counter.Ask(CountLines{file->Slice(begin, end - begin).value()}, absl::Hours(1)));
  }

  size_t lines = 0;
  for (troupe::Future<size_t>& count : counts) lines += std::move(count).Wait().value();
  std::cout << lines << " lines\n";
}
