// The path of this header in release 0.1.
#include "actor/cell/local_cell.h"  // IWYU pragma: export
