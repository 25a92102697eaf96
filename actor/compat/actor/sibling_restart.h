// The path of this header in release 0.1.
#include "actor/cell/sibling_restart.h"  // IWYU pragma: export
