// The path of this header in release 0.1.
#include "actor/patterns/stream.h"  // IWYU pragma: export
