// The path of this header in release 0.1.
#include "actor/cell/streams.h"  // IWYU pragma: export
