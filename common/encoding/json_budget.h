/* Charges the growth of a JSON document to a budget, so that every copy counts. json.c implements it. */
#ifndef COMMON_ENCODING_JSON_BUDGET_H
#define COMMON_ENCODING_JSON_BUDGET_H

#include "common/encoding/json.h"
#include "common/work_budget.h"

/* From now on, new memory of the document is charged to `b` as work and as bytes. NULL ends that. An allocation never
 * fails, so the job must look at its budget between steps. */
void json_doc_charge(struct json_doc *d, struct work_budget *b);

/* A document for one step of the job. It is freed after the step, so it costs the current budget only work. */
struct json_doc *json_doc_new_scratch(void);

#endif
