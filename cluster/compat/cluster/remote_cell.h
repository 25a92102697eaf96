// The path of this header in release 0.1.
#include "cluster/remote/remote_cell.h"  // IWYU pragma: export
