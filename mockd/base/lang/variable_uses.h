/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_VARIABLE_USES_H
#define MOCKD_BASE_LANG_VARIABLE_USES_H

/* An index of the references, written $name or ${name}, in the text of a scenario. A zero-initialized index
 * is empty. */

#include "mockd/base/lang/words.h"
#include "mockd/base/table.h"

struct variable_uses {
    struct table by_name;
    struct table by_digits; /* groups of the variables that have been bound; see find_resembling_variable */
    size_t grouped_count;   /* number of the parser's variables that the last check has seen */
};

/* Indexes the references in `text`, which must outlive the index. */
void variable_uses_add(struct variable_uses *uses, struct bytes text);
void variable_uses_fini(struct variable_uses *uses);

bool variable_uses_contain(const struct variable_uses *uses, struct bytes name);

/* Detects misspelled variables, which would otherwise silently match any reply. A new variable is rejected if
 * it is used only once and its name resembles that of an existing variable (one of the first `known` in
 * cursor->names). Must be called after every step. Returns false with an error in the cursor. */
bool variable_uses_check_spelling(struct variable_uses *uses, struct cursor *cursor, size_t known);

#endif
