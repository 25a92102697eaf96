// The path of this header in release 0.1.
#include "actor/patterns/state_machine.h"  // IWYU pragma: export
