/* Serves the web UI at /ui, for core.c. Its files are embedded in the program and contain no cluster data. The UI
 * calls the API with the credentials of the user who signs in. */
#ifndef APISERVER_UI_H
#define APISERVER_UI_H

#include "apiserver/request/request.h"

bool ui_answer(struct api_request *r); /* false: no such file */

#endif
