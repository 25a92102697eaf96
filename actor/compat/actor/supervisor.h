// The path of this header in release 0.1.
#include "actor/patterns/supervisor.h"  // IWYU pragma: export
