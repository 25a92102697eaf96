// The path of this header in release 0.1.
#include "actor/executor/thread_executor.h"  // IWYU pragma: export
