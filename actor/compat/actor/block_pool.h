// The path of this header in release 0.1.
#include "actor/base/block_allocator.h"  // IWYU pragma: export
