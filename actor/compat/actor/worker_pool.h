// The path of this header in release 0.1.
#include "actor/executor/workers.h"  // IWYU pragma: export
