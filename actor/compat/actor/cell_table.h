// The path of this header in release 0.1.
#include "actor/cell/cell_table.h"  // IWYU pragma: export
