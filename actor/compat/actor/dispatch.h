// The path of this header in release 0.1.
#include "actor/executor/dispatch.h"  // IWYU pragma: export
