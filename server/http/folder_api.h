// GET /api/v1/folders: the keys under a `prefix` as the contents of a folder. Keys that have one of the `delimiters`
// after the prefix are folded into a subfolder. The listing seeks past each subfolder, so their sizes do not matter.
#ifndef TROUPE_SERVER_HTTP_FOLDER_API_H_
#define TROUPE_SERVER_HTTP_FOLDER_API_H_

#include "server/http/http_server.h"

namespace troupe {

class KvService;

void AnswerFolders(KvService& service, const HttpRequest& request, HttpServer::Respond respond);

}  // namespace troupe

#endif  // TROUPE_SERVER_HTTP_FOLDER_API_H_
