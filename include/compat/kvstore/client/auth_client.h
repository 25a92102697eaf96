// The path of releases up to 0.3.
#include "clients/cpp/auth_client.h"
