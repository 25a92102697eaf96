// The path of this header in release 0.1.
#include "actor/executor/placed_executor.h"  // IWYU pragma: export
