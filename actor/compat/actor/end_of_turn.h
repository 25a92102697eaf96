// The path of this header in release 0.1.
#include "actor/executor/end_of_turn.h"  // IWYU pragma: export
