#ifndef TROUPE_SUPPORT_NEAREST_H_
#define TROUPE_SUPPORT_NEAREST_H_

#include <string>
#include <string_view>
#include <vector>

namespace troupe {

// Returns the candidate that `word` was probably meant to be: the one with the fewest slips (a letter too many, too
// few, wrong, or two swapped), whatever its case. At most a third of the letters may be slips; when no candidate is
// that near, returns the first one that begins with `word`, or nothing. Among equals the first is taken.
std::string Nearest(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace troupe

#endif  // TROUPE_SUPPORT_NEAREST_H_
