// The path of this header in release 0.1.
#include "cluster/membership/swim_wire.h"  // IWYU pragma: export
