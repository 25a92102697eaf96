// The path of this header in release 0.1.
#include "actor/cell/spawn_options.h"  // IWYU pragma: export
