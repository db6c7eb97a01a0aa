/* Renders the summary of a command, which is its result.json (docs/scenarios.md). Pure. */
#ifndef TOOLS_KEELSON_SCENARIO_REPORT_H
#define TOOLS_KEELSON_SCENARIO_REPORT_H

#include "common/base.h"
#include "common/encoding/json.h"

/* Appends "FILE, line N: message" for the cause of a run or of the summary. */
void scenario_report_cause(const struct json *summary, const struct json *cause, struct buf *out);
void scenario_report_junit(const struct json *summary, struct buf *out);
/* `run` is the whole result of the run that the page shows, with "logs", their paths relative to the page. */
void scenario_report_page(const struct json *summary, const struct json *run, struct buf *out);

#endif
