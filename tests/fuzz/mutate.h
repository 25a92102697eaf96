// Mutates a protobuf message without its schema. Mutated bytes mostly break the lengths of nested messages, so they
// would seldom get past the parser.
#ifndef TROUPE_TESTS_FUZZ_MUTATE_H_
#define TROUPE_TESTS_FUZZ_MUTATE_H_

#include <functional>
#include <string>

#include "actor/base/random.h"

namespace troupe::fuzz {

using MutateBytes = std::function<void(std::string& bytes)>;

// Changes, adds, repeats or removes one field at any depth, also in a bytes field that holds a message. Whatever is not
// a message goes to `mutate_bytes`, and sometimes a message does too.
void MutateMessage(std::string& bytes, Random& random, const MutateBytes& mutate_bytes);

}  // namespace troupe::fuzz

#endif  // TROUPE_TESTS_FUZZ_MUTATE_H_
