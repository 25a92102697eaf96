// The path of this header in release 0.1.
#include "actor/cell/rare_state.h"  // IWYU pragma: export
