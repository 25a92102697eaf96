// The path of this header in release 0.1.
#include "actor/patterns/gather.h"  // IWYU pragma: export
