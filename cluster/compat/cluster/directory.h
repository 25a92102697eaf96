// The path of this header in release 0.1.
#include "cluster/membership/directory.h"  // IWYU pragma: export
